"""Saving an experiment as a test of an application, which its entry service stands for."""

from collections.abc import Callable

from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect
from django.urls import reverse
from django.views.decorators.http import require_POST

from apps.experiments import outgoing, risk
from apps.experiments.models import Experiment
from apps.rights import By
from apps.targets.models import Target
from engine.errors import EngineError

# The app that has the lists adds how an experiment is put on that of an entry service. It may raise Refused.
ADD_TO_LIST: list[Callable[[Target, Experiment, By], None]] = []


def asked_application(request: HttpRequest) -> Target | None:
    """Returns the application that the form or the query names. Raises Http404 or PermissionDenied."""
    key = request.POST.get("application") or request.GET.get("application", "")
    return get_object_or_404(Target, pk=key) if key.isdecimal() and len(key) < 19 else None


def is_scheduled(application: Target) -> bool:
    return bool(Target.objects.filter(pk=application.pk, test_list__schedule__isnull=False).exists())


def redirect_to_list(experiment: Experiment, application: Target) -> HttpResponse:
    """Redirects the POST that has saved an experiment to `add_to_list`."""
    query = {"application": application.pk}
    address = reverse("experiments:add_to_list", args=[experiment.pk], query=query)
    return redirect(address, preserve_request=True)


@require_POST
def add_to_list(request: HttpRequest, pk: int) -> HttpResponse:
    """Adds the experiment to the application's list, after a confirmation if its schedule would put data at risk."""
    experiment = get_object_or_404(Experiment.objects.select_related("target"), pk=pk)
    application, version = asked_application(request), experiment.current
    if application is None or version is None or experiment.archived:
        return redirect(experiment)
    page, has_schedule = reverse("applications:detail", args=[application.pk]), is_scheduled(application)
    try:
        if has_schedule:
            definition = outgoing.bind_services(version.to_engine(), version.experiment.target)
            if question := risk.confirm_experiment(request, definition, experiment.target, page, "Add"):
                return question
        for add in ADD_TO_LIST:
            add(application, experiment, request.user)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect(experiment)
    note = " The schedule will run it." if has_schedule else ""
    messages.success(request, f"“{experiment.name}” is on the list.{note}")
    return redirect(page)
