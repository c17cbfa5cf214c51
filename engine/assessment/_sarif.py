"""A report as SARIF 2.1.0, which puts findings at their lines in a pull request."""

import inspect
import json
import re
import subprocess
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Self
from urllib.parse import quote

from engine.assessment import rules
from engine.assessment.result import Finding, Report
from engine.json_object import Json

SCHEMA = "https://json.schemastore.org/sarif-2.1.0.json"
GIT_TIMEOUT = 20  # seconds


@dataclass(frozen=True)
class Checkout:
    """The files of the repository, from its root. `file` describes the application, and `lines` are its own."""

    files: tuple[str, ...] = ()
    file: str = ""
    lines: tuple[str, ...] = ()

    @classmethod
    def around(cls, file: Path) -> Self:
        """Reads the Git repository of the working directory, if there is one."""
        root, files = Path.cwd(), ""
        with suppress(OSError, subprocess.SubprocessError):
            root = Path(_git(root, "rev-parse", "--show-toplevel").strip())
            files = _git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        try:
            lines, path = file.read_text("utf-8", "replace").splitlines(), file.resolve()
        except OSError:  # the name of a service on a board
            return cls(tuple(files.split("\0")))
        name = path.relative_to(root).as_posix() if path.is_relative_to(root) else path.name
        return cls(tuple(files.split("\0")), name, tuple(lines))

    def place(self, finding: Finding) -> tuple[str, int]:
        """GitHub rejects a result without a file. So a finding without a location stands at its service's definition."""
        if finding.location:
            file, _, line = finding.location.rpartition(":")
            return self._resolved(file, finding.service), int(line)
        name = re.compile(rf"""\bname["']?:\s*["']?{re.escape(finding.service)}["']?\s*([,}}#]|$)""")
        numbers = (number for number, line in enumerate(self.lines, 1) if name.search(line))
        return self.file or finding.service, next(numbers, 1)

    def _resolved(self, file: str, service: str) -> str:
        """A location is relative to the process's directory, or absolute in its container. It stays if it is ambiguous."""
        matches = [known for known in self.files if f"/{known}".endswith(f"/{file}")]
        if file.startswith("/"):
            matches = sorted((known for known in self.files if file.endswith(f"/{known}")), key=len)[-1:]
        if len(matches) > 1:
            matches = [known for known in matches if service in PurePosixPath(known).parts]
        return matches[0] if len(matches) == 1 else file


def _git(directory: Path, *arguments: str) -> str:
    done = subprocess.run(
        ["git", *arguments], cwd=directory, capture_output=True, check=True, timeout=GIT_TIMEOUT
    )
    return done.stdout.decode(errors="replace")


def sarif(report: Report, checkout: Checkout | None = None) -> str:
    """Has the cause of each finding, but no excerpts."""
    kinds = {finding.kind: finding for finding in report.findings}
    run = {
        "tool": {"driver": {"name": "chaosboard", "rules": list(map(_rule, kinds.values()))}},
        "automationDetails": {"id": f"chaosboard/{report.entry}/"},
        "invocations": [{"executionSuccessful": report.complete}],
        "results": [_result(finding, report, checkout or Checkout()) for finding in report.findings],
    }
    return json.dumps({"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}, indent=2) + "\n"


def _rule(finding: Finding) -> Json:
    is_known = finding.kind in rules.REGISTRY
    description = (is_known and inspect.getdoc(rules.named(finding.kind))) or finding.title
    return {
        "id": finding.kind,
        "shortDescription": {"text": finding.title},
        "fullDescription": {"text": description.partition("\n\n")[0]},
        "help": {"text": description},
        "properties": {"tags": ["reliability"]},
    }


def _result(finding: Finding, report: Report, checkout: Checkout) -> Json:
    file, line = checkout.place(finding)
    message = " ".join(filter(None, [finding.text, finding.cause, f"{finding.fix_label}: {finding.fix}"]))
    uri = f"file://{quote(file)}" if file.startswith("/") else quote(file)
    return {
        "ruleId": finding.kind,
        "level": "error" if report.fails_on(finding) else "note" if finding.is_risk else "warning",
        "message": {"text": re.sub(r"[\\\[\]]", r"\\\g<0>", message)},  # brackets would make a link
        "locations": [
            {"physicalLocation": {"artifactLocation": {"uri": uri}, "region": {"startLine": line}}}
        ],
        "partialFingerprints": {"findingKey/v1": finding.key},
        **({} if finding.new is None else {"baselineState": "new" if finding.new else "unchanged"}),
        "properties": {
            name: finding.to_dict()[name] for name in ("class", "severity", "service", "dependency")
        },
    }
