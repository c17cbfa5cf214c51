"""V8's stack traces as Node.js prints them, for CommonJS and ES modules."""

import re
from collections.abc import Sequence
from urllib.parse import unquote

from engine._frames.trace import Application, Frame, Stack

_FRAME = re.compile(r"\s+at (?:async )?(?:([^/(]+?) \()?([^\s\d].*?):(\d+):\d+\)?(?: \{|,)?$")
_THROWN_AT = re.compile(r"((?:file://)?/.+\.[cm]?[jt]sx?):(\d+)$")
_ERROR = re.compile(r"\b\w*(?:[Ee]rror|Exception)(?: \[\w+\])?(?::.*|$)")
_FOREIGN = re.compile(
    r"(^|/)(node_modules|\.yarn|vendor)/|\.pnp\.|^/usr/(share|lib)/nodejs/|^/opt/yarn|/\.next/"
)


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    chain, thrown = [Stack()], list[Frame]()
    for line in lines:
        if match := _FRAME.match(line):
            chain[-1].frames.append(_frame(match[2], match[3], match[1] or "", application))
        elif line.lstrip().lower().startswith(("[cause]:", "cause:", "caused by:", "[errors]:")):
            chain.append(Stack())
        elif not chain[0].frames:
            if match := _THROWN_AT.match(line):
                thrown = [_frame(match[1], match[2], "", application)]
            elif error := _ERROR.search(line):
                chain[0].error = error[0]
    # Node.js prints the line that threw above an uncaught error. It counts if a library made the error object.
    return [Stack(chain[0].error, thrown), *chain]


def call(frame: Frame) -> str:
    function = frame.function.partition(" [as ")[0]
    if package := re.search(r".*node_modules/((?:@[^/]+/)?[^/]+)", frame.file):
        return f"{package[1]}.{function.rpartition('.')[2]}" if function else package[1]
    return "" if "processTicksAndRejections" in function else function


def _frame(file: str, line: str, function: str, application: Application) -> Frame:
    if file.startswith("file://"):
        file = unquote(file.removeprefix("file://").partition("?")[0])
    is_own = file.startswith("/") and "[eval" not in file and application.owns(file, _FOREIGN)
    return Frame(file, int(line), function, is_own)
