"""The faults of one run: each injected at its time, kept alive by its lease, healed and read back."""

import random
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from engine import inspection, undo
from engine.clock import now_ns
from engine.errors import EngineError, Refused
from engine.experiment import Experiment, Step
from engine.experiment.plan import times
from engine.faults import Selection
from engine.judge.result import lateness
from engine.run.heartbeat import Heartbeat
from engine.target import Target, blast_radius
from engine.target.capabilities import ReadBack
from engine.target.topology import by_link
from engine.text import group_by_text, join, seconds
from engine.undo import Healed, UndoRecord, warden

UNFINISHED = ("injecting", "active", "healing")
LOOK_INTERVAL = 0.5  # seconds between two looks at the active faults


@dataclass
class FaultWindow:
    """One period in which a step injects its fault.

    `start` and `seconds` count from the beginning of the fault phase, `injected_at` and `ends` are monotonic ns.
    """

    id: str
    step: Step
    start: float
    seconds: float
    state: str = "planned"
    selection: Selection = Selection((), (), ())
    records: list[UndoRecord] = field(default_factory=list)
    work: list["Future[Any]"] = field(default_factory=list)  # injections, later the healing of each record
    injected_at: int | None = None
    due: int | None = None  # when it was to be injected, monotonic ns
    text: str = ""
    ends: int = 0  # 0 until the window begins
    waited: bool = False  # an earlier window of the same step was not healed yet, so this one ends later too
    over: bool = False  # its end has come while nodes were still being injected one by one
    missed: list[str] = field(default_factory=list)  # the nodes whose turn had not come by then
    # at what the systems show of the active fault
    looks: list["Future[ReadBack]"] = field(default_factory=list)
    lasted: dict[str, float] = field(default_factory=dict)  # seconds on each node that it left before its end
    planned: float = 0.0  # seconds from the injection to its end

    @property
    def nodes(self) -> list[str]:
        return list(self.selection.nodes)

    @property
    def line(self) -> str:
        return self.step.fault.line(self.nodes)

    @property
    def untested(self) -> str:
        """Why the fault did not test what it is for, in words; "" if it did."""
        if unhurt := [node for node, lasted in self.lasted.items() if lasted == 0]:
            return f"no effect on {join(unhurt)}"
        short = [t for t in self.lasted.values() if not self.step.fault.is_tested(t, self.planned)]
        return _ended_early(min(short), self.planned) if short else ""

    @property
    def early_end(self) -> str:
        """Where and when the fault ended before its time, in words."""
        texts = [
            (node, _ended_early(t, self.planned) if t else "no effect") for node, t in self.lasted.items()
        ]
        return "; ".join(group_by_text(texts) if len(self.nodes) > 1 else [text for _, text in texts])

    def healed_at(self) -> int | None:
        """When the last node was read back as healed, in monotonic ns; None where that is unknown."""
        ends = [f.result().at for f in self.work if f.done() and not f.exception() and _is_healed(f)]
        return max(ends, default=None)


Report = Callable[[FaultWindow], None]


