"""The order in which Postman's runner sends requests, as far as the text of their scripts tells."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from engine.exchange.journeys._postman_scripts import MAX_SCRIPT, STRING, without_comments

_TOKEN = re.compile(
    rf"\.(?P<call>setNextRequest|skipRequest)\(\s*(?P<to>{STRING}|[^()]{{0,200}})\s*\)"
    rf"|{STRING}|\bpm\.test\b|\b(?:if|else|case|catch|for|while|function)\b|=>|&&|\|\||\?(?!\.)|[{{}};\n]|\S"
)
_CONDITIONS = ("if", "else", "case", "catch", "for", "while", "function", "=>", "&&", "||", "?")
_ITSELF = re.compile(r"pm\.info\.request(Name|Id)|request\.(name|id)")


class Jump(NamedTuple):
    """`to` is the name or id of the next request: "" ends the run, and None is computed."""

    to: str | None
    guards: tuple[str, ...]  # the keywords that decide whether the call is reached


class Flow(NamedTuple):
    jumps: tuple[Jump, ...] = ()
    skips: bool = False
    may_skip: bool = False


class Stop(NamedTuple):
    """A request with its name and id, and the flows of its scripts in the order in which they run."""

    names: tuple[str, ...]
    flows: Sequence[Flow]


def flow_of(script: str) -> Flow:
    """Finds a script's calls of setNextRequest and skipRequest, and the conditions around them."""
    jumps, skips = list[Jump](), list[bool]()
    blocks: list[list[str]] = [[]]  # the keywords of the current statement, in each open block
    depths, previous = [0], ""  # of parentheses, likewise
    is_plain = "setNextRequest" not in script and "skipRequest" not in script
    for found in () if is_plain else _TOKEN.finditer(without_comments(script[:MAX_SCRIPT])):
        token, words = found[0], blocks[-1]
        if found["call"]:
            guards = tuple(word for block in blocks for word in block if word != "pm.test")
            if found["call"] == "skipRequest":
                skips.append(not guards)
            elif not _ITSELF.fullmatch(to := found["to"].strip()):
                is_literal = to in ("null", "") or (re.fullmatch(STRING, to) and "${" not in to)
                name = "" if to == "null" else to[1:-1]
                jumps.append(Jump(name if is_literal else None, guards))
        elif token == "pm.test" or token in _CONDITIONS:
            words += [] if token in ("function", "=>") and "pm.test" in words else [token]
        elif token in ("(", ")"):
            depths[-1] += 1 if token == "(" else -1
        elif token == "{" and len(blocks) < 50:
            blocks, depths = [*blocks, []], [*depths, 0]
        elif token == "}" and len(blocks) > 1:
            blocks, depths = blocks[:-1], depths[:-1]
            blocks[-1] = blocks[-1] if depths[-1] else []
        elif not depths[-1] and (
            token == ";" or (token == "\n" and not _statement_continues(words, previous))
        ):
            blocks[-1] = [word for word in words if word == "case"]
        previous = previous if token == "\n" else token
    return Flow(tuple(jumps), any(skips), bool(skips))


def _statement_continues(words: Sequence[str], last: str) -> bool:
    """Returns whether the statement continues in the next line, as after `if (…)`."""
    return last in _CONDITIONS or (last == ")" and words[-1:] in (["if"], ["for"], ["while"]))


def find_run_order(stops: Sequence[Stop]) -> tuple[list[int], list[int]]:
    """Returns the requests' positions in the order of one run, and those whose successor is uncertain."""
    places = {name: i for i, stop in enumerate(stops) for name in stop.names}
    order: dict[int, None] = {}
    doubtful, at = [], 0
    while at < len(stops) and at not in order:
        order[at] = None
        jumps = [jump for flow in stops[at].flows for jump in flow.jumps if jump.to not in stops[at].names]
        sure = [jump for jump in jumps if not jump.guards]
        if not sure and any(jump.guards[-1] == "else" for jump in jumps):  # an end is usually for a failure
            sure = [jump for jump in jumps if jump.to != ""] or jumps
            sure = sure if len({jump.to for jump in sure}) == 1 else []
        if sure and (to := sure[-1].to) is not None:
            at = places.get(to, len(stops))
        else:
            if any(jump.to != "" for jump in jumps):
                doubtful.append(at)
            at += 1
    return list(order), doubtful
