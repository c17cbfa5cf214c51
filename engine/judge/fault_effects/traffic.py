"""Finds out for each fault when traffic flowed again, which may be later than its rollback."""

from collections.abc import Callable, Mapping
from dataclasses import replace

from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.availability.readings import Readings
from engine.judge.availability.recovery import Resumed, measure_resumption
from engine.judge.result import Fault, Traffic
from engine.records.causes import Cause

OPERATIONS = "operations"


def traffic(fault: Fault, flows: Mapping[str, Readings], ns: Callable[[float], int]) -> Fault:
    """Returns the fault with when its stopped traffic resumed, and as untested if clients reached an isolated node.

    A fault without a verified rollback stays unchanged. `flows` has the requests to each node by its name, and the
    OPERATIONS. `ns` turns seconds of the run into monotonic ns.
    """
    if fault.healed_at is None:
        return fault
    healing = fault.healed_at if fault.healing_at is None else fault.healing_at
    flows_resumed = {
        name: measure_resumption(flow, ns(fault.injected_at), ns(healing))
        for name, flow in flows.items()
        if len(flow.good)
    }
    rows = [
        _row(name, flow, ns(fault.healed_at), ns(0.0))
        for name, flow in flows_resumed.items()
        if flow.stopped or name in fault.nodes
    ]
    # Clients get through where no network plug-in enforces the policies of Kubernetes.
    if fault.has(FaultTrait.BLOCKS_CLIENTS) and not fault.untested:
        since = (ns(fault.injected_at) + ns(healing)) // 2  # it may take its time
        reached = [n for n in fault.nodes if n in flows and _was_answered(flows[n], since, ns(healing))]
        if reached:
            why = f"clients still reached {text.join(reached)}"
            fault = replace(fault, untested=why, untested_cause=Cause.LEAKED.value)
    return replace(fault, traffic=tuple(rows))


def _was_answered(flow: Readings, since: int, until: int) -> bool:
    """Returns whether a request that was sent after `since` was answered before `until`."""
    return bool((flow.good & (flow.scheduled >= since) & (flow.completed < until)).any())


def _row(name: str, flow: Resumed, healed: int, zero: int) -> Traffic:
    at = flow.at_ns
    if at is None:
        return Traffic(name, flow.stopped, None, None, None)
    return Traffic(
        of=name,
        stopped=flow.stopped,
        resumed_at=round((at - zero) / 1e9, 6),
        after=round(max(at - healed, 0) / 1e9, 6),
        uncertainty=round(flow.uncertainty_ns / 1e9, 6),
    )


def in_words(fault: Fault) -> list[str]:
    """Returns sentences on whether the fault began late, when it was gone, and when its traffic resumed."""
    late = f"injected {text.seconds(fault.late)} late: it was due at {fault.due_at or 0:.2f} s"
    sentences = [late] if fault.late else []
    sentences += [_sentence(flow, f"{fault.healed_at:.2f} s") for flow in fault.traffic if flow.stopped]
    passing = [flow.of for flow in fault.traffic if not flow.stopped]
    if passing:
        sentences.append(f"traffic to {text.join(passing)} flowed during the rollback")
    return sentences


def _sentence(flow: Traffic, gone: str) -> str:
    what = "operations" if flow.of == OPERATIONS else f"traffic to {flow.of}"
    if flow.resumed_at is None:
        return f"rolled back at {gone}; {what} did not resume"
    if flow.after == 0:
        again = f"{what} resumed at {flow.resumed_at:.2f} s"
        return f"{again}, before the rollback was verified at {gone}"
    return f"rolled back at {gone}; {what} resumed {text.seconds(flow.after)} later"
