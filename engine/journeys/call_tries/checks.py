"""What must hold after one failed call: a success is true, a failure is clean, the user is not blamed, all goes on."""

from collections.abc import Iterator
from typing import NamedTuple

from engine.journeys.call_tries.recording import Call, Try
from engine.target.disturbances import REQUEST_LOST, SERVER_ERROR

TRIES = 3  # that must agree
ENDLESS = 5  # lost responses in a row, after each of which a caller that never gives up sends its mail again
UNDO_TIMEOUT = 2  # seconds after a user's error, within which a call must undo an earlier write
LOST, DUPLICATE, WRONG_ANSWER, PARTIAL = "lost-effect", "duplicate-effect", "wrong-answer", "partial-effect"
RETRY_REFUSED, WRONG_STATUS = "retry-refused", "wrong-status"
NO_RECONNECT, CRASH, BACKGROUND_STOPPED = "no-reconnect", "crash", "background-stopped"
ENTRIES, OWN_WRITE = "entries", "own-write"  # losses that only a pass without any other can show


class Problem(NamedTuple):
    kind: str
    effect: str = ""
    is_risk: bool = False


def is_in_doubt(call: Call, fault: str) -> bool:
    """Returns whether the sender of a mail can't know if it arrived, and so must lose or repeat it."""
    return call["protocol"] == "smtp" and call["writes"] and fault != SERVER_ERROR


def problems(tried: Try, call: Call, *, is_optional: bool, is_final: bool = True) -> list[Problem]:
    """Returns what went wrong in one try, the worst first. Unless `is_final`, late effects count as missing."""
    if tried["broken"]:
        return [Problem(BACKGROUND_STOPPED if tried["broken"] == "background" else NO_RECONNECT)]
    if not tried["is_hit"] or not (first := tried["first"]):
        return []
    found = list(_data_problems(tried, call, is_settled=tried["is_settled"] or not is_final))
    if "left_write" in tried:
        found.insert(0, Problem(PARTIAL, is_risk=True))
    if first["blame"] and not (first["acknowledged"] and tried["missing"]):  # a lost write explains a 404
        found.append(Problem(WRONG_STATUS))
    if first["loss"] and not is_optional and not tried["missing"]:
        found.append(Problem(WRONG_ANSWER))
    return sorted(found, key=lambda problem: problem.is_risk)


def _data_problems(tried: Try, call: Call, *, is_settled: bool) -> Iterator[Problem]:
    first, again, in_doubt = tried["first"], tried["again"], is_in_doubt(call, tried["fault"])
    for effect, copies in list(tried["repeated"].items())[:1]:
        # Without a key, no application can tell a request that is sent again from a new one.
        is_of_user = again is not None and not tried["has_key"]
        yield Problem(DUPLICATE, effect, is_of_user or (in_doubt and copies <= ENDLESS))
    if not is_settled or not first:
        return
    if first["acknowledged"] or (again and again["acknowledged"]):
        yield from (Problem(LOST, effect, in_doubt) for effect in tried["missing"][:1])
    elif tried["alone"]:
        yield Problem(PARTIAL, next(iter(tried["alone"])), in_doubt)
    elif again and tried["missing"]:
        yield Problem(RETRY_REFUSED, tried["missing"][0], in_doubt)
    elif (
        again
        and not tried["has_effects"]
        and call["writes"]
        and tried["fault"] in (REQUEST_LOST, SERVER_ERROR)
    ):
        yield Problem(RETRY_REFUSED, "", in_doubt)  # the write never arrived, so the work is not done
