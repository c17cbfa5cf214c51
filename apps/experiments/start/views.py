"""The page, and the parts of it that follow each choice."""

from collections.abc import Iterable
from urllib.parse import urlencode

from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.urls import reverse
from django.views.decorators.http import require_http_methods, require_POST

from apps.experiments import as_tests, outgoing, risk, services
from apps.experiments.failover_waits import without_waits
from apps.experiments.models import Experiment
from apps.experiments.start import groups, sentences, users
from apps.experiments.start.actions import ACTIONS, DATA, FAILOVER, KILL, LOSE, POWER, Action
from apps.experiments.start.application import Application
from apps.experiments.start.failover import FailoverRecipe
from apps.experiments.start.form import DEFAULTS, StartForm, can_fail_over, workloads
from apps.experiments.start.loss import LossRecipe
from apps.experiments.start.recipe import AFTER_ROLLBACK, Recipe
from apps.experiments.views import open_editor
from apps.rights import By
from apps.targets import backends, calls
from apps.targets.models import Target
from apps.targets.services import cache_lookups
from engine.errors import BadInput, EngineError, Refused
from engine.experiment import Experiment as Definition
from engine.experiment import preflight
from engine.formats.json_object import Json
from engine.formats.text import limit
from engine.target import WORKER

IN_ADDRESS = (
    "action",
    "target",
    "nodes",
    "place",
    "workload",
    "fault",
    "allowed",
    "labels",
    *DEFAULTS,
)  # a path or a command may be secret
OVERHEAD = 5.0  # seconds that a run takes to begin and to be analyzed
MOVES = 6.0  # seconds that a node takes to move to a copy of its data, and back


class _NeedsJourney(Refused):
    """Only the effect of a journey shows what a worker does with its jobs."""


@require_http_methods(["GET", "HEAD", "POST"])
@cache_lookups()
def page(request: HttpRequest) -> HttpResponse:
    """Shows *Add test*, or saves or starts the test. A GET sends nothing to any service.

    The page asks for its summary once it is shown.
    """
    given = request.POST.dict() or request.GET.dict() | {"command": ""}  # no link may propose a command
    form = StartForm(given, look=request.method == "POST", entry=as_tests.asked_application(request))
    if request.method != "POST":
        return render(request, "experiments/start/page.html", _context(form))
    recipe = _recipe_from_form(form)
    if "editor" in request.POST and not recipe:
        chosen = {"target": form.service, "application": form.entry}
        return redirect(reverse("experiments:add", query={key: row.pk for key, row in chosen.items() if row}))
    try:
        if recipe:
            return _submit(request, form, recipe)
        problem = _summary_context(form, request.user)
    except EngineError as error:
        problem = _refusal_context(form, error)
    return render(request, "experiments/start/page.html", _context(form) | problem, status=400)


@require_POST
@cache_lookups()
def summary(request: HttpRequest) -> HttpResponse:
    form = StartForm(request.POST.dict(), look=True, entry=as_tests.asked_application(request))
    return render(
        request, "experiments/start/choices.html", _context(form) | _summary_context(form, request.user)
    )


def _recipe_from_form(form: StartForm) -> Recipe | None:
    special: dict[Action, type[Recipe]] = {FAILOVER: FailoverRecipe, LOSE: LossRecipe}
    return special.get(form.action, Recipe).from_form(form)


def _submit(request: HttpRequest, form: StartForm, recipe: Recipe) -> HttpResponse:
    """Opens the experiment in the editor, or saves it and then lists, schedules or starts it."""
    document = recipe.document(recipe.values["path"] or recipe.values["found"])
    if "editor" in request.POST:
        named = document | {
            "name": services.free_name(document["name"], recipe.service),
            "target": recipe.service.label,
        }
        return open_editor(request, Definition.from_dict(named).to_document())
    definition = _check_startable(recipe, document, request.user)
    if "save" in request.POST:
        experiment = _find_or_save_experiment(definition, recipe.service, request.user, form.list_entry)
        return (
            as_tests.redirect_to_list(experiment, form.list_entry)
            if form.list_entry
            else redirect(experiment)
        )
    verb = "Schedule" if "schedule" in request.POST else "Start"
    if question := risk.confirm_experiment(request, definition, recipe.service, _page_url(form), verb):
        return question
    experiment = _find_or_save_experiment(definition, recipe.service, request.user, form.list_entry)
    if "schedule" in request.POST:
        return redirect(reverse("schedules:add", query={"experiment": experiment.pk}))
    return redirect("runs:start", experiment.pk, preserve_request=True)


def _find_or_save_experiment(
    definition: Definition, service: Target, by: By, application: Target | None
) -> Experiment:
    """Returns the experiment that the same choices made earlier, so that runs can be compared, or saves one."""
    document = definition.to_document()
    namesakes: Iterable[Experiment] = Experiment.objects.filter(
        target=service, archived=False, name__startswith=definition.name
    )
    for earlier in namesakes:
        same = {**document, "name": earlier.name}
        if earlier.current and earlier.current.document == same:
            return earlier
        if earlier.current and without_waits(earlier.current.document) == without_waits(same):
            return services.save_experiment(same, by=by, instance=earlier)
    named = {**document, "name": services.free_name(definition.name, service)}
    return services.save_experiment(
        named, by=by, application=application, environment=service.environment.name
    )


