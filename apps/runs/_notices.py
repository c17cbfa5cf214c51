"""The notification at the end of a run."""

from django.urls import reverse

from apps.notifications.event_kinds import About, Change, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.runs import changes
from apps.runs.models import ASSESSMENT, LIST_RUN, Run
from apps.targets.hidden import as_team_of
from engine.formats.json_object import Json
from engine.formats.text import display_word
from engine.judge.headline import reasons
from engine.judge.result import Result
from engine.judge.users import key_figures
from engine.records.verdict import Verdict
from engine.runtime.crash import log_wording_errors

CONCLUSIVE = (Verdict.HELD, Verdict.VIOLATED)


def notify_of_end(run: Run, result: Json, *, schedule_only: bool = False) -> None:
    """Sends the notification of a run's result, unless it is part of a search or an assessment."""
    if run.trigger.startswith(("search ", ASSESSMENT, LIST_RUN)):
        return
    verdict, ending = result.get("verdict", Verdict.UNKNOWN), result.get("ending")
    passed = ending == "finished" and verdict == Verdict.HELD
    word = display_word(verdict if ending == "finished" else ending or "unknown")
    title = f"{word if result.get('started', True) else 'Not started'}: {run.name}"
    with as_team_of(run.target):
        visible = Result.from_dict(run.veil.result(result))
        headline = run.veil.headline(result.get("headline", ""))
    lines = [headline]
    with log_wording_errors("the key figures"):
        why = [each for each in reasons(visible)[:1] if not headline.startswith(each.partition(" (limit")[0])]
        lines = list(dict.fromkeys([headline, *why, *key_figures(visible)]))
    if change := _change(run):
        direction = "worse" if change["worse"] else "better"
        since = f" with version {change['version']}" if change["version"] else ""
        title += f" (got {direction})"
        lines.append(f"Got {direction}{since}: {change['text']}")
    elif undecided := changes.describe_suspicion(run):
        lines.append(undecided)
    event = Event.RUN_PASSED if passed else Event.RUN_FAILED
    notify(
        Severity.INFO if passed else Severity.WARNING,
        title,
        "\n".join([*lines, f"Service: {run.target.label}"]),
        target=run.target_id,
        path=reverse("runs:report", args=[run.pk]),
        about=About(event, run.name, run.pk, verdict, result.get("impact") or None, change),
        trigger=run.trigger,
        schedule_only=schedule_only,
        has_new_verdict=_has_new_verdict(run, verdict),
    )


def _change(run: Run) -> Change | None:
    found = changes.change_brought_by(run)
    return Change(worse=found.worse, text=found.text, version=found.version or None) if found else None


def _has_new_verdict(run: Run, verdict: str) -> bool:
    """Returns whether the experiment's last conclusive run had the opposite verdict."""
    earlier = Run.objects.filter(
        version__experiment=run.version.experiment_id, pk__lt=run.pk, verdict__in=CONCLUSIVE
    )
    before = earlier.order_by("-pk").values_list("verdict", flat=True).first()
    return verdict in CONCLUSIVE and before not in (None, verdict)
