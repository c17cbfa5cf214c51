"""Writes the events of one run. Their times are seconds from the beginning of its baseline."""

from typing import Any

from engine.formats import text
from engine.judge.result import FailedStart
from engine.records.causes import cause_of
from engine.records.events import Log
from engine.records.verdict import Finding
from engine.run.injection.window import FaultWindow
from engine.run.live_figures.live_checks import time_of_proof
from engine.run.live_figures.live_metrics import LiveMetrics
from engine.runtime.clock import NS, anchor, now_ns

MIN_TOLD_STALL = 1.0  # seconds without checks that get a note; shorter gaps are only in the result


class Reporter:
    """Writes what happens in a run to its log; `docs/events.md` describes each kind of event."""

    def __init__(self, log: Log) -> None:
        self.log = log
        self.anchor = anchor()
        self.started: int | None = None  # monotonic ns at which the baseline began

    def at(self, ns: int | None = None) -> float:
        """Returns the seconds from the beginning of the baseline to `ns` (monotonic) or to now. Earlier times are 0."""
        return 0.0 if self.started is None else max(0.0, ((ns or now_ns()) - self.started) / 1e9)

    def emit(self, kind: str, ns: int | None = None, /, **data: Any) -> None:
        """Adds an event at the monotonic time `ns`, or now. Listeners get it with the next batch."""
        self.log.add(kind, self.at(ns), **data)

    def phase(self, name: str, text: str, **data: Any) -> None:
        """Emits the beginning of a phase, and returns once the listeners have it."""
        self.emit("phase", data.get("ns"), phase=name, text=text, **data)
        self.log.flush()

    def failed_start(self, start: FailedStart) -> None:
        self.emit("note", level="error", failed_start=True, **start.to_dict())

    def fault(self, window: FaultWindow) -> None:
        """Emits the new state of a fault with all that is known of it, and returns once the listeners have it."""
        ends = {"injecting": now_ns() + int(window.seconds * NS), "active": window.ends}.get(window.state)
        changed_at = {"active": window.injected_at, "clean": window.healed_at()}.get(window.state)
        self.emit(
            "fault",
            changed_at,
            id=window.id,
            fault=window.step.kind,
            line=window.line,
            nodes=window.nodes,
            state=window.state,
            expires_at=ends and self.at(ends),
            due_at=None if window.due is None else round(self.at(window.due), 6),
            text=window.text,
            untested=window.untested,
            untested_cause=cause_of(window.untested).value if window.untested else "",
            effect=window.effect,
            connections_hit=window.connections_hit,
            hit_nothing=window.hit_nothing,
            own_wait=round(window.own_wait, 6),
            records=[r.id for r in window.records],
            links=[list(pair) for pair in window.selection.links],
            **{name: round(self.at(ns), 6) for name, ns in window.rollback_times.items()},
            **({"mechanism": window.mechanism} if window.mechanism else {}),
            **({"restored": window.restored} if window.restored else {}),
            **({"demoted": window.demoted} if window.demoted else {}),
            **({"service": window.step.service} if window.step.service else {}),
            **({"observed": window.observed} if window.state == "healing" and window.observed else {}),
            **({"lasted": {node: round(t, 6) for node, t in window.lasted.items()}} if window.lasted else {}),
            **({"active_at": round(self.at(), 6)} if window.state == "active" else {}),
        )
        self.log.flush()

    def measurements(self, metrics: LiveMetrics, *, final: bool = False) -> None:
        """Emits what is new since the last call: figures per interval, gaps in the checks, leader changes and a violation.

        `final` says that the child processes have ended, so that nothing more will follow.
        """
        metrics.read()
        for start, data in metrics.intervals(final=final):
            self.emit("interval", start, t=round(self.at(start), 6), **data)
        for stall in metrics.stalls.read():
            is_long = stall["to"] - stall["from"] >= MIN_TOLD_STALL * NS
            if self.started is not None and stall["to"] > self.started and is_long:
                lasted = text.seconds((stall["to"] - stall["from"]) / 1e9)
                note = f"No checks for {lasted}: this machine was too busy."
                self.emit("note", stall["from"], level="warn", text=note, until=self.at(stall["to"]))
        for change in metrics.leaders.read():
            view = {key: change[key] for key in ("node", "sees", "reachable", "term")}
            if confirmed := change.get("confirmed"):
                view["confirmed"] = round(self.at(confirmed), 6)
            self.emit("leader", change["time"], **view)
        if violation := metrics.checks.first_violation(final=final):
            checker, finding = violation
            proven_at = time_of_proof(finding)
            self.emit("violation", proven_at, **self._violation_data(checker, finding))

    def _violation_data(self, checker: str, finding: Finding) -> dict[str, object]:
        """Returns a checker's finding as event data, with the times of its operations in seconds of the run."""
        ops = [
            {**op, **{name: op[name] and round(self.at(op[name]), 6) for name in ("invoked", "completed")}}
            for op in finding["operations"]
        ]
        return {"checker": checker, **finding, "operations": ops}
