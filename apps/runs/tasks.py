"""The Celery tasks of runs. Their names are part of queued messages, so they never change."""

import logging

from celery import shared_task
from celery.worker.control import control_command

from apps import sites
from apps.audit.origin import acting
from apps.live import answers
from apps.runs import agents, retention, services
from apps.runs.access import log_patterns as log_patterns  # registers its task
from apps.runs.controls import halt
from apps.runs.integrations import annotations
from apps.runs.pages import bulk_actions
from apps.runs.scoring import later_looks, rejudge
from engine import state
from engine.drivers import Message
from engine.errors import Refused, to_answer
from engine.run import runner as runner  # so that no run waits for this import
from engine.runtime.installation import MANAGE
from engine.undo import remote as far_end

log = logging.getLogger(__name__)


@shared_task(name="runs.execute")
def execute(run_id: int) -> None:
    """Triggers this host's periodic upkeep (the tick) ahead of its time, and then performs the queued run."""
    sites.tick_now()
    services.execute(run_id)


@shared_task(name="runs.heal_remote")
def heal_remote() -> None:
    """Asks other hosts to roll back the faults that are left there."""
    agents.heal()


@shared_task(name="runs.far")
def far(message: Message, to: str) -> None:
    """Carries out a request from another host, and sends the answer to the Redis key `to`.

    Only an agent does so, since the message may name any program. A worker answers with a refusal.
    """
    if agents.serves():
        answer = far_end.answer(state.root(), message)
    else:
        answer = to_answer(
            Refused(
                "This process is a chaosboard worker, not an agent.", f"Start an agent: {MANAGE} agent NAME"
            )
        )
    if to:
        answers.send(to, answer)


@control_command()
def halt_site(_worker: object, **fields: str) -> None:
    """Applies *Halt all* on this chaosboard host (site), after another host has broadcast it.

    This is a control command, because a task could be stuck behind tasks that wait for the database.
    """
    halt.adopt(state.Halt(**fields))


@shared_task(name="runs.remove_files")
def remove_files(pks: list[int]) -> None:
    """Removes the files of these runs from this host."""
    bulk_actions.remove_files(pks)


@shared_task(name="runs.judge_again")
def judge_again(run_id: int, by: str) -> None:
    """Analyzes a finished run again, and logs the reason if that is refused."""
    try:
        rejudge.judge_again(run_id, by)
    except Refused as error:
        log.warning("%s", error)


@shared_task(name="runs.look_again")
def look_again(run_id: int) -> None:
    """Looks for the missing test IDs of a finished run."""
    later_looks.look_again(run_id)


@shared_task(name="runs.sweep")
def sweep() -> None:
    """Deletes the runs that the retention rules no longer keep."""
    with acting("chaosboard", "data retention"):
        retention.sweep()


@shared_task(name="runs.annotate")
def annotate() -> None:
    """Sends the runs that are due to Grafana and OpenTelemetry."""
    annotations.send_due()
