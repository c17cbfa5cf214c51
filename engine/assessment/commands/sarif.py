"""A report as SARIF 2.1.0, which puts findings at their lines in a pull request."""

import hashlib
import inspect
import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Self
from urllib.parse import quote

from engine import VERSION
from engine.assessment import rules
from engine.assessment._markup import one_line
from engine.assessment.result import Finding, Report
from engine.formats.json_object import Json
from engine.formats.text import shorten

SCHEMA = "https://json.schemastore.org/sarif-2.1.0.json"
GIT_TIMEOUT = 20  # seconds
MAX_DESCRIPTION = 512  # characters; GitHub takes 1,024, and escaping may double them
INCOMPLETE = "The assessment is incomplete, so findings may be missing."
STILL_OPEN = "This finding is from the baseline, and no run has shown that it is fixed."


@dataclass(frozen=True)
class Checkout:
    """The files of the repository, from its root. `file` describes the application, and `lines` are its own."""

    files: tuple[str, ...] = ()
    file: str = ""
    lines: tuple[str, ...] = ()
    root: Path = Path()

    @classmethod
    def around(cls, file: Path) -> Self:
        """Reads the Git repository of the working directory, if there is one."""
        root, files = Path.cwd(), ""
        with suppress(OSError, subprocess.SubprocessError):
            root = Path(_run_git(root, "rev-parse", "--show-toplevel").strip())
            files = _run_git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        try:
            lines, path = file.read_text("utf-8", "replace").splitlines(), file.resolve()
        except OSError:  # the name of a service on a board
            return cls(tuple(files.split("\0")), root=root)
        name = path.relative_to(root).as_posix() if path.is_relative_to(root) else path.name
        return cls(tuple(files.split("\0")), name, tuple(lines), root)

    def place(self, finding: Finding) -> tuple[str, int]:
        """Returns the file and line of a finding. GitHub rejects a result without a file, so a finding without a location
        stands at its service's definition.
        """
        if finding.location and (
            file := self._find_in_repository(finding.location.rpartition(":")[0], finding)
        ):
            return file, finding.line
        name = re.compile(rf"""\bname["']?:\s*["']?{re.escape(finding.service)}["']?\s*([,}}#]|$)""")
        numbers = (number for number, line in enumerate(self.lines, 1) if name.search(line))
        return self.file or finding.service, next(numbers, 1)

    def _find_in_repository(self, file: str, finding: Finding) -> str:
        """Returns the repository's path for a file that is relative to the process, or absolute in its container.

        Returns "" if the repository has files of that name, and none of them is certainly the one that ran.
        """
        namesakes = [known for known in self.files if f"/{known}".endswith(f"/{file}")]
        if file.startswith("/"):
            namesakes = sorted((known for known in self.files if file.endswith(f"/{known}")), key=len)[-1:]
        if finding.code:  # an image may have the file in any folder
            same_name = (
                known for known in self.files if PurePosixPath(known).name == PurePosixPath(file).name
            )
            matches = [known for known in same_name if self._has_code(known, finding)]
            matches = [known for known in matches if known in namesakes] or matches
        else:
            matches = namesakes
        if len(matches) > 1:
            matches = [
                known
                for known in matches
                if PurePosixPath(f"/{known}".removesuffix(f"/{file}")).name == finding.service
            ]
        if len(matches) == 1:
            return matches[0]
        return "" if namesakes else file

    def _has_code(self, file: str, finding: Finding) -> bool:
        """Returns whether the file has most of the recorded lines. Others may have had a secret masked."""
        try:
            lines = dict(enumerate((self.root / file).read_text("utf-8-sig", "replace").split("\n"), 1))
        except OSError:
            return False
        same = [
            lines.get(each.line, "").split() == each.text.split()
            for each in finding.code
            if each.text.strip()
        ]
        return finding.line in lines and 2 * sum(same) > len(same)


def _run_git(directory: Path, *arguments: str) -> str:
    done = subprocess.run(
        ["git", *arguments], cwd=directory, capture_output=True, check=True, timeout=GIT_TIMEOUT
    )
    return done.stdout.decode(errors="replace")


