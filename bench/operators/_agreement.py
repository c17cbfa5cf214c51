"""Assesses a store in the dashboard, and compares each row with the witness as soon as its run has ended."""

import html
import json
import re
import time
from collections.abc import Generator, Iterator, Sequence
from datetime import datetime
from pathlib import Path

from bench.operators._stores import Postgres, Redis, Store
from bench.operators._witness import Witness, writing
from bench.platforms.helm import Line
from bench.witness.clusters._table import LAST_WRITES, Testimony
from bench.witness.clusters._witness import KEPT, LATE, RECONNECTING
from engine.formats.json_object import Json
from tests.support.kubernetes.chart import Board

TOLERANCE = 3.0  # seconds
POLL = 2.0  # seconds
READ_TIMEOUT = 90.0  # seconds that a row waits for the witness's read
TIMEOUT = 5400.0  # seconds for an assessment
CUT_OFF, DELETED, CRASH = "leader-partition", "leader-deleted", "leader-crash"
MAX_ATTEMPTS = 3  # assessments of the deletion
COST = "Cost: each write waits"


def add_service(board: Board, store: Store, folder: Path) -> int:
    """Enters the URL on the first page, which leads to its tests. Saves that page, and returns the service's id."""
    with store.cluster.locked():  # the session's messages belong to one page
        board.cookies.clear()
        board.sign_in()
        page = board.submit("/services/address/add/", url=store.url)
    text = " ".join(html.unescape(re.sub(r"(?s)<(script|svg).*?</\1>|<.*?>", " ", page.text)).split())
    (saved := folder / "plan.txt").write_text(text)
    found = re.search(r"/(?:applications|services)/(\d+)/", page.url.path)
    assert found, f"The URL did not lead to a cluster. The page is in {saved}."
    name = board.api(f"services/{found[1]}")["name"]
    for earlier in board.api(f"assessments?service={name}")["assessments"]:  # of an interrupted benchmark
        stop(board, earlier["id"])
    return int(found[1])


def begin(board: Board, service: int, only: Sequence[str]) -> int:
    return int(board.api(f"services/{service}/assess", {"allow_data_loss": True, "only": only})["id"])


def stop(board: Board, assessment: int) -> None:
    if board.api(f"assessments/{assessment}")["state"] in ("running", "waiting"):
        board.api(f"assessments/{assessment}/stop", {})


class Comparison:
    def __init__(self, board: Board, witness: Witness, folder: Path) -> None:
        self.board, self.witness, self.folder = board, witness, folder
        self.results: dict[str, Json] = {}  # of the runs that have ended
        self.read_at: dict[str, float] = {}

    def follow(self, assessment: int) -> Generator[Line, None, Json]:
        """Yields a line for each row, and returns the report."""
        shown, began = set[str](), time.monotonic()
        progress: tuple[object, ...] = ()
        try:
            while time.monotonic() < began + TIMEOUT:
                state = self.board.api(f"assessments/{assessment}")
                self._note_ended_runs(assessment)
                if progress != (progress := (state["state"], state["run"], state["steps_done"])):
                    report: Json = self.board.api(f"assessments/{assessment}/report/json")
                    (self.folder / f"report-{assessment}.json").write_text(json.dumps(report, indent=1))
                rows = (report["store"] or {}).get("rows", [])
                new = [row for row in rows if row["run"] in self.results and row["run"] not in shown]
                for row in filter(self._is_read, new):
                    shown.add(row["run"])
                    yield self._compared(row)
                if state["state"] not in ("running", "waiting") and not new:
                    break
                time.sleep(POLL)
        finally:
            stop(self.board, assessment)
        for row in rows:
            if not row["run"]:
                yield row["state"] == "not-tested", f"{row['failure']}: not tested. {row['reason']}"
        ending = (
            f"{state['state']} after {time.monotonic() - began:.0f} s: {state['headline']}. {state['reason']}"
        )
        yield state["state"] == "done" and bool(shown), ending
        for finding in report["findings"]:
            yield (
                True,
                f"{finding['class']} {finding['key']}: {finding['text']} {finding['cause']} {finding['fix']}",
            )
        return report

    def _note_ended_runs(self, assessment: int) -> None:
        """Has the witness read after each run, since a later failure may destroy the writes of an earlier run."""
        for run in self.board.api(f"runs?assessment={assessment}")["runs"]:
            if run["state"] == "done" and (name := str(run["id"])) not in self.results:
                self.witness.read(name)
                self.read_at[name], self.results[name] = (
                    time.monotonic(),
                    self.board.api(f"runs/{name}/result"),
                )
                (self.folder / f"run-{name}.json").write_text(json.dumps(self.results[name], indent=1))

    def _is_read(self, row: Json) -> bool:
        is_overdue = time.monotonic() > self.read_at[row["run"]] + READ_TIMEOUT
        return is_overdue or row["run"] in self.witness.testimony().missing

    def _compared(self, row: Json) -> Line:
        """Takes only the start and the end from the run's result."""
        title = f"{row['failure']} (run {row['run']}, {row['state']})"
        if row["option"]:
            return True, f"{title}: left out, since the witness does not use {row['option']}"
        result, testimony = self.results[row["run"]], self.witness.testimony()
        start = datetime.fromisoformat(result["started_at"]).timestamp()
        span = (start, start + result["duration"])
        lost = testimony.lost(row["run"], *span, KEPT, RECONNECTING, LATE)
        pause, reported_pause = testimony.pause(*span, KEPT, RECONNECTING), row["writes_stopped"] or 0.0
        checks = {
            "not tested": row["state"] != "not-tested",
            "loss differs": None not in (lost, row["lost"]) and bool(lost) == bool(row["lost"]),
            "pause differs": abs(pause - reported_pause) <= TOLERANCE,
        }
        wrong = [name for name, is_right in checks.items() if not is_right]
        return not wrong, (
            f"{title}: lost {row['lost']} (witness {lost}), pause {reported_pause:.1f} s (witness {pause:.1f} s), "
            f"leaders {' → '.join(row['leaders'])}; {_by_client(testimony, row['run'], span)}; "
            f"{', '.join(wrong) or 'agrees'}. {row['reason']}"
        )


