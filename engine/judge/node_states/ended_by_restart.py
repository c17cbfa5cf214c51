"""Faults that lived in a process or a container, and ended when that was restarted. Such an end is no recovery.

A failing network, disk, clock or name server would have met the new process too.
"""

from collections.abc import Sequence
from dataclasses import replace

from engine.faults import REGISTRY as FAULTS
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.availability.recovery import Recovery
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.records.causes import Cause
from engine.records.verdict import Judgement, Verdict

SURROUNDINGS = ("Network", "Requests", "DNS", "Clocks", "Disks and files")
NOTICED = 5.0  # seconds by which an exit may be seen later than the end of the fault
OF_RECOVERY = ("recovers", "recovery after rollback")


def mark_if_ended_by_restart(run: Recording, fault: Fault, exits: Sequence[Json]) -> Fault:
    """Returns the fault as not tested if the exit of one of its nodes has ended it there."""
    if fault.name not in FAULTS or FAULTS.get(fault.name).breaks not in SURROUNDINGS:
        return fault
    events = [e.data for e in run.events if e.kind == "fault" and e.data["id"] == fault.id]
    active_at = min((data["active_at"] for data in events if "active_at" in data), default=fault.injected_at)
    lasted = events[-1].get("lasted", {})
    ends = [
        row
        for row in exits
        if row["service"] == (fault.service or run.target.name)
        and not (row["worker"] or row["caused"])
        and row["node"] in lasted
        and active_at < row["at"] < active_at + lasted[row["node"]] + NOTICED
    ]
    if not ends:
        return fault
    first = min(ends, key=lambda row: row["at"])
    why = f"the restart of {first['node']} ended it after {text.seconds(first['at'] - fault.injected_at)}"
    return replace(fault, untested=why, untested_cause=Cause.OTHER.value, ended_by_restart=True)


def without_recovery(measured: Sequence[Recovery], faults: Sequence[Fault]) -> list[Recovery]:
    """Removes the recovery times of faults that a restart ended. `measured` has one entry for each fault."""
    return [
        replace(taken, from_injected=None, from_healed=None, longest=None, back=None)
        if fault.ended_by_restart
        else taken
        for taken, fault in zip(measured, faults, strict=True)
    ]


def invalidate_recovery_limits(judgements: Sequence[Judgement], faults: Sequence[Fault]) -> list[Judgement]:
    """Makes the passed limits on the recovery inconclusive if a restart ended one of the faults."""
    if not (cut := next((fault for fault in faults if fault.ended_by_restart), None)):
        return list(judgements)
    why = f"{text.capitalize(cut.name)} not tested: {cut.untested}"
    return [
        replace(each, verdict=Verdict.UNKNOWN, headline=why, measured="not tested")
        if each.verdict is Verdict.HELD and each.name.rpartition(": ")[2] in OF_RECOVERY
        else each
        for each in judgements
    ]
