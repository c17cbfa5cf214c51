"""The command `check` gives a verdict on each stored history."""

import json
import os
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree import ElementTree as xml

import numpy as np

from engine.checkers import REGISTRY as CHECKERS
from engine.errors import BadInput, EngineError, Problem
from engine.formats.json_object import Json
from engine.formats.text import display_word, printable, seconds, shorten_sentence, verdict_line
from engine.history import FORMATS, History, events, jsonl
from engine.history.columns import NEVER
from engine.history.detect_spec import AUTO
from engine.history.specs import REGISTRY as SPECS
from engine.judge.histories.stored_history import Checked, Options, judge
from engine.judge.histories.story import example_lines, stories
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, ShownOperation
from engine.runtime.crash import log_wording_errors

BAD_INPUT = 3
STATUS_WORDS = {0: "held", 1: "violated", 2: "unknown", BAD_INPUT: "unreadable"}
WORST_FIRST = (1, BAD_INPUT, 2, 0)  # the exit status of many histories is that of the worst
MAX_FINDINGS = 5  # of a history that are printed
MAX_HEADLINE = 80  # characters in the table


def arguments(parser: Any) -> None:
    parser.add_argument(
        "history", type=Path, nargs="+", help="a file, or the folder or archive of a Jepsen test"
    )
    parser.add_argument(
        "--spec",
        default=AUTO,
        help=f"data model: {', '.join(SPECS.names())}; auto detects it",
    )
    parser.add_argument(
        "--checker",
        default="",
        help=f"checker; default: the data model's checker: {', '.join(CHECKERS.names())}",
    )
    parser.add_argument("--format", default="auto", choices=FORMATS, help="file format; auto detects it")
    parser.add_argument(
        "--timeout",
        metavar="S",
        default="",
        help="time limit in seconds; after that the result is inconclusive",
    )
    parser.add_argument("--initial", default="", help="initial value of every register; default: detected")
    parser.add_argument("--level", default="", help="expected isolation level of transactions")
    parser.add_argument(
        "--certify", action="store_true", help="prove the verdict by a replay or by trying all orders"
    )
    parser.add_argument("--story", action="store_true", help="explain each violation with its operations")
    parser.add_argument("--progress", action="store_true", help="print progress to standard error")
    parser.add_argument(
        "--export", type=Path, metavar="OUT", help="also write the history to this file, as JSON Lines"
    )
    parser.add_argument("--json", action="store_true", help="print one object for each history")
    parser.add_argument("--junit", type=Path, metavar="OUT", help="write the verdicts there as JUnit XML")


def check(given: Any) -> int:
    """Prints the verdict on each history, and returns the exit status of the worst one."""
    if len(given.history) == 1 and not given.junit:
        status, text = _check_single_history(given, given.history[0])
        print(text)
        return status
    if given.export:
        raise BadInput([Problem("--export", "needs a single history")])
    cases = []
    for case in _check_in_parallel(given):
        cases.append(case)
        if given.json or case.status in (1, BAD_INPUT):
            print(case.text if given.json else f"{case.path}: {case.text}\n", flush=True)
    if not given.json:
        print(_table(cases))
    if given.junit:
        given.junit.write_text(_junit(cases), "utf-8")
    return min((case.status for case in cases), key=WORST_FIRST.index)


def _check_single_history(given: Any, path: Path) -> tuple[int, str]:
    """Returns the exit status and the text to print. Raises BadInput if the export would overwrite the history."""
    if given.export and given.export.exists() and given.export.samefile(path):
        raise BadInput([Problem("--export", "Choose a file other than the history itself.")])
    checked = judge(path, _options(given), lambda text: _print_progress(given, text))
    if given.export:
        _export(given.export, checked)
    text = json.dumps(_json_document(given, checked), ensure_ascii=False, default=str) if given.json else ""
    return checked.verdict.exit_status, text or _report_text(given, checked.history, checked.judgement)


def _options(given: Any) -> Options:
    return Options(
        spec=given.spec,
        checker=given.checker,
        format=given.format,
        level=given.level,
        timeout=given.timeout,
        initial=given.initial,
        certify=given.certify,
    )


def _print_progress(given: Any, text: str) -> None:
    if given.progress:
        print(text, file=sys.stderr, flush=True)


# Many histories


class Case(NamedTuple):
    """One history of many; `status` is its exit status alone."""

    path: Path
    status: int
    text: str
    headline: str
    operations: int = 0
    seconds: float = 0.0


def _check_in_parallel(given: Any) -> Iterator[Case]:
    """Checks as many histories at a time as there are processors, and yields them in order."""
    workers = min(len(given.history), len(os.sched_getaffinity(0)))
    with ProcessPoolExecutor(workers) as pool:
        yield from pool.map(_check_case, [given] * len(given.history), given.history)


def _check_case(given: Any, path: Path) -> Case:
    try:
        checked = judge(path, _options(given))
    except (EngineError, OSError) as error:
        text = f"{error.strerror}" if isinstance(error, OSError) else str(error)
        if given.json:
            return Case(path, BAD_INPUT, json.dumps({"file": str(path), "error": text}), text)
        return Case(path, BAD_INPUT, f"error: {text}", text)
    except Exception as error:  # the other histories still get their verdicts
        text = f"the analysis crashed: {error!r}"
        return Case(path, 2, json.dumps({"file": str(path), "error": text}) if given.json else text, text)
    document = {"file": str(path)} | _json_document(given, checked) if given.json else None
    text = json.dumps(document, ensure_ascii=False, default=str) if document else ""
    text = text or _report_text(given, checked.history, checked.judgement)
    judgement = checked.judgement
    status = judgement.verdict.exit_status
    return Case(path, status, text, judgement.headline, len(checked.history), checked.seconds)


