from contextlib import suppress
from copy import copy
from typing import Any
from zoneinfo import ZoneInfo

from cronsim import CronSimError
from django.conf import settings
from django.contrib import messages
from django.http import Http404, HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.utils import timezone
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import deletions, hours, paging
from apps.assessments.lists import running
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Assessment
from apps.assessments.steps.experiments import name_of_list
from apps.audit import versions
from apps.experiments import outgoing, risk
from apps.experiments.models import Experiment
from apps.hours import cron
from apps.notifications.providers import AddressForm
from apps.runs.controls.approvals import ApprovalNeeded
from apps.schedules import _consent, _destinations, calendars, history, permitted, services
from apps.schedules.forms import CalendarForm, FreezeForm, ScheduleForm
from apps.schedules.models import Freeze, FreezeCalendar, Schedule, Slot, with_has_tests
from apps.targets.models import Target
from engine.assessment import Options
from engine.errors import BadInput, EngineError, Problem
from engine.formats import units
from engine.formats.text import count

MAX_FREEZES = 10  # shown, besides those that can be deleted here
WEEKLY = "Tuesdays at 10:00"  # for a list: the team is at work, and has the rest of the week for a fix
page = require_http_methods(["GET", "HEAD", "POST"])


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    return _list_page(request)


def _list_page(request: HttpRequest, **forms_with_errors: object) -> HttpResponse:
    rows, freezes = Schedule.objects.select_related("experiment__target__environment"), permitted.freezes()
    listing = paging.listing(
        with_has_tests(rows).prefetch_related("notify"),
        request.GET,
        "experiment__name",
        "experiment__target__name",
    )
    schedules = list(listing.rows)
    for schedule in schedules:
        schedule.notified = _destinations.active(schedule)
        schedule.words = cron.words(schedule.cron)
        schedule.has_ended = _has_ended(schedule)
        schedule.next = next(iter(_following(schedule, 1, freezes)), None)
    ahead = [freeze for freeze in freezes if freeze.ends_at > timezone.now()]
    shown = [freeze for i, freeze in enumerate(ahead) if i < MAX_FREEZES or not freeze.calendar_id]
    context = {
        "listing": listing,
        "schedules": schedules,
        "slots": history.newest_rows(Slot.objects.all(), 40),
        "any_service": Target.objects.exists(),
        "freezes": shown,
        "later_freezes": len(ahead) - len(shown),
        "freeze_form": FreezeForm(initial={"timezone": settings.TIME_ZONE}),
        "calendars": FreezeCalendar.objects.select_related("environment"),
        "calendar_form": CalendarForm(initial={"timezone": settings.TIME_ZONE}),
        "zones": hours.common_zones(),
    }
    status = 400 if forms_with_errors else 200
    return render(request, "schedules/list.html", context | forms_with_errors, status=status)


@require_POST
def add_freeze(request: HttpRequest) -> HttpResponse:
    form = FreezeForm(request.POST, instance=Freeze(created_by=request.user.get_username()))
    if not form.is_valid():
        return _list_page(request, freeze_form=form)
    messages.success(request, f"Freeze period “{form.save()}” added.")
    return redirect("schedules:list")


@require_POST
def delete_freeze(request: HttpRequest, pk: int) -> HttpResponse:
    freeze = get_object_or_404(Freeze, pk=pk, calendar=None)
    deletions.delete(request, freeze)
    return redirect("schedules:list")


@require_POST
def add_calendar(request: HttpRequest) -> HttpResponse:
    """A calendar with the name of another one replaces it."""
    same = FreezeCalendar.objects.filter(name=request.POST.get("name", "").strip()).first()
    calendar = same or FreezeCalendar(created_by=request.user.get_username())
    form = CalendarForm(request.POST, instance=calendar)
    if form.is_valid():
        try:
            calendars.save(form.instance, form.cleaned_data["url"])
        except BadInput as error:
            form.add_error("url", error.problems[0].message)
    if form.errors:
        return _list_page(request, calendar_form=form)
    found = f"It has {count(calendar.freezes.count(), 'freeze period')}. {calendar.left_out}"
    messages.success(request, f"Calendar “{calendar}” {'changed' if same else 'added'}. {found}".strip())
    return redirect("schedules:list")