def _by_client(testimony: Testimony, run: str, span: tuple[float, float]) -> str:
    return "; ".join(
        f"{client}: lost {testimony.lost(run, *span, client)}, pause {testimony.pause(*span, client):.1f} s"
        for client in (KEPT, RECONNECTING)
    )


def assess(board: Board, store: Store, only: Sequence[str], folder: Path) -> Iterator[Line]:
    with writing(store.cluster, store.witness_url, folder / "witness.jsonl") as witness:
        service, comparison = add_service(board, store, folder), Comparison(board, witness, folder)
        report = yield from comparison.follow(begin(board, service, only))
        if isinstance(store, Postgres) and (not only or CUT_OFF in only):
            yield from _follow_advice(comparison, store, service, _row(report, CUT_OFF))
        if isinstance(store, Redis) and (not only or {DELETED, CRASH} <= set(only)):
            yield from _find_hook(comparison, service, report)
    problem = store.lasting_problem()
    yield not problem, f"At the end: {problem or 'whole'}"


def _row(report: Json, question: str) -> Json:
    rows = (report["store"] or {}).get("rows", [])
    return next((row for row in rows if row["question"] == question and not row["option"]), {})


def _names_hook(report: Json, question: str) -> bool:
    keys = _row(report, question).get("findings", ())
    return any("preStop" in finding["fix"] for finding in report["findings"] if finding["key"] in keys)


def _find_hook(comparison: Comparison, service: int, report: Json) -> Iterator[Line]:
    """The hook's flaw is a race, so the leader is deleted again until writes are lost."""
    lost = _row(report, CRASH).get("lost")
    is_right = lost is not None and lost <= LAST_WRITES and not _names_hook(report, CRASH)
    yield (
        is_right,
        f"The crash lost {lost} writes. It may lose only the last ones, and must not blame the hook",
    )
    attempts = 1
    while not _row(report, DELETED).get("lost") and attempts < MAX_ATTEMPTS:
        report = yield from comparison.follow(begin(comparison.board, service, [DELETED]))
        attempts += 1
    is_shown = _names_hook(report, DELETED)
    yield (
        is_shown,
        f"The preStop hook is {'' if is_shown else 'not '}named in assessment {attempts} of the deletion",
    )


def _follow_advice(comparison: Comparison, store: Postgres, service: int, row: Json) -> Iterator[Line]:
    board = comparison.board
    findings = board.api(f"findings?entry={board.api(f'services/{service}')['name']}")["findings"]
    losses = [
        each for each in findings if each["kind"] == "lost-writes" and each["key"] in row.get("findings", ())
    ]
    if not losses:
        yield False, "No finding has the writes that were lost when the leader was cut off"
        return
    path, advice = f"findings/{losses[0]['id']}", losses[0]["fix"]
    words = ["synchronous", *(f"{key}: {value}" for key, value in store.SYNCHRONOUS.items())]
    yield all(word in advice for word in words) and COST in advice, f"The advice: {advice}"
    store.set_synchronous(store.SYNCHRONOUS)
    verification = board.api(f"{path}/verify", {"allow_data_loss": True})["verification"]
    yield from comparison.follow(verification["assessment"])
    finding = board.api(path)
    yield finding["state"] == "closed", f"Verify fix: {finding['state']}. {finding['verification']['text']}"
