"""Ruby's threads, asyncio's tasks and Node.js's promises, from the preloads of `exec`."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from engine.collectors.stacks.threads import Thread
from engine.errors import Refused, Unreachable
from engine.formats import stack_traces
from engine.host.code import Block, Preloads
from engine.runtime.installation import ENGINE

MAX_STACKS = 500  # different ones of one process
UNDER_EXEC = f"Start it with `{ENGINE} exec -- COMMAND`."
_JOINS_PROMISES = re.compile(r"\s+at \w+\.(then|catch|finally|all|allSettled|any|race) \(<anonymous>\)")
# Stands for the process, so that a sample without a waiting call still counts as read.
_EVENT_LOOP = Thread("main", ("    at event loop (node:internal/process:0:0)",))


class _Waiting(NamedTuple):
    depth: int  # frames inside the application's call
    block: Block


def ruby_threads(pid: int, preloads: Preloads | None) -> list[Thread]:
    blocks = _require_preload_answer(
        pid, preloads, "Ruby's threads can only be inspected from inside the process.", needs_signal=True
    )
    return [Thread(block.ids[0], block.frames, block.task) for block in blocks]


def asyncio_tasks(pid: int, preloads: Preloads | None) -> list[Thread]:
    """Returns the tasks of the process's event loop as threads, or none if no loop is running."""
    blocks = (preloads and preloads.answer(pid)) or ()
    return [Thread(f"task {block.ids[0]}", block.frames, is_awaited=True) for block in blocks]


def nodejs_promises(pid: int, preloads: Preloads | None, root: str, own: Sequence[str]) -> list[Thread]:
    """Returns the pending calls of Node.js as threads. Of one call's many promises, the innermost stays."""
    by_line: dict[tuple[str, int], list[_Waiting]] = {}
    callers: set[tuple[str, int]] = set()
    for block in _require_preload_answer(
        pid, preloads, "Node.js keeps no stack for a pending asynchronous call."
    )[:MAX_STACKS]:
        trace = stack_traces.read_stack("\n".join(block.frames), root, own)
        if trace and trace.frame:
            line, depth = trace.frame[:2], trace.frames.index(trace.frame)
            if depth or not _JOINS_PROMISES.match(block.frames[0]):
                by_line.setdefault(line, []).append(_Waiting(depth, block))
                callers |= {frame[:2] for frame in trace.frames if frame.is_own} - {line}
    threads = [_EVENT_LOOP]
    for line in by_line.keys() - callers:
        depth = max(each.depth for each in by_line[line])
        blocks = [each.block for each in by_line[line] if each.depth == depth]
        # The same line may be reached by several routes.
        inner = min(block.frames[: depth + 1] for block in blocks)
        for block in (each for each in blocks if each.frames[: depth + 1] == inner):
            threads += [Thread(id, block.frames, is_awaited=True) for id in block.ids]
    return threads


def _require_preload_answer(
    pid: int, preloads: Preloads | None, why: str, *, needs_signal: bool = False
) -> list[Block]:
    if not preloads:
        raise Refused(why, UNDER_EXEC)
    if (blocks := preloads.answer(pid, needs_signal=needs_signal)) is None:
        raise Unreachable(
            "the preload of `exec` did not answer.", "Check that the command keeps NODE_OPTIONS and RUBYOPT."
        )
    return blocks
