"""Tells weaknesses of one kind, service and dependency apart, by the end of their keys. A key without one may be any.

That of a crash names the function in own code, or the object of Node.js that had no listener. Neither the line nor the
error would do: a release moves the one, and one defect has several of the other.
"""

import re
import zlib

from engine.assessment import rules
from engine.formats import stack_traces

LIBRARY = ":in-library"  # its traceback has no own frame, so it may be the crash of any function
OF_TRACEBACK = rf"{LIBRARY}|:(?:code|event)-[0-9a-f]{{8}}"  # matches what `suffix_for` returns


def suffix_for(trace: stack_traces.Trace | None) -> str:
    """Returns the end of a crash's key: a hash of its own function or event emitter, or `:in-library`."""
    if not trace:
        return ""
    if trace.emitter:
        return f":event-{zlib.crc32(trace.emitter.encode()):08x}"
    # Alone and without a function, a frame is only the line where Node.js threw, as in a handler for all errors.
    if not trace.frame or not (trace.frame.function or trace.frames[1:]):
        return LIBRARY
    place = f"{trace.frame.file.rpartition('/')[2]} {trace.frame.function}"
    return f":code-{zlib.crc32(place.encode(errors='replace')):08x}"


def suffix_of_key(key: str) -> str:
    pattern = rules.get_rule(key.partition(":")[0]).key_suffix
    found = pattern and re.search(f"(?:{pattern})$", key)
    return found[0] if found else ""


def may_be_same(one: str, other: str) -> bool:
    """Returns whether two keys may name one finding. A missing or vague suffix matches an exact one."""
    ends = suffix_of_key(one), suffix_of_key(other)
    if one.removesuffix(ends[0]) != other.removesuffix(ends[1]):
        return False
    return (
        one == other or "" in ends or (LIBRARY in ends and not any(end.startswith(":event") for end in ends))
    )