class Injector:
    """Performs the steps. Injecting and healing run in threads beside the caller, who calls `tick` often.

    `report` gets every change of a window before the next action, and returns when the change is stored.
    """

    def __init__(self, experiment: Experiment, target: Target, state: Path, run: str, report: Report) -> None:
        self.target = target
        self.state = state
        self.run = run
        self.together = experiment.together
        self.seed = experiment.seed or run
        self.windows = [
            FaultWindow(id, step, start, seconds)
            for i, step in enumerate(experiment.faults)
            for id, start, seconds in times(i, step, self.seed)
        ]
        self.first_leader: str | None = None  # before the first fault
        self._report = report
        self._pool = ThreadPoolExecutor(max_workers=8, thread_name_prefix="fault")
        self._heartbeat = Heartbeat(state)
        self._looked_at = 0.0  # monotonic seconds
        self._began = 0  # monotonic ns at which the fault phase began

    @property
    def nodes_hit(self) -> set[str]:
        """The names of all nodes that had a fault so far."""
        return {node for window in self.windows if window.state != "planned" for node in window.nodes}

    def tick(self, began: int) -> None:
        """Starts and ends the windows that are due; `began` is when the fault phase began, in monotonic ns."""
        self._began = began
        for window in self.windows:
            start = began + int(window.start * 1e9)
            if window.state == "planned" and now_ns() >= start and not self._must_wait(window):
                window.due = start
                window.ends = (now_ns() if window.waited else start) + int(window.seconds * 1e9)
                self._begin(window)
                window.ends = self._end_of(window, window.injected_at or 0)
            elif window.state == "active" and now_ns() >= window.ends:
                self._heal(window, self._look_and_heal)
            elif window.state == "injecting" and now_ns() >= window.ends:
                window.over = True
        self.watch_over()

    def _end_of(self, window: FaultWindow, since: int) -> int:
        """The full duration since then, but no longer than to the start of the next window.

        On a busy machine, resolving the victims takes so long that the injection is late.
        """
        next_starts = [self._began + int(w.start * 1e9) for w in self.windows if w.state == "planned"]
        full = since + int(window.seconds * 1e9)
        return max(window.ends, min([full, *next_starts]))

    def _must_wait(self, window: FaultWindow) -> bool:
        """Whether an earlier window of the same step is not healed yet."""
        for other in self.windows:
            if other.step is window.step and other is not window and other.state in UNFINISHED:
                window.waited = True
                return True
        return False

    def watch_over(self) -> None:
        """Keeps the leases and the warden alive, and reports what has finished."""
        for window in self.windows:
            if window.state in ("injecting", "healing") and all(f.done() for f in window.work):
                self._finish(window)
        self._keep_leases()
        if time.monotonic() - self._looked_at >= LOOK_INTERVAL and self.unfinished():
            self._looked_at = time.monotonic()
            for window in self.windows:
                if window.state == "active" and all(undo.is_clean(self.state, r) for r in window.records):
                    self._note_end(window, [record.node_name for record in window.records])
                    self._change_to_outcome(window)  # healed by the warden or a person
                elif window.state == "active":
                    self._look(window)
            warden.ensure(self.state)

    def _look(self, window: FaultWindow) -> None:
        """Notes on which nodes the fault is over before its time, and ends the window once it is over on all."""
        if not window.records or not all(map(undo.shows_effect, window.records)):
            return
        if any(not look.done() for look in window.looks):
            return
        looks = zip(window.records, window.looks, strict=False)
        # a process may take its time to end
        seen = [(record.node_name, look.result()) for record, look in looks]
        over = [node for node, now in seen if now.replaced or (now.gone and not now.untouched)]
        self._note_end(window, over)
        if len(window.lasted) == len(window.records):
            self._heal(window)
        else:
            window.looks = [self._pool.submit(undo.read_back, record) for record in window.records]

    def _note_end(self, window: FaultWindow, nodes: list[str]) -> None:
        """The fault is over on these nodes before its time."""
        injected_at = window.injected_at or 0
        window.planned = (window.ends - injected_at) / 1e9
        for node in nodes:
            window.lasted.setdefault(node, (now_ns() - injected_at) / 1e9)

    def _look_and_heal(self, window: FaultWindow, record: UndoRecord) -> Healed | None:
        """Heals one fault at its planned end, and notes if it never had an effect."""
        if undo.shows_effect(record) and self._is_untouched(window, record):
            window.lasted[record.node_name] = 0.0
        return undo.heal_and_wait(self.state, record.id)

    def _is_untouched(self, window: FaultWindow, record: UndoRecord) -> bool:
        """Of a node on another host, from the last look: that host may be silent, and the rollback must not wait."""
        if not undo.is_remote(record):
            return undo.read_back(record).untouched
        looks = [look for r, look in zip(window.records, window.looks, strict=False) if r is record]
        return any(look.done() and look.result().untouched for look in looks)

    def _keep_leases(self) -> None:
        hurting = [w for w in self.windows if w.state in ("planned", "injecting", "active")]
        self._heartbeat.keep([record for window in hurting for record in window.records])

    def unfinished(self) -> bool:
        return any(window.state in UNFINISHED for window in self.windows)

    def calm_for(self, seconds: float) -> bool:
        """Whether no window is being injected or healed, and none begins or ends within that time."""
        if any(window.state in ("injecting", "healing") for window in self.windows):
            return False
        starts = [self._began + int(w.start * 1e9) for w in self.windows if w.state == "planned"]
        ends = [w.ends for w in self.windows if w.state == "active"]
        return all(due > now_ns() + seconds * 1e9 for due in (*starts, *ends))

    def settled(self) -> bool:
        """Whether every window was injected and healed."""
        return not self.unfinished() and all(window.state != "planned" for window in self.windows)

    def _begin(self, window: FaultWindow) -> None:
        """Resolves the victims, writes and reports the undo records, and only then injects.

        A leader other than the first one is reported, never silently replaced.
        """
        fault = window.step.fault
        self.target, leader = inspection.locate(self.target, ask_leader=fault.needs_leader())
        dice = random.Random(f"{self.seed} {window.id}")  # not one for all: their order may differ
        busy = {name for w in self.windows if w.state in UNFINISHED for name in w.nodes}
        window.selection = fault.aim(self.target, leader, dice, () if self.together else busy)
        down = {name for w in self.windows if w.state in UNFINISHED for name in w.selection.down}
        added = fault.at_once(len(set(window.selection.down) - down))
        if why := blast_radius.why_not_at_once(len(down) + added, self.target):
            raise Refused(why)
        warden.ensure(self.state)
        self._prepare(window)
        moved = leader not in (None, self.first_leader)
        text = f"leader changed from {self.first_leader or 'none'} to {leader}" if moved else ""
        self._change(window, "injecting", text)
        window.injected_at = now_ns()
        if fault.sequential:
            window.work = [self._pool.submit(self._inject_one_by_one, window)]
        else:
            lasts = window.seconds + undo.LEASE
            window.work = [
                self._pool.submit(undo.inject, self.state, record, lasts) for record in window.records
            ]

    def _prepare(self, window: FaultWindow) -> None:
        """Writes the undo records in parallel; raises the first error when all others are written.

        The leases of other faults are renewed meanwhile, since a remote host may take its time.
        """
        work = [
            self._pool.submit(
                undo.prepare,
                self.state,
                self.run,
                window.id,
                window.step.kind,
                piece.fault,
                piece.node,
                window.seconds + piece.fault.setup + undo.LEASE,
                peers=piece.peers,
                together=self.together,
            )
            for piece in window.selection.pieces
        ]
        while wait(work, LOOK_INTERVAL).not_done:
            window.records = [f.result() for f in work if f.done() and not f.exception()]
            self._keep_leases()
        window.records = [f.result() for f in work if not f.exception()]
        self._keep_leases()  # before the injection is told, which may take its time
        if errors := [e for f in work if (e := f.exception())]:
            raise errors[0]

    def _inject_one_by_one(self, window: FaultWindow) -> None:
        for record in window.records:
            if window.over:
                window.missed.append(record.node_name)
                continue
            try:
                undo.inject(self.state, record)
            except EngineError:
                over = window.over or undo.remaining(record) <= 0
                if not (over and undo.is_clean(self.state, record)):
                    raise  # else the fault ended in the middle of a slow restart, and the node is back

    def _heal(
        self, window: FaultWindow, heal: Callable[[FaultWindow, UndoRecord], Healed | None] | None = None
    ) -> None:
        self._change(window, "healing", window.early_end)
        heal = heal or (lambda window, record: undo.heal_and_wait(self.state, record.id))
        window.work = [self._pool.submit(heal, window, record) for record in window.records]

    def _finish(self, window: FaultWindow) -> None:
        """Reports what was read back after healing; after injecting, the fault is active, or healed if it failed."""
        if window.state == "healing":
            self._change_to_outcome(window)
            return
        errors = [e for f in window.work if (e := f.exception())]
        if not errors:
            if window.step.fault.setup and not window.step.fault.sequential:
                window.records = [f.result() for f in window.work]
                window.ends = self._end_of(window, now_ns())
            parts = [window.line, *_links_text(window.selection), *_injection_texts(window.work)]
            if late := lateness((window.due or 0) / 1e9, (window.injected_at or 0) / 1e9):
                parts.append(f"{seconds(late)} late")
            if window.missed:
                parts.append(f"too short for {join(window.missed)}")
            self._change(window, "active", "; ".join(parts))
            return
        self._heal(window)
        raise errors[0] if isinstance(errors[0], EngineError) else EngineError(str(errors[0]))

    def extend(self, id: str, seconds: float) -> FaultWindow:
        """Lets an active fault last `seconds` longer; raises Refused, and then its end stays as it was."""
        window = next((w for w in self.windows if w.id == id), None)
        if window is None or window.state != "active":
            raise Refused("The fault is not active." if window else f"Unknown fault {id}.")
        end = window.ends + int(seconds * 1e9)
        if why := next((why for r in window.records if (why := undo.why_not_extend(r))), ""):
            raise Refused(f"{window.line} cannot be made longer: {why}")
        if any(w.state == "planned" and self._began + int(w.start * 1e9) < end for w in self.windows):
            raise Refused("Another fault begins before that would be over.", "Ask for less.")
        window.records = [undo.extend(self.state, r, seconds) for r in window.records]
        window.ends = end
        window.seconds += seconds
        return window

    def heal_all(self) -> None:
        """Heals every window that has begun, in parallel, and waits until all are read back."""
        for window in self.windows:
            window.over = True
            if window.state == "injecting":
                _wait(window.work)
            if window.records and window.state in ("planned", "injecting", "active"):
                self._heal(window)
        for window in self.windows:
            if window.state == "healing":
                _wait(window.work)
                self._change_to_outcome(window)

    def _change_to_outcome(self, window: FaultWindow) -> None:
        state, text = outcome(self.state, window.records)
        self._change(window, state, "; ".join(filter(None, [window.early_end, text])))

    def close(self) -> None:
        self._heartbeat.stop()
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _change(self, window: FaultWindow, state: str, text: str = "") -> None:
        window.state = state
        window.text = text
        self._report(window)


