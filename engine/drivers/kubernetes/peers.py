"""The `target` of a NetworkChaos as addresses: Chaos Mesh would put rules into each pod that it selects."""

import random
from collections.abc import Mapping

from engine.drivers.kubernetes import pods
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Refused
from engine.formats.text import join

KEYS = ("namespaces", "labelSelectors", "expressionSelectors", "pods")  # of a selector
REMEDY = "List addresses in externalTargets."


def replace_target_with_addresses(api: Api, spec: Object, pod: Object) -> Object:
    """Returns a NetworkChaos spec with the target pods' IPs as `externalTargets`. Raises Refused."""
    if not (target := spec.get("target")):
        return spec
    try:
        found = _list_target_pods(api, target, pod["metadata"]["namespace"])
    except (AttributeError, KeyError, TypeError):
        raise Refused(
            "Can't read spec.target.", "Write it like {mode: all, selector: {namespaces: [shop]}}."
        ) from None
    others = (
        one for one in found if not pods.is_ending(one) and one["metadata"]["uid"] != pod["metadata"]["uid"]
    )
    addresses = sorted({address for one in others if (address := (one.get("status") or {}).get("podIP"))})
    if not addresses:  # without any address, Chaos Mesh would disturb all traffic
        raise Refused("spec.target selects no other running pod.", "Check its selector.")
    chosen = [random.choice(addresses)] if target["mode"] == "one" else addresses
    rest = {key: value for key, value in spec.items() if key not in ("target", "targetDevice")}
    return rest | {"externalTargets": [*(spec.get("externalTargets") or []), *chosen]}


def _list_target_pods(api: Api, target: Object, home: str) -> list[Object]:
    selector: Mapping[str, Object] = target["selector"]
    if target["mode"] not in ("all", "one"):
        raise Refused(f"spec.target takes the mode all or one, not {target['mode']}.", REMEDY)
    if unknown := sorted(key for key, value in selector.items() if value and key not in KEYS):
        raise Refused(f"spec.target can't select by {join(unknown)}.", REMEDY)
    if named := selector.get("pods"):  # Chaos Mesh then ignores the other keys
        return [
            one
            for namespace, names in named.items()
            for one in api.every(Place("pods", namespace))
            if one["metadata"]["name"] in names
        ]
    labels = {
        "matchLabels": selector.get("labelSelectors"),
        "matchExpressions": selector.get("expressionSelectors"),
    }
    return [
        one
        for namespace in selector.get("namespaces") or [home]
        for one in api.every(Place("pods", namespace), labels=pods.as_query(labels))
    ]
