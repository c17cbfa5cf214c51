"""Pods as victims, by the ways in which Kubernetes selects them."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from engine.exchange import amounts
from engine.exchange.draft import Victim
from engine.exchange.parts import NotKept, Part
from engine.formats import units
from engine.formats.json_object import Json

_NAME = re.compile(r"[\w./-]*")
_SELECTOR = re.compile(r"[\w./=!,() -]*")
WORKLOADS = ("deployment", "statefulset")


def pods(namespace: str, selector: str = "", name: str = "", workload: str = "") -> Victim:
    """Returns the victim for a selector, name or workload, or else for the whole namespace. Raises NotKept."""
    selector = re.sub(r" ?([,=]) ?", r"\1", " ".join(selector.split()))
    for text, pattern in ((selector, _SELECTOR), (namespace, _NAME), (name, _NAME), (workload, _NAME)):
        if not pattern.fullmatch(text):
            raise NotKept(f"{text[:60]} selects no pods.")
    if workload and workload.partition("/")[0] not in WORKLOADS:
        raise NotKept(f"can't find the pods of {workload}.")
    ways = {"selector": selector, "pod": name, "workload": workload}
    own: dict[str, Any] = next(({key: value} for key, value in ways.items() if value), {})
    if own and "pod" not in own:
        own["index"] = 0
    label = re.findall(r"[\w.-]+", selector.partition(",")[0]) or ["pod"]
    where = {"namespace": namespace} if namespace and namespace != "default" else {}
    return Victim(name or workload.rpartition("/")[2] or label[-1], "kubernetes", {**where, **own})


def by_name(namespace: str, names: Sequence[str]) -> Victim:
    return Victim.of([pods(namespace, name=name) for name in dict.fromkeys(names)])


def labels(part: Part) -> str:
    """Returns a label selector as text. The file may write it as one text or as a mapping."""
    value = part.take()
    if not isinstance(value, Mapping):
        return part.text()
    return ",".join(f"{entry.key}={entry.text()}" for entry in Part(value).entries())


def count(number: int) -> str:
    """Returns a number of pods as the `nodes` of a fault. Raises NotKept for none."""
    if not number:
        raise NotKept("it selects no pod.")
    return "one" if number == 1 else str(number)


def deletion(grace: Part, *, at_once: bool = False) -> tuple[str, Json]:
    """Returns the fault that deletes a pod with this grace period. Without one, the pod's own applies."""
    if not grace or grace.means("-1"):
        return "kill", {} if at_once else {"signal": "TERM"}
    seconds = amounts.whole_number(grace)
    return ("stop", {"grace": units.show(seconds, "duration")}) if seconds > 1 else ("kill", {})
