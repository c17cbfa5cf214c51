"""How often nodes of the target ended without being killed or stopped by a fault."""

import numpy as np

from engine import drivers
from engine.faults import FaultTrait, find_fault_class
from engine.formats import text
from engine.judge.availability.during_faults import restarts_node
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.records.samples import Status
from engine.records.verdict import Judgement, Verdict
from engine.target import Node

NAME = "crashes"
SPARING = ("Network", "Requests", "Resources")  # faults of these parts end no process themselves
Turn = tuple[float, bool]  # seconds of the run, and whether the node runs from then on


def crashes(run: Recording, allowed: int) -> Judgement:
    """Judges how often the target's nodes crashed. One that its supervisor restarted has crashed too."""
    counts = {
        node.name: count_crashes(_turns(run, n, node), [f for f in run.faults_on() if node.name in f.nodes])
        for n, node in enumerate(run.target.nodes)
    }
    total, expected = sum(counts.values()), f"at most {allowed:,}"
    crashed = [name for name, count in counts.items() if count]
    line = (
        f"{total:,} {'crash' if total == 1 else 'crashes'} of {text.join(crashed)}" if total else "No crash"
    )
    if total <= allowed:
        return Judgement(NAME, Verdict.HELD, line, expected, f"{total:,}")
    return Judgement(NAME, Verdict.VIOLATED, f"{line} (limit {allowed:,})", expected, f"{total:,}")


def count_crashes(turns: list[Turn], faults: list[Fault]) -> int:
    """Counts how often a node ended, except where its `faults` meant it to. `turns` are its ends and starts."""
    were_running = [True, *(running for _, running in turns)]
    ends = [at for (at, _), was_running in zip(turns, were_running, strict=False) if was_running]
    ending = [fault for fault in faults if _may_end_node(fault)]
    count = sum(at < min((fault.injected_at for fault in ending), default=np.inf) for at in ends)
    for fault in filter(restarts_node, ending):
        until = fault.healing_at or np.inf
        stayed_down = not were_running[sum(at < until for at, _ in turns)]
        count += max(sum(fault.injected_at <= at < until for at in ends) - 1, stayed_down)
    return count


def _may_end_node(fault: Fault) -> bool:
    return not fault.has(FaultTrait.FREEZES) and find_fault_class(fault.name).breaks not in SPARING


def _turns(run: Recording, n: int, node: Node) -> list[Turn]:
    """Returns when the node ended and started, as its driver told it, or else by refused connections."""
    if (
        node.control in drivers.REGISTRY
        and drivers.REGISTRY.get(node.control).life is not drivers.Driver.life
    ):
        notes = (e for e in run.events if e.kind == "note" and "running" in e.data and e.at > 0)
        own = (e for e in notes if e.data.get("service", run.target.name) == run.target.name)
        return [(e.at, e.data["running"]) for e in own if e.data["node"] == node.name]
    checks = run.samples[(run.samples["probe"] == 0) & (run.samples["node"] == n)]
    checks = np.sort(checks, order="scheduled")
    accepts = checks["status"] != Status.CONNECTION
    changes = np.flatnonzero(np.diff(accepts, prepend=True))
    return [(run.at(int(checks["scheduled"][i])), bool(accepts[i])) for i in changes]