def _ended_early(lasted: float, planned: float) -> str:
    return f"ended after {seconds(lasted)} of {seconds(planned)}"


def _is_healed(future: "Future[Any]") -> bool:
    return isinstance(healed := future.result(), Healed) and healed.record.healed_at is not None


def _wait(work: "list[Future[Any]]") -> None:
    for future in work:
        future.exception()


def _links_text(selection: Selection) -> list[str]:
    """The links that are cut, in one text: `n1 ↔ n2, n1 → n3`."""
    links = [f"{a} {'↔' if both else '→'} {b}" for a, b, both in by_link(frozenset(selection.links))]
    return [", ".join(links)] if links else []


def _injection_texts(work: "list[Future[Any]]") -> list[str]:
    """What the faults noted while they were injected."""
    return _texts([record for future in work if isinstance(record := future.result(), UndoRecord)])


def _texts(records: list[UndoRecord]) -> list[str]:
    """The text of each record, equal ones once; with the names of the nodes where there are several records."""
    texts = [(r.node_name, r.text) for r in records if r.text]
    return group_by_text(texts) if len(records) > 1 else [text for _, text in texts]


def outcome(state: Path, records: list[UndoRecord]) -> tuple[str, str]:
    """The worst state of these records as it is on disk now, and what was read back."""
    current = [r for record in records if (r := undo.record_of(state, record.id))]
    return undo.worst_state(r.state for r in current), "; ".join(_texts(current))