def sarif(report: Report, checkout: Checkout | None = None) -> str:
    """Returns the report as SARIF text, with the cause of each finding but no excerpts.

    GitHub closes each alert that a file lacks, and ignores the file of an unsuccessful execution. So open findings of
    the baseline are repeated, and only an incomplete assessment without findings counts as unsuccessful.
    A closed finding is only a notification, and an accepted one is suppressed.
    """
    is_successful = report.complete or bool(report.findings)
    unclosed = (finding for finding in report.findings if not finding.is_closed)
    findings = (*unclosed, *report.still_open) if is_successful else ()
    kinds = {finding.kind: finding for finding in findings}
    driver = {"name": "chaosboard", "version": VERSION, "rules": list(map(_build_sarif_rule, kinds.values()))}
    notices = [{"level": "warning", "message": _message(text)} for text in _describe_gaps(report)]
    notices += [{"level": "note", "message": _message(text)} for text in _describe_closed_findings(report)]
    run = {
        "tool": {"driver": driver},
        "automationDetails": {"id": f"chaosboard/{report.entry}/"},
        "invocations": [{"executionSuccessful": is_successful, "toolExecutionNotifications": notices}],
        "results": [_build_sarif_result(finding, report, checkout or Checkout()) for finding in findings],
    }
    return json.dumps({"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}, indent=2) + "\n"


def _describe_gaps(report: Report) -> Iterator[str]:
    if not report.complete:
        yield INCOMPLETE
    for left in report.left_behind:
        yield f"{left.text} {left.remedy}"
    for gap in report.not_tested:
        subject = ", ".join(filter(None, dict.fromkeys([gap.service, gap.dependency, gap.question])))
        yield f"Not tested ({subject}): {gap.reason} {gap.remedy}".rstrip()


def _describe_closed_findings(report: Report) -> Iterator[str]:
    for finding in (*report.findings, *report.fixed):
        if finding.resolution and finding.is_closed:
            yield f"{finding.resolution.text}: {finding.title} {finding.place}"


def _suppressions(finding: Finding) -> Json:
    if not finding.resolution:
        return {}
    suppression = {"kind": "external", "status": "accepted", "justification": finding.resolution.text}
    return {"suppressions": [suppression]}


def _text(text: str) -> Json:
    """Returns a SARIF text object. Braces are doubled, since single ones would make a placeholder."""
    return {"text": text.replace("{", "{{").replace("}", "}}")}


def _message(text: str) -> Json:
    """Returns a SARIF message on one line. Brackets are escaped, since they would make a link."""
    return _text(re.sub(r"[\\\[\]]", r"\\\g<0>", one_line(text)))


def _level(finding: Finding, report: Report) -> str:
    if report.fails_on(finding):
        return "error"
    return "note" if finding.is_risk else "warning"


def _build_sarif_rule(finding: Finding) -> Json:
    is_known = finding.kind in rules.REGISTRY
    description = (is_known and inspect.getdoc(rules.get_rule(finding.kind))) or finding.title
    return {
        "id": finding.kind,
        "shortDescription": _text(shorten(finding.title, MAX_DESCRIPTION)),
        "fullDescription": _text(shorten(description.partition("\n\n")[0], MAX_DESCRIPTION)),
        "help": _text(description),
        "properties": {"tags": ["reliability"]},
    }


def _build_sarif_result(finding: Finding, report: Report, checkout: Checkout) -> Json:
    file, line = checkout.place(finding)
    sentences = [
        finding.text or f"{finding.title}.",
        finding.cause,
        f"{finding.fix_label}: {finding.fix}" if finding.fix else "",
        STILL_OPEN if finding in report.still_open else "",
    ]
    digest = hashlib.sha256(finding.key.encode(errors="replace")).hexdigest()[:16]
    uri = f"file://{quote(file)}" if file.startswith("/") else quote(file)
    return {
        "ruleId": finding.kind,
        "level": _level(finding, report),
        "message": _message(" ".join(filter(None, sentences))),
        "locations": [
            {"physicalLocation": {"artifactLocation": {"uri": uri}, "region": {"startLine": line}}}
        ],
        # GitHub reads only the second. Its own hash of the line would merge the findings that share one.
        "partialFingerprints": {"findingKey/v1": finding.key, "primaryLocationLineHash": f"{digest}:1"},
        **({} if finding.new is None else {"baselineState": "new" if finding.new else "unchanged"}),
        **_suppressions(finding),
        "properties": {
            name: finding.to_dict()[name] for name in ("class", "severity", "service", "dependency")
        },
    }
