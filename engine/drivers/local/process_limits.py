"""The limits of `throttle` on a process: in its own control group where it has one, else in a new group."""

from pathlib import Path

from engine.drivers.local import systemctl
from engine.formats.text import join
from engine.host import processes
from engine.host.control_groups import cgroups, group_limits
from engine.host.control_groups.own_group import in_place, scopes
from engine.host.processes import Identity, short, status
from engine.target.capabilities import Captured, ReadBack, Usage


def capture(family: list[Identity]) -> Captured:
    pids = [process["pid"] for process in family]
    groups = cgroups.capture(pids)
    own = in_place.capture(groups, set(pids), is_main=bool(systemctl.unit_of(pids[0])[1]))
    return {
        "family": family,
        "cgroups": groups,
        "own": own,
        "scope": None if own else scopes.scope_with_limits(pids[0]),
    }


def limit(captured: Captured, mark: str, cpu: float | None, memory: int | None) -> None:
    def current_pids() -> set[int]:
        return {process["pid"] for process in processes.current_family(captured["family"])}

    if own := captured.get("own"):
        in_place.lower(captured["cgroups"], own, current_pids(), cpu, memory)
    else:
        cgroups.limit(captured["cgroups"], mark, current_pids, cpu, memory)


def usage(captured: Captured, mark: str) -> Usage | None:
    if own := captured.get("own"):
        return group_limits.usage([str(Path(own["cpu"]["file"]).parent)])
    return group_limits.usage(cgroups.remaining_groups(mark))


def restore_limits(captured: Captured, mark: str) -> None:
    if own := captured.get("own"):
        in_place.restore(captured["cgroups"], own)
        return
    cgroups.remove_limits(captured["cgroups"], mark)
    main = captured["family"][0]
    if captured.get("scope") and status(main) != "gone":  # the other processes of the scope may have ended
        scopes.restore(captured["scope"], main["pid"])


def verify_limits_restored(captured: Captured, mark: str) -> ReadBack:
    main = captured["family"][0]
    if own := captured.get("own"):
        group = Path(own["cpu"]["file"]).parent.name
        if group_limits.have_changed(own):
            return ReadBack(False, f"{group} is still limited")
        return ReadBack(True, f"{group} has the limits that it had before")
    if left := cgroups.remaining_groups(mark):
        return ReadBack(False, f"{join(left)} is still there", replaced=status(main) == "gone")
    alive = [process["pid"] for process in captured["family"] if status(process) != "gone"]
    if astray := cgroups.misplaced_pids(captured["cgroups"], alive):
        return ReadBack(False, f"{short(astray[0])} is not in the control groups that it was in")
    lost = check_scope_lost(captured.get("scope"), main["pid"]) if main["pid"] in alive else None
    return lost or ReadBack(True, f"{short(main['pid'])} is in its own control groups again")


def check_scope_lost(scope: scopes.Scope | None, pid: int) -> ReadBack | None:
    """Returns an unverified rollback if the process has lost its systemd scope's limits, or else None."""
    if not scope or not scopes.is_lost(scope, pid):
        return None
    return ReadBack(None, f"{short(pid)} runs outside {scope['name']}, without {join(scope['limits'])}")
