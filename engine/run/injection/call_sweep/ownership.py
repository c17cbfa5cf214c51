"""Tells the calls of a pass from those of other traffic. Times are monotonic ns."""

from collections import Counter
from collections.abc import Mapping, Sequence

from engine.proxy.call_tracing import Exchange
from engine.run.injection.call_sweep.arrows import Arrow

Key = tuple[Arrow, str]  # with the name that the proxy gives an exchange
Seen = list[tuple[Arrow, Exchange]]
Idle = Mapping[Key, Sequence[Exchange]]  # what was seen while no pass was sent


def calls_of_pass(seen: Seen, idle: Idle, began: int, ended: int) -> Seen:
    """Returns those of `seen` that the pass from `began` to `ended` may have made."""
    traced = {(arrow, each["name"]) for arrow, each in seen if each.get("has_trace")}
    marked = {(arrow, each["name"]) for arrow, each in seen if each["marked"]}
    passing_on = {arrow for arrow, _ in traced}

    def may_be_own(arrow: Arrow, exchange: Exchange) -> bool:
        key = arrow, exchange["name"]
        if exchange["marked"] or key in traced:
            return exchange["marked"]
        return key not in idle or not (key in marked or arrow in passing_on or exchange["began"] > ended)

    own = [(arrow, each) for arrow, each in seen if may_be_own(arrow, each)]
    left = Counter((arrow, each["name"]) for arrow, each in own)
    for key in left.keys() & idle.keys() - marked:
        left[key] = max(1, left[key] - _usual_count(idle[key], ended - began))
    kept = []
    for arrow, each in own:
        left[key := (arrow, each["name"])] -= 1
        if left[key] >= 0:
            kept.append((arrow, each))
    return kept


def _usual_count(exchanges: Sequence[Exchange], period: int) -> int:
    """Returns how many of these calls usually fall into a period. The upper quartile leaves out single bursts."""
    first, period = exchanges[0]["began"], max(period, 1)
    counts = Counter((each["began"] - first) // period for each in exchanges)
    whole = sorted(counts[number] for number in range(max(counts)))
    return whole[3 * len(whole) // 4] if whole else 0