@require_POST
def delete_calendar(request: HttpRequest, pk: int) -> HttpResponse:
    calendar = get_object_or_404(FreezeCalendar, pk=pk)
    deletions.delete(request, calendar)
    return redirect("schedules:list")


def _has_ended(schedule: Schedule) -> bool:
    """Returns whether the schedule has a single time, which has passed."""
    with suppress(LookupError, ValueError, OverflowError):  # as for a zone that no longer exists
        if cron.parse_single_time(schedule.cron):
            return not cron.next_times(
                schedule.cron, schedule.timezone, timezone.now(), 1, schedule.random_delay
            )
    return False


def _following(schedule: Schedule, count: int, freezes: list[Freeze]) -> list[tuple[str, str]]:
    """The next times at which runs start: as shown in the schedule's zone, and for the browser to convert."""
    try:
        times = permitted.upcoming(schedule, timezone.now(), count, freezes)
    except (BadInput, CronSimError, LookupError, ValueError):
        return []
    local = (time.astimezone(ZoneInfo(schedule.timezone)) for time in times)
    return [(f"{time:%a %-d %b %Y, %H:%M %Z}", time.isoformat()) for time in local]


@require_safe
def preview(request: HttpRequest) -> HttpResponse:
    context = _preview(request.GET)
    risks = _risks(context.get("experiment"))
    if entry := _find_service(request.GET.get("application")):
        with suppress(EngineError):  # the application's page says why
            risks = running.find_risks(ListedTest.objects.listed().filter(test_list__entry=entry))
    return render(request, "schedules/_preview.html", {**context, "risks": risks})


def _find_service(key: object) -> Target | None:
    return Target.objects.filter(pk=str(key)).first() if str(key).isdecimal() else None


def _preview(data: Any) -> dict[str, object]:
    line, zone = cron.to_cron_line(str(data.get("cron") or "")), str(data.get("timezone") or "").strip()
    if not line:
        return {}
    window = " ".join(str(data.get("window") or "").split())
    try:
        cron.check(line, zone)
        hours.parse_window(window)
        delay = units.parse(data.get("delay") or 0, "duration")
    except BadInput as error:
        return {"problems": error.problems}
    except ValueError as error:
        return {"problems": [Problem("delay", str(error))]}
    wanted = data.get("experiment")
    pk = str(getattr(wanted, "pk", wanted))
    known = Experiment.objects.select_related("target__environment")
    chosen = known.filter(pk=pk).first() if pk.isdecimal() else None
    if service := _find_service(data.get("service") or data.get("application")):
        chosen = Experiment(target=service)
    schedule = Schedule(experiment=chosen, cron=line, timezone=zone, window=window)
    times = _following(schedule, 5, permitted.freezes())
    environment = chosen.target.environment if chosen else None
    return {
        "words": cron.words(line),
        "times": times,
        "zone": zone,
        "delay": delay,
        "environment": environment,
        "experiment": chosen,
    }


def _risks(experiment: Experiment | None) -> list[risk.Risk]:
    if experiment and experiment.pk and (version := experiment.current) and not experiment.archived:
        with suppress(EngineError):  # its runs are refused, and say why
            return risk.risks(
                outgoing.bind_services(version.to_engine(), experiment.target), experiment.target
            )
    return []


@page
def add(request: HttpRequest) -> HttpResponse:
    wanted = request.GET.get("experiment", "")
    initial = {"experiment": wanted if wanted.isdecimal() else None, "timezone": settings.TIME_ZONE}
    initial["service"] = request.GET.get("service")
    if not (key := request.POST.get("application") or request.GET.get("application")):
        return _edit(request, None, {**initial, "cron": "0 3 * * *", "enabled": True})
    if not (entry := _find_service(key)):
        raise Http404
    if "do" not in request.GET and (existing := Schedule.objects.filter(test_list__entry=entry).first()):
        unsaved = "Not saved. " if request.method == "POST" else ""
        messages.info(request, f"{unsaved}These tests already have this schedule.")
        return redirect("schedules:edit", existing.pk)
    return _edit(request, None, {**initial, "application": entry.pk, "cron": WEEKLY, "enabled": True})


