"""What the buttons on an application's page do."""

from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect
from django.views.decorators.http import require_http_methods, require_POST

from apps.accounts.visibility import all_that_is_seen
from apps.applications import lookup, views
from apps.applications.content import offer_value
from apps.applications.forms import SettingsForm
from apps.applications.placement import PlacementForm
from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import SETTINGS, ListedTest
from apps.assessments.models import Assessment
from apps.audit import versions
from apps.experiments import risk
from apps.targets.applications import objectives
from engine.assessment.cluster import planning as of_store
from engine.errors import BadInput, EngineError
from engine.experiment.objectives import write
from engine.formats.text import count


@require_POST
def propose(request: HttpRequest, pk: int) -> HttpResponse:
    """Proposes the application's tests again and returns its page, which asks for this when the map has changed."""
    error = ""
    try:
        running.propose(proposals.list_of(lookup.get_application(pk).entry), request.user)
    except EngineError as refusal:
        error = str(refusal)
    with all_that_is_seen():
        return views.render_tests(request, lookup.get_application(pk), is_planned=True, planning_error=error)


@require_POST
def choose_tests(request: HttpRequest, pk: int) -> HttpResponse:
    """Adds the selected tests, and declines the other proposals that the page has shown."""
    application = lookup.get_application(pk)
    test_list = proposals.list_of(application.entry)
    tests = {offer_value(test): test for test in ListedTest.objects.existing().filter(test_list=test_list)}
    selected = set() if "decline" in request.POST else set(request.POST.getlist("test"))
    added = editing.add(test_list, [test for value, test in tests.items() if value in selected], request.user)
    others = (tests[value] for value in set(request.POST.getlist("offered")) - selected if value in tests)
    editing.remove_tests(
        test_list, [test for test in others if test.state == test.State.PROPOSED], request.user
    )
    if changed := selected - tests.keys():
        messages.error(
            request, f"{count(len(changed), 'test')} changed in the meantime. Review the proposals."
        )
    if added:
        messages.success(request, f"{count(len(added), 'test')} added.")
    return redirect(application)


@require_POST
def remove_test(request: HttpRequest, pk: int, test: int) -> HttpResponse:
    row = get_object_or_404(ListedTest.objects.existing(), pk=test, test_list__entry=pk)
    editing.remove_tests(row.test_list, [row], request.user)
    messages.success(request, f"“{row.title}” taken off the list.")
    return redirect(row.test_list)


@require_POST
def run_tests(request: HttpRequest, pk: int) -> HttpResponse:
    """Runs the tests that the page has shown: all of its list, or one row."""
    application = lookup.get_application(pk)
    test_list = proposals.list_of(application.entry)
    chosen = [int(key) for key in request.POST.get("tests", "").split() if key.isdecimal() and len(key) < 19]
    try:
        risks = running.find_risks(ListedTest.objects.listed().filter(test_list=test_list, pk__in=chosen))
        if question := risk.ask_to_confirm(request, risks, application.get_absolute_url()):
            return question
        version = request.POST.get("version", "")
        assessment = running.start(test_list, by=request.user, chosen=chosen, version=version)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect(application)
    return redirect(assessment if assessment.state == Assessment.State.ASKED else application)


@require_POST
def save_placement(request: HttpRequest, pk: int) -> HttpResponse:
    """Saves the zones and hosts that the form on the application's map has posted."""
    application = lookup.get_application(pk)
    form = PlacementForm(application, request.POST)
    if (changed := form.save()) is None:
        with all_that_is_seen():
            return views.render_map(request, application, form, is_refused=True)
    messages.success(request, f"{count(changed, 'node')} changed.")
    return redirect("applications:map", pk)


@require_http_methods(["GET", "HEAD", "POST"])
def edit_settings(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    test_list = proposals.list_of(application.entry) if request.method == "POST" else application.test_list
    initial = {name: getattr(test_list.options, name) for name in SETTINGS}
    form = SettingsForm(
        request.POST if request.method == "POST" else None,
        initial=initial | write(application.entry.objectives) | {"name": application.entry.application_name},
        is_store=of_store.is_store(application.entry.to_engine()),
    )
    with all_that_is_seen():
        form.mention_stricter(application.entry.objectives, objectives.of_application(application.entry))
    status = 400 if form.is_bound else 200
    if form.is_valid():
        try:
            with versions.lock_unless_stale(test_list, versions.posted_version(request)):
                editing.save_name(test_list, form.cleaned_data["name"], request.user)
                editing.save_objectives(test_list, form.changed_objectives, request.user)
                editing.save_settings(test_list, form.options, request.user)
        except versions.Stale:
            status = 409
        except BadInput as error:
            for problem in error.problems:
                form.add_error(problem.where, problem.message)
        else:
            messages.success(request, "Settings saved.")
            return redirect(application)
    with all_that_is_seen():
        return views.render_tab(
            request, application, "settings", status=status, form=form, test_list=test_list
        )
