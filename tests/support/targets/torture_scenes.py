"""The experiments of `tests.torture` with two faults: on two services, one during the other, or a lost zone."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from engine.formats.json_object import Json
from tests.support.targets.calling_victims import Direct
from tests.support.targets.victims import Victim

DURING = {"during": True, "for": "2s"}


class Scene(NamedTuple):
    """A fault without `for` gets the usual duration."""

    target: Victim
    name: str
    faults: list[Json]


def scenes(victims: Sequence[Victim]) -> Iterator[Scene]:
    """Yields those that these victims allow. The nodes of web and store have the same name."""
    named = {victim.name: victim for victim in victims}
    if (web := named.get("web")) and "store" in named:
        for own, other in (("pause", "kill"), ("kill", "pause"), ("partition", "reset")):
            yield Scene(web, f"{own} beside {other} of store", [{own: {}}, {"service": "store", other: {}}])
        for inner, outer in (("restart", "stop"), ("pause", "partition"), ("cold-start", "stop")):
            faults: list[Json] = [{"service": "store", "until": "500ms", outer: {}}, {**DURING, inner: {}}]
            yield Scene(web, f"{inner} during {outer} of store", faults)
    if queued := named.get("queued"):
        yield Scene(
            queued, "kill during latency", [{"until": "500ms", "latency": {}}, {**DURING, "kill": {}}]
        )
    if "zoned" in named and (entry := named.get("zoned-caller")):
        for by in ("crash", "cut"):
            yield Scene(entry, f"lose a zone by a {by}", [{"lose": {"zone": "a", "by": by}}])
    for caller in (victim for victim in victims if type(victim) is Direct):  # a link has no `answer`
        refused = {"partition": {"to": caller.to, "answer": "reset"}}
        yield Scene(caller, "cold-start during partition", [refused, {**DURING, "cold-start": {}}])
    for cluster in (victim for victim in victims if victim.kind == "etcd"):
        cut = {"until": "500ms", "partition": {"nodes": "leader", "between": "peers"}}
        kill = {**DURING, "kill": {"nodes": "leader", "keep_down": True}}
        yield Scene(cluster, "kill during partition", [cut, kill])
