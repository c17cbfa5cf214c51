"""The command `doctor`."""

import json
import os
import pwd
import textwrap
from argparse import Namespace
from collections.abc import Iterator
from ctypes.util import find_library
from itertools import takewhile

from engine.formats.text import count
from engine.host.code import py_spy
from engine.inspection.doctor import Finding, examine, examine_outgoing, local_drivers
from engine.lab.programs import PANGO
from engine.runtime import extras, venv

WIDTH = 79

Obstacle = tuple[str, str]  # a driver, or "" for all of them, and why it can't inject a fault


def doctor(arguments: Namespace) -> int:
    findings, missing = examine(), _missing_parts()
    if arguments.json:
        faults = [finding.to_dict() for finding in findings]
        print(
            json.dumps(
                {"user": _user(), "faults": faults, "missing": missing, "outgoing": examine_outgoing()},
                indent=1,
            )
        )
    else:
        print("\n".join(_report_lines(findings, missing)))
    return 0


def _missing_parts() -> dict[str, str]:
    """The optional parts that are not installed, each with its install command."""
    missing = {f"extra {name}": extras.install_command(name) for name in extras.missing()}
    if not (PANGO.find() or find_library("pangoft2-1.0")):
        missing["Pango, for PDF reports"] = f"apt-get install {PANGO.package}"
    if venv.is_small_image():
        missing = dict.fromkeys(missing, venv.FULL_IMAGE)
    if not py_spy.find():
        missing["py-spy, for stacks of Python applications"] = py_spy.INSTALL
    return missing


def _report_lines(findings: list[Finding], missing: dict[str, str]) -> Iterator[str]:
    able = [finding for finding in findings if finding.drivers]
    yield f"User {_user()} can inject {len(able)} of {count(len(findings), 'fault')} on this host."
    yield "\nAvailable"
    for driver, (nodes, _) in local_drivers().items():
        if names := [finding.fault for finding in able if finding.drivers[0] == driver]:
            yield _wrap(f"{nodes} (driver {driver})", 2)
            yield _wrap(", ".join(names), 4)
    yield from _section("Not available", [finding for finding in findings if not finding.drivers])
    yield from _section("Available, but not with every driver", able)
    yield "\nFaults on outgoing calls (to)"
    for nodes, why in examine_outgoing().items():
        yield _wrap(nodes, 2)
        yield _wrap(f"Not available. {why}" if why else "Available", 4)
    if missing:
        yield "\nNot installed"
        for name, command in missing.items():
            yield f"  {name}\n    {command}"  # in one line, to be copied
        if any(map(extras.comes_on_first_use, extras.missing())):
            yield "  chaosboard installs each extra when it is first needed."
    yield "\nFor nodes on another host (drivers ssh and agent), run doctor there."


def _section(title: str, findings: list[Finding]) -> Iterator[str]:
    """Yields a section of the report, with the faults grouped by what stands in their way."""
    groups: dict[tuple[Obstacle, ...], list[str]] = {}
    for finding in findings:
        if obstacles := _obstacles(finding):
            groups.setdefault(obstacles, []).append(finding.fault)
    if groups:
        yield f"\n{title}"
    shown: set[Obstacle] = set()
    for obstacles, names in groups.items():
        yield _wrap(", ".join(names), 2)
        for driver, why in obstacles:
            text = f"Driver {driver}: {'as above' if (driver, why) in shown else why}" if driver else why
            yield _wrap(text, 4, hanging=2)
        shown.update(obstacles)


def _obstacles(finding: Finding) -> tuple[Obstacle, ...]:
    """Returns why each driver that comes before the first working one can't inject the fault, each reason once."""
    if not finding.reasons:
        return (("", "None of the drivers available on this host supports this fault."),)
    first: dict[str, str] = {}
    for driver, why in takewhile(lambda reason: reason[1], finding.reasons.items()):
        first.setdefault(why, driver)
    of_all = len(finding.reasons) > 1 and len(set(finding.reasons.values())) == 1
    return tuple(("" if of_all else driver, why) for why, driver in first.items())


def _wrap(text: str, indent: int, hanging: int = 0) -> str:
    return textwrap.fill(
        text,
        WIDTH,
        initial_indent=" " * indent,
        subsequent_indent=" " * (indent + hanging),
        break_on_hyphens=False,
        break_long_words=False,
    )


def _user() -> str:
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:  # as in a container that runs with any uid
        return str(os.geteuid())