def _table(cases: Sequence[Case]) -> str:
    """Returns a line for each history, and the count of each verdict."""
    width = max(len(str(case.path)) for case in cases)
    lines = []
    for case in cases:
        headline = shorten_sentence(case.headline.splitlines()[0], MAX_HEADLINE)
        figures = f"{case.operations:>11,}  {seconds(case.seconds):>8}"
        lines.append(
            f"{case.path!s:<{width}}  {display_word(STATUS_WORDS[case.status]):<12}  {figures}  {headline}"
        )
    head = f"{'history':<{width}}  {'verdict':<12}  {'operations':>11}  {'time':>8}  result"
    statuses = [case.status for case in cases]
    totals = [
        f"{statuses.count(status)} {display_word(word).lower()}"
        for status, word in STATUS_WORDS.items()
        if status in statuses
    ]
    return "\n".join([head, *lines, f"{len(cases)} checked: {', '.join(totals)}"])


def _junit(cases: Sequence[Case]) -> str:
    """Returns the verdicts as JUnit XML. An inconclusive or unreadable history is an error, not a pass."""
    failed = sum(case.status == 1 for case in cases)
    errors = sum(case.status in (2, BAD_INPUT) for case in cases)
    time = f"{sum(case.seconds for case in cases):.3f}"
    totals = {"tests": str(len(cases)), "failures": str(failed), "errors": str(errors), "time": time}
    suites = xml.Element("testsuites", {"name": "chaosboard", **totals})
    suite = xml.SubElement(suites, "testsuite", {"name": "histories", **totals, "skipped": "0"})
    for case in cases:
        attributes = {"classname": "histories", "name": printable(case.path), "time": f"{case.seconds:.3f}"}
        element = xml.SubElement(suite, "testcase", attributes)
        if case.status:
            kind = {"type": STATUS_WORDS[case.status], "message": printable(case.headline)}
            xml.SubElement(element, "failure" if case.status == 1 else "error", kind).text = printable(
                case.text
            )
    xml.indent(suites, " ")
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + xml.tostring(suites, "unicode") + "\n"


# What is printed


def _json_document(given: Any, checked: Checked) -> Json:
    judgement = checked.judgement
    document = {
        "verdict": judgement.verdict.value,
        "spec": checked.spec,
        "operations": len(checked.history),
        "seconds": round(checked.seconds, 6),
        "headline": judgement.headline,
        "findings": judgement.findings,
    }
    return document | _stories(checked.history, judgement) if given.story else document


def _stories(history: History, judgement: Judgement) -> Json:
    """Returns the findings in words, and the history's duration and its numbers of clients and keys."""
    c = history.columns
    ends = [c.invoked, c.completed[c.completed != NEVER]]
    zero = int(c.invoked.min()) if len(c) else 0
    last = max((int(times.max()) for times in ends if len(times)), default=0)
    return {
        "stories": [story.to_dict() for story in stories(history, judgement.findings)],
        "zero": zero,
        "duration": (last - zero) / 1e9,
        "clients": len(np.unique(c.process)),
        "keys": len(np.unique(c.key)),
        "outcomes": {outcome.name.lower(): int((c.outcome == outcome).sum()) for outcome in Outcome},
    }


def _report_text(given: Any, history: History, judgement: Judgement) -> str:
    lines = [verdict_line(judgement.verdict, judgement.headline)]
    with log_wording_errors("the findings"):
        told = stories(history, judgement.findings)
        lines += [f"  {line}" for line in example_lines(told)]
        lines += [f"  {_finding_text(finding)}" for finding in judgement.findings[:MAX_FINDINGS]]
        for story in told if given.story else ():
            lines += ["", story.title, *(f"  {sentence}" for sentence in story.sentences)]
    return "\n".join(lines)


def _export(out: Path, checked: Checked) -> None:
    with out.open("wb") as file:
        file.writelines(jsonl.lines(events(checked.history)))


def _finding_text(finding: Finding) -> str:
    parts = [
        f"{finding[name]}" if name in ("kind", "why") else f"{name} {finding[name]!r}"
        for name in ("kind", "key", "element", "value", "why")
        if name in finding
    ]
    if "index" in finding:
        parts.append(f"operation {finding['index']}")
    lines = [", ".join(parts), *(f"    {_operation_line(op)}" for op in finding.get("operations", ())[:12])]
    return "\n".join(lines)


def _operation_line(op: ShownOperation) -> str:
    asked = "" if op["value"] is None else f" {json.dumps(op['value'], default=str)}"
    answered = op["type"] == "ok" and op["result"] != op["value"]
    answer = f" -> {json.dumps(op['result'], default=str)}" if answered else ""
    end = "unknown" if op["type"] == "info" else op["type"]
    return f"{op['index']:>8}  process {op['process']}: {op['f']}{asked}{answer} ({end})"
