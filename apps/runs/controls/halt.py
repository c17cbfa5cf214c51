"""The halt: stops every run, heals everything and refuses new runs; by a file, so that it needs nothing else."""

import logging
import threading
from contextlib import suppress
from dataclasses import asdict
from datetime import datetime

from celery import current_app
from django.conf import settings
from django.db import DatabaseError, transaction
from django.db.models import QuerySet
from django.utils import timezone

from apps import sites
from apps.accounts.visibility import all_that_is_seen, everything, is_limited
from apps.audit.log import record
from apps.audit.models import Entry
from apps.audit.origin import Origin, origin
from apps.live import presence
from apps.live.answers import BROKER_ERRORS
from apps.runs import transitions
from apps.runs.injections import refresh, state_directory
from apps.runs.models import Halt, Run
from engine import state as files
from engine import undo
from engine.errors import BadInput, Problem
from engine.judge.result import not_started
from engine.records.ending import StopReason
from engine.undo import Healed

log = logging.getLogger(__name__)


def halted() -> dict[str, str] | None:
    """Who halted, when and why: {"at", "by", "reason"}; None where nothing is halted."""
    halt = files.current_halt(state_directory())
    return {"at": halt.at, "by": halt.by, "reason": halt.reason} if halt else None


def halt(reason: str, by: str) -> list[Healed]:
    """Stops and heals everything, and returns what the caller may see of it. Needs neither broker nor database."""
    reason = reason.strip()
    if not reason:
        raise BadInput([Problem("reason", "Enter a reason.")])
    source = origin(by)
    try:
        files.halt(state_directory(), by, reason, source.through, source.address)
    except OSError:
        log.exception("the halt cannot be stored; all runs are stopped and all faults rolled back")
    telling = threading.Thread(target=_tell_other_sites, daemon=True)  # a silent Redis delays no rollback
    telling.start()
    healed = undo.heal_all(state_directory())  # before the database is asked, which may be away or hang
    files.give_room(state_directory())  # the database may be on the same full disk
    try:
        _stop_runs(reason, by)
    except DatabaseError:
        log.exception("halted, but it could not be written into the database; the tick does that later")
    try:
        refresh()
    except DatabaseError:
        log.exception("healed, but it could not be written into the database; the tick does that later")
    telling.join(presence.TIMEOUT)
    return _of_seen_runs(healed)


def _of_seen_runs(healed: list[Healed]) -> list[Healed]:
    """Without the faults of other teams. All see those of runs that the database does not know."""
    if not is_limited():
        return healed
    numbers = [int(one.record.run) for one in healed if one.record.run.isdecimal()]
    try:
        with all_that_is_seen():
            hidden = Run._base_manager.filter(pk__in=numbers).exclude(pk__in=Run.objects.values("pk"))
            left_out = {str(pk) for pk in hidden.values_list("pk", flat=True)}
    except DatabaseError:
        return []
    return [one for one in healed if one.record.run not in left_out]


def _tell_other_sites() -> None:
    """By Redis, at once. Where that is away, their runs stop by the database."""
    if (current := files.current_halt(state_directory())) and sites.others():
        try:
            current_app.control.broadcast("halt_site", arguments=asdict(current))
        except BROKER_ERRORS as error:
            log.warning("the other hosts learn of the halt from the database: %s", error)


def adopt(halt: files.Halt) -> None:
    """Puts the halt of another site into force here; runs and the warden then roll back their faults."""
    files.halt(state_directory(), **asdict(halt))


@everything()
def _stop_runs(reason: str, by: str) -> None:
    reconcile()
    if not halted():  # the file was that of a halt which another site had just lifted, or can't be written
        with suppress(OSError):
            files.halt(state_directory(), by, reason)
        reconcile()
    why = StopReason(str(files.Halt("", by, reason)), "halted")
    transitions.ask_to_stop(Run.objects.all(), why)
    for run_id in Run.objects.filter(state=Run.State.QUEUED).values_list("pk", flat=True):
        transitions.cancel(run_id, "halted", not_started(why))


def resume(by: str) -> bool:
    """Lifts the halt, at other sites with their next tick; False where there was none."""
    reconcile()  # other sites lift only what has a row
    with transaction.atomic():
        _lift(Halt.objects.all(), by)
        transaction.on_commit(sites.tick_now)
        return files.resume(state_directory())


def _lift(halts: QuerySet[Halt], by: str = "") -> None:
    if halts.filter(lifted_at=None).update(lifted_at=timezone.now(), lifted_by=by):
        record(Entry.Action.RESUMED, "", "all experiments", by=by)


def reconcile() -> None:
    """Brings the file of this site and the database in line: either may have changed without the other."""
    stored = Halt.objects.filter(
        lifted_at=None
    ).first()  # before the file is read, which is written before the row
    if current := files.current_halt(state_directory()):
        if _row_of(current).lifted_at and files.current_halt(state_directory()) == current:
            files.resume(state_directory())
    elif stored and stored.site == settings.CHAOSBOARD_SITE:  # `python -m engine resume` has removed the file
        _lift(Halt.objects.filter(pk=stored.pk))
    elif stored:
        adopt(files.Halt(stored.at.isoformat(), stored.by, stored.reason))


def _row_of(halt: files.Halt) -> Halt:
    """Stored, and recorded in the audit log, by the first site that asks."""
    at = datetime.fromisoformat(halt.at)
    if row := Halt.objects.filter(at=at).first():
        return row
    with transaction.atomic():
        fields = {"by": halt.by, "reason": halt.reason, "site": settings.CHAOSBOARD_SITE}
        row, new = Halt.objects.get_or_create(at=at, defaults=fields)
        if new:
            source, reason = Origin(halt.by, halt.through, halt.address), [None, halt.reason]
            record(Entry.Action.HALTED, "", "all experiments", {"reason": reason}, at=at, source=source)
    return row
