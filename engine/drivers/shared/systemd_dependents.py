"""The units that stop along with a unit. systemd passes a stop on to them, but not a start: see systemd.unit(5)."""

import shlex
from dataclasses import replace

import psutil

from engine.drivers.local import systemctl
from engine.drivers.local.systemctl import Unit
from engine.errors import EngineError
from engine.formats.text import join
from engine.host import processes
from engine.target.capabilities import Captured, ReadBack

# the other ends of Requires=, Requisite=, BindsTo=, PartOf= and StopPropagatedFrom=
STOPS = ("RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo")


def capture(user: bool, unit: str) -> Captured:
    """Records the active units that would stop along with `unit`, and their sockets. Raises EngineError."""
    if not unit:
        return {}
    reached = _units_stopped_with(user, unit)
    along = [other for other in reached[1:] if other["ActiveState"] in systemctl.UP]
    triggers = _referenced_units(
        [reached[0], *along], "TriggeredBy"
    )  # a socket fails with a service that fails often
    sockets = [s for s in systemctl.show_all(user, triggers) if s["ActiveState"] in systemctl.UP]
    whys = (
        f"{other['Id']} would stop with {unit}, and {why}."
        for other in along
        if (why := _why_must_not_stop(other))
    )
    return {
        "user": user,
        "unit": unit,
        "units": list(dict.fromkeys(other["Id"] for other in (*along, *sockets))),
        "why_not_restart": next(whys, ""),
    }


def _units_stopped_with(user: bool, unit: str) -> list[Unit]:
    """Returns the unit and all units that systemd stops along with it, also by way of inactive ones."""
    reached: dict[str, Unit] = {}
    asked: set[str] = set()
    names = [unit]
    while names:
        asked.update(names)
        found = systemctl.show_all(user, names, (*STOPS, "TriggeredBy", "CanStart"))
        reached |= {other["Id"]: other for other in found}
        names = [name for name in _referenced_units(found, *STOPS) if name not in asked]
    return list(reached.values())


def _referenced_units(units: list[Unit], *properties: str) -> list[str]:
    return sorted({name for unit in units for key in properties for name in shlex.split(unit.get(key, ""))})


def _why_must_not_stop(unit: Unit) -> str:
    """Returns why this dependent unit must not be stopped, or ""."""
    if systemctl.is_lifeline(unit["Id"]):
        return "it keeps this host reachable"
    if any(map(_is_protected, systemctl.pids(unit["ControlGroup"]))):
        return "chaosboard or this host depends on it"
    if unit["Transient"] == "yes":
        return "systemd forgets a transient unit once it stops"
    if unit["LoadState"] != "loaded" or unit["CanStart"] == "no":
        return "systemd would refuse to start it again"
    return ""


def _is_protected(pid: int) -> bool:
    try:
        return bool(processes.why_protected(pid) and psutil.Process(pid).cmdline())
    except psutil.Error:
        return False  # it has ended, or belongs to another user


def start(dependents: Captured | None) -> None:
    """Starts the unit and its inactive dependents if any is down, without waiting for those. Idempotent."""
    if not dependents or not (down := _inactive_units(dependents)):
        return
    user, names = dependents["user"], [unit["Id"] for unit in down]
    sockets = [name for name in names if name.endswith(".socket")]
    targets = [name for name in names if name.endswith(".target")]
    _start_each(user, sockets)  # first: a socket can't start while its service runs
    systemctl.start(user, dependents["unit"])
    _start_each(user, [name for name in names if name not in (*sockets, *targets)], "--no-block")
    # A target would also start those of its units that did not run before.
    _start_each(user, targets, "--no-block", "--job-mode=ignore-requirements")


def _start_each(user: bool, units: list[str], *flags: str) -> None:
    for unit in units:
        try:
            systemctl.start(user, unit, *flags)
        except EngineError:
            continue  # `read_back` names it, and the others still start


def read_back(dependents: Captured | None, node: ReadBack) -> ReadBack:
    """Extends a unit's rollback check to the units that stopped along with it."""
    if not dependents or not dependents["units"] or not node.gone:
        return node
    if not (down := _inactive_units(dependents)):
        return replace(node, text=f"{node.text}; also active: {join(dependents['units'])}")
    states = join([f"{unit['Id']} is {unit['ActiveState']}" for unit in down])
    starting = all(unit["Job"] or systemctl.is_starting(unit) for unit in down)
    return replace(node, gone=False, text=f"{node.text}, but {states}", returning=starting)


def _inactive_units(dependents: Captured) -> list[Unit]:
    units = systemctl.show_all(dependents["user"], dependents["units"])
    return [unit for unit in units if not systemctl.is_up(unit)]
