"""Runs the command of a team's tests, and returns its requests to one address as a HAR document."""

import os
import shutil
import signal
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import orjson

from engine import ROOT, VERSION
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.host.network import seccomp
from engine.host.process_tracking import descriptors
from engine.journeys.recording.suite import exchanges, relay
from engine.state import usual_umask
from engine.target import Target

REPORTER = Path(__file__).with_name("playwright_reporter.cjs")
INSTEAD = "save a HAR file and use `init URL --from FILE`."
_START = (  # the current folder and the environment belong to the tests
    f"import sys; sys.path.insert(0, {str(ROOT)!r}); from {relay.__name__} import main; "
    "sys.exit(main(*sys.argv[1:]))"
)


class Recording(NamedTuple):
    """`document` has passwords in clear text."""

    document: Json
    notes: tuple[str, ...]


def check(command: Sequence[str]) -> None:
    """Raises Refused where `record` could not start the command."""
    if not shutil.which(command[0]):
        raise Refused(
            f"Can't run {command[0]}: no such program.", "Write the command of your tests after --."
        )
    if seccomp.why_not_started(command[0]):
        raise Refused(
            f"Can't record {command[0]}: it is a snap.",
            "Run the program directly from /snap/NAME/current/bin.",
        )
    if seccomp.why_not_available():
        raise Refused(
            "Can't record a command's requests here. Recording needs Linux 5.6 or later, and can't run under `exec`. "
            "In a container, it also needs SYS_PTRACE.",
            f"Meet these requirements, or {INSTEAD}",
        )


def record(command: Sequence[str], service: Target) -> Recording:
    """Runs the command until it ends or gets Ctrl-C, and returns its requests from memory. Raises Refused."""
    node = service.nodes[0]
    host = f"[{node.host}]" if ":" in node.host else node.host
    url = f"{'https' if service.connection.tls else 'http'}://{host}:{node.port}"
    with ExitStack() as files:
        copies, tests = (
            files.enter_context(open(descriptors.of_memory("recording"), "r+b")) for _ in range(2)
        )
        settings = {"url": url, "verify": service.connection.verify, "file": copies.fileno()}
        status = _run(command, settings, f"/proc/{os.getpid()}/fd/{tests.fileno()}")
        lines, reports = (_lines(file.fileno()) for file in (copies, tests))
    entries, facts = [line for line in lines if "request" in line], defaultdict[str, list[str]](list)
    for fact, text in (line.popitem() for line in lines if "request" not in line):
        facts[fact].append(text)
    if not entries:
        raise _no_requests_error(url, status, facts)
    _name_tests(entries, reports)
    notes = {
        f"The command ended with status {status}. Its requests are used anyway.": status,
        f"Only the first {count(len(entries), 'request')} are recorded.": facts["full"],
        "Some connections were not HTTP/1.1 or could not be decrypted. They are not recorded.": facts[
            "unread"
        ],
    }
    if facts["malformed"]:
        notes[" ".join(_malformed_message(facts["malformed"]))] = True
    creator = {"name": exchanges.CREATOR, "version": VERSION}
    document = {"log": {"version": "1.2", "creator": creator, "entries": entries}}
    return Recording(document, tuple(note for note, applies in notes.items() if applies))


def _run(command: Sequence[str], settings: Json, tests: str) -> int:
    environ = {name: text for name, text in os.environ.items() if name not in (relay.PYTEST, relay.WORKER)}
    environ = {"PW_TEST_REPORTER": str(REPORTER), "CHAOSBOARD_RECORD_TESTS": tests} | environ
    lifeline, held = os.pipe()
    with open(lifeline, "rb"), open(held, "wb", buffering=0) as holder:
        given = orjson.dumps(settings | {"lifeline": lifeline}).decode()
        child = subprocess.Popen(
            [sys.executable, "-P", "-c", _START, given, *command],
            env=environ,
            pass_fds=(settings["file"], lifeline),
            umask=usual_umask(),
        )
        while child.returncode is None:
            try:
                child.wait()
            except KeyboardInterrupt:
                if not os.isatty(0):  # a terminal has sent it to the command too
                    child.send_signal(signal.SIGINT)
        holder.write(b".")
    return child.returncode if child.returncode >= 0 else 128 - child.returncode


def _lines(file: int) -> list[Json]:
    """Reads the file's JSON lines and empties it, since a process that the tests left behind may keep it open."""
    found = []
    for line in os.pread(file, os.fstat(file).st_size, 0).splitlines():
        with suppress(orjson.JSONDecodeError):  # its writer was killed
            found.append(orjson.loads(line))
    os.ftruncate(file, 0)
    return found


def _name_tests(entries: Sequence[Json], reports: Sequence[Json]) -> None:
    """Labels each request with the last test that its Playwright worker began, and with its phase."""
    for entry in entries:
        worker, at = entry.pop("_worker", None), datetime.fromisoformat(entry["startedDateTime"]).timestamp()
        begun = [report for report in reports if report["worker"] == worker and report["began"] <= at]
        if test := max(begun, key=lambda report: report["began"], default=None):
            entry["_test"] = f"{test['test']}[{test['began']}]"  # as pytest tells the runs of a test apart
            if test["failed"]:
                entry["_phase"] = exchanges.FAILED
            elif test["cleanup"] and test["cleanup"] <= at:
                entry["_phase"] = exchanges.TEARDOWN
            else:
                entry["_phase"] = "call"


def _malformed_message(requests: Sequence[str]) -> tuple[str, str]:
    return (
        f"The response to {join(requests[:5])} is not valid HTTP/1.1, so the rest of its connection is not recorded.",
        "Check its headers with `curl -i`.",
    )


def _no_requests_error(url: str, status: int, facts: dict[str, list[str]]) -> Refused:
    what = f"The command sent no request to {url}"
    if facts["distrusted"]:
        remedy = f"Let the tests trust SSL_CERT_FILE or ignore certificates, or {INSTEAD}"
        return Refused(f"Can't read the requests to {url}: a certificate was refused.", remedy)
    if facts["malformed"]:
        return Refused(*_malformed_message(facts["malformed"]))
    if facts["connected"]:
        what = f"The command connected to {url}, but got no HTTP/1.1 response."
        return Refused(what, f"Check the scheme that the tests use, or {INSTEAD}")
    if others := facts["elsewhere"]:
        remedy = "Enter the address that the tests use, or point the tests directly at this address."
        return Refused(f"{what}, only to {join(others[:5])}.", remedy)
    if status:
        return Refused(
            f"{what}, and ended with status {status}.",
            "Check that the command works without chaosboard, and try again.",
        )
    return Refused(
        f"{what}, and opened no connection.",
        "Run tests that call the running application over the network. "
        "In-process test clients and containers can't be recorded.",
    )