@page
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    schedule = get_object_or_404(Schedule, pk=pk)
    values = {name: getattr(schedule, name) for name in services.KEYS}
    values["delay"] = units.show(schedule.delay, "duration") if schedule.delay else ""
    values |= {"notify": schedule.notify.all(), "notify_when": schedule.notify_when}
    if schedule.assesses:
        values |= {
            **Options.from_dict(schedule.assesses).to_dict(),
            "experiment": None,
            "service": schedule.experiment.target_id,
        }
    if schedule.test_list_id:
        values |= {"experiment": None, "application": schedule.experiment.target_id}
    return _edit(request, schedule, values)


def _edit(request: HttpRequest, schedule: Schedule | None, initial: dict[str, object]) -> HttpResponse:
    form = ScheduleForm(request.POST if request.method == "POST" else None, initial=initial)
    form.fields["timezone"].widget.attrs["data-own-zone"] = not (schedule or form.is_bound)
    destination = AddressForm(request.POST, prefix="new")
    if form.is_bound and request.GET.get("do") == "test":
        return render(request, "notifications/_test_result.html", destination.send_test())
    if form.is_bound and request.GET.get("do") == "add":
        return _add_destination(request, form, destination)
    if not destination.is_filled_in:
        destination = AddressForm(prefix="new")
    if schedule and schedule.assesses and "offered" in request.POST:
        _consent.apply_choices(schedule, request.POST.getlist("offered"), request.POST.getlist("agreed"))
    stored = copy(schedule)  # saving changes the instance, also where it fails
    status = 400 if form.is_bound else 200
    if form.is_valid() and not destination.errors:
        try:
            with versions.lock_unless_stale(schedule, versions.posted_version(request)):
                saved = _save(form, destination, schedule, request.user.get_username())
        except versions.Stale:
            status = 409
        except BadInput as error:
            form.add_problems(error)
        else:
            when = f"{cron.words(saved.cron)}, {saved.timezone}"
            text = f"scheduled: {when}." if saved.enabled else "saved. The schedule is off."
            messages.success(request, f"{saved.experiment} {text}")
            return redirect(saved.test_list or "schedules:list")
    context = {"form": form, "schedule": schedule, **_preview(form.data if form.is_bound else initial)}
    context["destination"] = destination
    if entry := _find_service(initial.get("application")):
        context |= {
            "list_name": name_of_list(entry),
            "list_url": reverse("applications:detail", args=[entry.pk]),
        }
    if stored:
        context |= {
            "responsible": stored.created_by,
            "stop_reason": stored.stop_reason,
            "problem": stored.problem,
        }
    context["kills"] = _consent.choices(stored) if stored and stored.assesses else []
    context["zones"] = hours.common_zones()
    context["slots"] = history.newest_rows(schedule.slots.all(), 20) if schedule else []
    return render(request, "schedules/edit.html", context, status=status)


def _save(form: ScheduleForm, destination: AddressForm, schedule: Schedule | None, by: str) -> Schedule:
    """Also stores a destination that was typed but not added yet. Raises BadInput."""
    values = form.values()
    if destination.is_bound:
        values["notify"].append(_destinations.add(destination, form.target, by))
    return services.save_schedule(values, by=by, instance=schedule)


def _add_destination(request: HttpRequest, form: ScheduleForm, destination: AddressForm) -> HttpResponse:
    """Answers with the section Notify alone, in which the new destination is selected."""
    if destination.is_valid():
        try:
            route = _destinations.add(destination, form.target, request.user.get_username())
        except BadInput as error:
            form.add_problems(error)
        else:
            data = request.POST.copy()
            data.appendlist("notify", str(route.pk))
            form, destination = ScheduleForm(data), AddressForm(prefix="new")
    return render(request, "schedules/_notify.html", {"form": form, "destination": destination})


@require_POST
def run_now(request: HttpRequest, pk: int) -> HttpResponse:
    schedule = get_object_or_404(Schedule, pk=pk)
    try:
        if question := risk.ask_to_confirm(request, services.find_risks(schedule), reverse("schedules:list")):
            return question
        started = services.run_now(schedule, request.user)
    except ApprovalNeeded as error:
        return redirect(error.approval)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect("schedules:list")
    return redirect(
        schedule.test_list if schedule.test_list and started.state != Assessment.State.ASKED else started
    )


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    schedule = get_object_or_404(Schedule, pk=pk)
    deletions.delete(request, schedule, lambda: services.delete_schedule(schedule))
    return redirect("schedules:list")
