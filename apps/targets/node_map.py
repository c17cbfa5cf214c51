"""The map of one service: its nodes with the result of their last check, and the blocked links."""

from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.target.topology import Cuts


def picture(target: Target, cuts: Cuts = frozenset()) -> Json:
    """The data that the browser draws."""
    nodes = [
        {
            "name": n.name,
            "up": n.up,
            "failing": n.failing,
            "leads": bool(n.up and n.leads),
            "note": ", ".join(dict.fromkeys(filter(None, (n.zone, *n.tags)))),
        }
        for n in target.nodes.all()
    ]
    return {"nodes": nodes, "cuts": sorted(map(list, cuts)), "clients": target.kind != "worker"}
