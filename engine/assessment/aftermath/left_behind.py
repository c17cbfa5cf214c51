"""The nodes and the test data that the runs of an assessment have left behind, in words."""

from collections import Counter, defaultdict
from collections.abc import Sequence

from engine.assessment.result import LeftBehind
from engine.formats.text import join
from engine.judge.result import Result
from engine.judge.result_parts.end_result import DOWN, KEPT, REMOVED, UNVERIFIED, UP, WorkloadData

NODE, DATA = "node", "data"


def list_left_behind(results: Sequence[Result]) -> tuple[LeftBehind, ...]:
    """Returns the broken nodes and test data that remain after the runs, which are given in order."""
    nodes = [
        _describe_broken_nodes(service, state, names)
        for (service, state), names in _broken_nodes(results).items()
    ]
    data = [
        _describe_remaining_data(service, state, own)
        for (service, state), own in _remaining_data(results).items()
    ]
    return (*sorted(nodes, key=lambda left: left.state != DOWN), *data)


def _broken_nodes(results: Sequence[Result]) -> dict[tuple[str, str], list[str]]:
    """Returns the broken nodes' names by service and state, except for nodes that never worked."""
    worked: set[tuple[str, str]] = set()
    states: dict[tuple[str, str], str] = {}
    sizes: Counter[str] = Counter()  # the most nodes that each service has had in one run
    for result in results:
        worked |= {(each.service, each.node) for each in result.nodes_at_end if each.had_worked}
        sizes |= Counter(each.service for each in result.nodes_at_end)
        up = Counter(each.service for each in result.nodes_at_end if each.state == UP)
        # A pod comes back under another name.
        states = {key: state for key, state in states.items() if up[key[0]] < sizes[key[0]]}
        states |= {(each.service, each.node): each.state for each in result.nodes_at_end}
    broken = defaultdict(list)
    for (service, node), state in states.items():
        if state != UP and (service, node) in worked:
            broken[service, state].append(node)
    return broken


def _describe_broken_nodes(service: str, state: str, names: Sequence[str]) -> LeftBehind:
    subject = service if list(names) == [service] else f"{join(names)} of {service}"
    was, its, log, it = ("was", "its", "log", "it") if len(names) == 1 else ("were", "their", "logs", "them")
    if state == DOWN:
        text, remedy = f"{subject} {was} down at the end.", f"Check {its} {log}, and start {it} again."
    else:
        text, remedy = (
            f"{subject} still failed {its} checks at the end.",
            f"Check {its} {log}, and restart {it}.",
        )
    return LeftBehind(NODE, service, state, tuple(names), text, remedy)


def _remaining_data(results: Sequence[Result]) -> dict[tuple[str, str], list[WorkloadData]]:
    """Returns the test data that no run has removed, by service and state."""
    written = [(result.target, result.test_data) for result in results if result.test_data]
    removed_later = {name for _, data in written for name in data.removed_earlier}
    remaining = defaultdict(list)
    for service, data in written:
        if data.state != REMOVED and data.name not in removed_later:
            remaining[service, data.state].append(data)
    return remaining


def _describe_remaining_data(service: str, state: str, data: Sequence[WorkloadData]) -> LeftBehind:
    names = tuple(each.name for each in data)
    verb = {KEPT: "is kept", UNVERIFIED: "may be left"}.get(state, "is left")
    commands = [f"`{each.command}`" for each in data if each.command]
    remedy = f"Remove it with {join(commands)}." if commands else "Delete it with the service's own tools."
    if state != KEPT and all(each.has_record for each in data):
        remedy += f" The next run that writes test data to {service} also removes it."
    return LeftBehind(DATA, service, state, names, f"Test data {verb} in {service}: {join(names)}.", remedy)
