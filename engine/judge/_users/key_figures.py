"""The figures at the top of a report, as lines for terminals and build servers."""

from engine import text
from engine.judge.result import Result


def key_figures(result: Result) -> list[str]:
    """Returns no line for what was not measured."""
    lines = []
    if result.impact and (users := result.users):
        hit = {(fault.service, node) for fault in result.faults for node in fault.nodes}
        lines += [
            f"Impact on users: {result.slower_for or result.impact}",
            f"Recovery time: {users.recovery.in_words}",
            *(
                f"Recovery time of {node.node}: {node.in_words}"
                for node in result.nodes
                if node.broken and (node.service, node.node) in hit
            ),
            f"Failed requests: {text.share(users.failed_share)} ({users.failed:,} of {users.requests:,})",
        ]
        if users.p99 is not None:
            lines.append(f"Latency, p99: {text.seconds(users.p99)} (usually {text.seconds(users.usual_p99)})")
    if (operations := result.operations) and operations.acknowledged and operations.lost is not None:
        lines.append(f"Lost writes: {operations.lost:,} of {operations.acknowledged:,}")
    return lines