def _check_startable(recipe: Recipe, document: Json, by: By) -> Definition:
    """Returns the checked experiment. Raises the EngineError with which its run would refuse to start."""
    service = recipe.service
    if recipe.action == DATA and not (recipe.has_workload or recipe.producers):
        raise _NeedsJourney(
            f"Can't check the data of {service.name}: no journey checks the results of its jobs.",
            "Add a journey with a data check.",
        )
    if recipe.has_workload and service.connection.get("port_only"):
        raise Refused(f"Can't write to {service.name} without a login.", "Add one to the service.")
    target = calls.watchable_service(service)
    if recipe.action != LOSE and (target.nodes or not service.nodes.all()):
        ((fault, parameters),) = recipe.fault().items()
        near = [calls.watchable_service(row) for row in recipe.application.callers(service)]
        near += [recipe.called.to_engine()] if recipe.called else []
        if obstacle := preflight.find(fault, parameters, target, near):
            raise Refused(obstacle.message, obstacle.remedy, fix=obstacle.fix)
    return outgoing.bind_services(
        *services.check(document, by=by, environment=recipe.service.environment.name)
    )


def _summary_context(form: StartForm, by: By) -> dict[str, object]:
    if (recipe := _recipe_from_form(form)) is None:
        invalid = [field for field in form if field.errors] if form.service and form.action.allowed else []
        return {"checked": True, "errors": [f"{field.label}: {field.errors[0]}" for field in invalid]}
    try:
        definition = _check_startable(recipe, recipe.document(recipe.values["path"]), by)
        found = users.find_user_requests(
            form.application, recipe.service, recipe.called, recipe.values["path"]
        )
    except EngineError as error:
        return _refusal_context(form, error)
    takes = definition.baseline + recipe.duration + definition.recovery.stable + OVERHEAD
    takes += MOVES * len(recipe.service.nodes.all()) if recipe.action.disk_fault else 0
    return {
        "checked": True,
        "recipe": recipe,
        "sentences": list(sentences.describe_recipe(recipe)),
        "data": sentences.describe_data_risk(recipe),
        "warning": sentences.limit_warning(recipe, form.why_outage_lasts),
        "risks": risk.risks(definition, recipe.service),
        "users": found,
        "kills_leader": recipe.action == KILL
        and form.data["nodes"] == "leader"
        and can_fail_over(recipe.service),
        "backends": backends.lines([recipe.service.name], recipe.service.environment.name),
        "notes": services.plan_notes(definition, recipe.service),
        "takes": limit(round(takes), "duration"),
    }


def _refusal_context(form: StartForm, error: EngineError) -> dict[str, object]:
    """Returns the context that shows the first problem, with its remedy as a command or a button."""
    keys = {name: key for key, name in form.application.names.items()}
    fix, button = error.fix, None
    if fix and fix.kind == "calls":
        chosen = {"action": form.action.key, "target": f"{keys[fix.service]}-{keys[fix.to]}"}
        button = "Select these calls", _page_url_with(form, chosen)
    elif form.service and isinstance(error, _NeedsJourney):
        button = "Add journey", _new_journey_url(form.application, form.service)
    elif form.service and not form.action.disk_fault and not (fix and fix.command):
        button = f"Edit {form.service.name}", reverse("targets:edit", args=[form.service.pk])
    message = error.problems[0].message if isinstance(error, BadInput) else str(error)
    return {"checked": True, "refusal": message, "fix": fix, "button": button}


def _new_journey_url(application: Application, service: Target) -> str:
    front = application.front(service) if service.kind == WORKER else application.entry(service)
    return reverse("journeys:add", query={"service": front.pk} if front else None)


def _page_url(form: StartForm) -> str:
    chosen = {
        name: form.data[name]
        for name in IN_ADDRESS
        if form.data.get(name) not in (None, "", form.defaults.get(name))
        and (name != "allowed" or form.is_impact_chosen)
    }
    return _page_url_with(form, chosen)


def _page_url_with(form: StartForm, chosen: dict[str, str]) -> str:
    application = {"application": str(form.entry.pk)} if form.entry else {}
    return f"{reverse('experiments:start')}?{urlencode(application | chosen)}"


def _context(form: StartForm) -> dict[str, object]:
    application = form.application
    rows, service = application.services.values(), form.service
    lacks_journey = service and service.kind == WORKER and not application.producers(service)
    if service and form.action == POWER and service.kind != WORKER and not workloads(service):
        lacks_journey = not application.has_data_check(application.entry(service))
    return {
        "form": form,
        "actions": ACTIONS.values(),
        "groups": groups.build_groups(form),
        "has_target": any(map(form.accepts, rows)),
        "entry": form.service and application.entry(form.service),
        "new_journey": _new_journey_url(application, service) if service and lacks_journey else "",
        "after_rollback": limit(AFTER_ROLLBACK, "duration"),
        "address": _page_url(form),
    }
