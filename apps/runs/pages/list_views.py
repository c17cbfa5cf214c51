"""The pages of the list of runs: filters, actions on many runs, retention, earlier judgements."""

from collections.abc import Callable
from dataclasses import dataclass

from django.contrib import messages
from django.db.models import F, Max, QuerySet
from django.http import HttpRequest, HttpResponse, QueryDict
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from apps.audit import versions
from apps.runs import results, retention
from apps.runs.models import Retention, Run
from apps.runs.pages import bulk_actions, filters
from apps.runs.retention import Rules
from apps.runs.scoring import rejudge
from engine.errors import BadInput, Problem, Refused
from engine.judge.result import Result

MAX_COMPARED = 6
MAX_SHOWN = 10  # runs on the page that asks for confirmation
MAX_TICKED = 1000  # runs in one form


@require_GET
def index(request: HttpRequest) -> HttpResponse:
    asked = filters.Filter.of(request.GET)
    rows = asked.rows().select_related("figures").annotate(duration=F("result__duration"))
    page = filters.page(rows, _number(request.GET, "before"), _number(request.GET, "after"))
    results.backfill_impact(page.runs, results.MAX_DELAY)
    context = {
        "filter": asked,
        "page": page,
        "runs": filters.with_tags(page.runs),
        "any_run": bool(page.runs) or Run.objects.exists(),
        **filters.choices(),
    }
    return render(request, "runs/list.html", context)


def _number(asked: QueryDict, name: str) -> int | None:
    return filters.number(asked.get(name, ""))


@dataclass(frozen=True)
class Action:
    """`says` is what the page tells of the action; `act` performs it and returns what was done, in words."""

    says: str
    act: Callable[[QuerySet[Run], HttpRequest], str]
    button: str
    harmful: bool = False


def _tag(runs: QuerySet[Run], request: HttpRequest) -> str:
    names = bulk_actions.tag_names(request.POST.get("tags", ""))
    return f"{_runs(bulk_actions.tag(runs, names))} tagged {', '.join(names)}."


def _untag(runs: QuerySet[Run], request: HttpRequest) -> str:
    names = bulk_actions.tag_names(request.POST.get("tags", ""))
    return f"{', '.join(names)} removed from {_runs(bulk_actions.untag(runs, names))}."


def _archive(runs: QuerySet[Run], request: HttpRequest) -> str:
    return f"{_runs(bulk_actions.archive(runs))} archived. Their reports are kept."


def _restore(runs: QuerySet[Run], request: HttpRequest) -> str:
    return f"{_runs(bulk_actions.archive(runs, archived=False))} restored."


def _judge(runs: QuerySet[Run], request: HttpRequest) -> str:
    return f"{_runs(bulk_actions.judge_again(runs, request.user.get_username()))} queued for analysis."


def _delete(runs: QuerySet[Run], request: HttpRequest) -> str:
    gone, kept = bulk_actions.delete(runs)
    stays = f" Kept: {'; '.join(f'run {k.run}, {k.why}' for k in kept[:MAX_SHOWN])}." if kept else ""
    return f"{_runs(gone)} deleted.{stays}"


def _runs(count: int) -> str:
    return f"{count:,} run{'' if count == 1 else 's'}"


ACTIONS = {
    "tag": Action("", _tag, "Tag"),
    "untag": Action("", _untag, "Remove tag from"),
    "archive": Action("Archived runs are hidden from the list. Their reports are kept.", _archive, "Archive"),
    "restore": Action("", _restore, "Restore"),
    "judge": Action("Uses the current checkers. Earlier results are kept.", _judge, "Re-analyze"),
    "delete": Action("Permanently deletes events, reports and files.", _delete, "Delete", True),
}


@require_POST
def act(request: HttpRequest) -> HttpResponse:
    """Asks for confirmation with the number of runs; acts when `confirmed` equals that number."""
    do = request.POST.get("do") or request.POST.get("then", "")
    action = ACTIONS.get(do)
    if action is None:
        messages.error(request, "Select an action.")
        return redirect("runs:list")
    runs, upto = _chosen(request.POST)
    count = runs.count()
    back = _back(request.POST)
    if not count:
        messages.info(request, "Select at least one run.")
        return redirect(back)
    error = ""
    if request.POST.get("confirmed") == str(count):
        try:
            messages.success(request, action.act(runs, request))
            return redirect(back)
        except (BadInput, Refused) as refusal:
            error = str(refusal)
    elif "confirmed" in request.POST:
        error = f"The selection changed to {_runs(count)}. Review and confirm again."
    context = {
        "action": action,
        "do": do,
        "count": count,
        "error": error,
        "upto": upto,
        "back": back,
        "all": request.POST.get("all", ""),
        "filter": request.POST.get("filter", ""),
        "ticked": request.POST.getlist("run")[:MAX_TICKED],
        "tags": request.POST.get("tags", ""),
        "runs": runs,
        "shown": runs[:MAX_SHOWN],
        "more": max(count - MAX_SHOWN, 0),
        "not_over": runs.exclude(state="done").count(),
    }
    return render(request, "runs/bulk_action.html", context, status=400 if error else 200)


