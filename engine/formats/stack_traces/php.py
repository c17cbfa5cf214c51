"""PHP's exceptions, and the slow log of PHP-FPM. A line has the place of a call and the function called there."""

import re
from collections.abc import Sequence

from engine.formats.stack_traces.trace import Application, Frame, Stack, resolve_parent_steps

_THROWN = re.compile(r"(?:^| )(?:in|at) (/\S+\.(?:php|phtml|inc))(?::| on line )(\d+)\)?$")
_CALL = re.compile(r"(?:^|\s)#\d+ (\S.*?)\((\d+)\): ([^(]+)")
_SLOW = re.compile(r"\[0x[\da-f]+\] (\S+?)(?:\(\))? (\S.*):(\d+)$")
_FOREIGN = re.compile(r"(^|/)vendor/|^phar://|^/usr/(share|local/lib)/(php|pear)/|/var/cache/|eval\(\)")


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses an exception and its causes, outermost first, or an entry of the slow log."""
    chain, stack = list[Stack](), Stack()
    for line in lines:
        if match := _CALL.search(line):
            if stack.frames:
                stack.frames[-1] = stack.frames[-1]._replace(function=match[3])
            stack.frames.append(_make_frame(match[1], match[2], application))
        elif match := _SLOW.match(line):
            stack.is_wait = True
            stack.frames[-1:] = [(stack.frames or [Frame("", 0, "", False)])[-1]._replace(function=match[1])]
            stack.frames.append(_make_frame(match[2], match[3], application))
        elif (match := _THROWN.search(line)) and not line.lstrip().startswith("thrown in"):
            stack = Stack(
                re.sub(r"^.*Uncaught |^Next ", "", line[: match.start()]),
                [_make_frame(match[1], match[2], application)],
            )
            # PHP prints the cause first, and Monolog prints it last.
            chain.insert(len(chain) if "[previous exception]" in line else 0, stack)
    return chain or [stack]


def call(frame: Frame) -> str:
    return frame.function


def _make_frame(file: str, line: str, application: Application) -> Frame:
    file = resolve_parent_steps(file)
    return Frame(file, int(line), "", not _FOREIGN.search(file) and application.contains(file))