def _compare(request: HttpRequest) -> HttpResponse:
    """Redirects from the check boxes to a comparison, whose address can be shared."""
    pks = _ticked(request.POST)
    if not 2 <= len(pks) <= MAX_COMPARED:
        messages.error(request, f"Select 2 to {MAX_COMPARED} runs to compare.")
        return redirect(_back(request.POST))
    return redirect(f"{reverse('runs:compare')}?runs={','.join(map(str, sorted(pks)))}")


def _export(request: HttpRequest) -> HttpResponse:
    if request.POST.get("all"):
        return redirect(
            f"{reverse('runs:export_many')}?{filters.Filter.of(QueryDict(request.POST.get('filter', ''))).query}"
        )
    if not (pks := _ticked(request.POST)):
        messages.info(request, "Select at least one run.")
        return redirect(_back(request.POST))
    return redirect(f"{reverse('runs:export_many')}?runs={','.join(map(str, pks))}")


@require_POST
def selected(request: HttpRequest) -> HttpResponse:
    """Shows the selected runs in another way, which every user may do."""
    return (_compare if request.POST.get("do") == "compare" else _export)(request)


def _back(posted: QueryDict) -> str:
    return f"{reverse('runs:list')}?{filters.Filter.of(QueryDict(posted.get('filter', ''))).query}"


def _ticked(posted: QueryDict) -> list[int]:
    return filters.numbers(posted.getlist("run")[:MAX_TICKED])


def _chosen(posted: QueryDict) -> tuple[QuerySet[Run], int]:
    """The ticked runs, or all that the filter finds; then also the newest run when the form was first shown."""
    if not posted.get("all"):
        return filters.ROWS.filter(pk__in=_ticked(posted)).order_by("-pk"), 0
    upto = _number(posted, "upto") or Run.objects.aggregate(newest=Max("pk"))["newest"] or 0
    rows = filters.Filter.of(QueryDict(posted.get("filter", ""))).rows()
    return rows.filter(pk__lte=upto), upto


@require_http_methods(["GET", "POST"])
def keeping(request: HttpRequest) -> HttpResponse:
    """The retention rules, and the runs that they would delete today."""
    rules, error, previewed, status = retention.current(), "", False, 200
    if request.method == "POST":
        retention.require_right_to_change(request.user)
        try:
            rules = _rules(request.POST)
            if request.POST.get("do") == "save":
                retention.save(rules, request.user.get_username(), versions.posted_version(request))
                messages.success(request, "Saved. Next cleanup at 03:30 UTC.")
                return redirect("runs:keeping")
            previewed = True
        except BadInput as problem:
            error, status = problem.problems[0].message, 400
        except versions.Stale:
            status = 409
    due = retention.due(rules) if previewed else retention.next_deletions()
    context = {
        "rules": rules,
        "error": error,
        "previewed": previewed,
        "may_change": retention.may_change(request.user),
        "is_partial": not previewed and not retention.covers_all_services(),
        "stored": Retention.objects.first(),
        "due": len(due),
        "shown": filters.ROWS.filter(pk__in=due[:MAX_SHOWN]),
        "total": Run.objects.count(),
    }
    return render(request, "runs/retention.html", context, status=status)


def _rules(posted: QueryDict) -> Rules:
    return Rules(
        _whole(posted, "keep_last"),
        _whole(posted, "keep_days"),
        "keep_tagged" in posted,
        "keep_violated" in posted,
    )


def _whole(posted: QueryDict, name: str) -> int | None:
    text = posted.get(name, "").strip()
    if not text:
        return None
    if not text.isdecimal() or not 1 <= int(text[:9]) <= retention.MAX_LIMIT or len(text) > 7:
        raise BadInput([Problem(name, f"{text!r} is not a positive whole number. Leave empty for no limit.")])
    return int(text)


@require_POST
def judge_again(request: HttpRequest, pk: int) -> HttpResponse:
    get_object_or_404(Run, pk=pk, state=Run.State.DONE)
    try:
        rejudge.enqueue(pk, request.user.get_username())
        messages.success(request, "Analysis queued. Reload this page in a moment.")
    except Refused as error:
        messages.error(request, str(error))
    return redirect("runs:judgements", pk)


@require_GET
def judgements(request: HttpRequest, pk: int) -> HttpResponse:
    """The earlier results of a run, newest first, each with what the next one changed."""
    run = get_object_or_404(Run.objects.select_related("version__experiment", "target"), pk=pk)
    return render(request, "runs/judgements.html", {"run": run, "earlier": history(run)})


def history(run: Run) -> list[dict[str, object]]:
    rows, following = [], Result.from_dict(run.result or {})
    for judgement in run.judgements.all():
        result = Result.from_dict(judgement.result or {})
        rows.append({"judgement": judgement, "changes": rejudge.changes(result, following)})
        following = result
    return rows
