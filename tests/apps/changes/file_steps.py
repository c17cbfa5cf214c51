"""Steps that export an application and apply its file."""

import json
from dataclasses import replace
from typing import Any

from django.apps import apps

from apps.experiments import models as experiments
from apps.schedules import models as schedules
from apps.targets.models import Target
from engine.formats import document
from tests.apps.changes.browser import Page
from tests.apps.changes.model import NEEDS_APPROVAL, Experiment, Model, Node, Service
from tests.apps.changes.steps import USERS, Steps, step

APPS = ("assessments", "audit", "experiments", "journeys", "schedules", "targets")


def read_tables() -> dict[str, list[Any]]:
    models = [
        model for app in APPS for model in apps.get_app_config(app).get_models(include_auto_created=True)
    ]
    return {model.__name__: list(model._base_manager.order_by("pk").values_list()) for model in models}


def exported_tests(model: Model, service: Service) -> list[Experiment]:
    """A file leaves out the tests that name another application."""
    return [one for one in model.list_of(service) if one.plan.named == [service]]


def exportable(model: Model) -> list[Service]:
    return [one for one in model.all(Service) if not any(test.is_broken for test in model.list_of(one))]


def only_in_staging(model: Model) -> list[Service]:
    """Returns the services whose name, and whose tests' names, production can take."""
    taken = {
        one.name for one in model.things if isinstance(one, Experiment) and one.environment == NEEDS_APPROVAL
    }
    return [
        service
        for service in exportable(model)
        if not model.has_clash(replace(service, environment=NEEDS_APPROVAL))
        and taken.isdisjoint(test.name for test in exported_tests(model, service))
    ]


def _variables_of(service: Service) -> dict[str, str]:
    values = {}
    for number, node in enumerate(service.nodes, 1):
        prefix = f"{service.name.upper()}_{number}"
        values[f"{prefix}_ADDRESS"] = node.address
        values[f"{prefix}_DRIVER"] = json.dumps({"memory": {"cluster": node.address[-5:]}})
    return values


def _without_environment(text: str) -> dict[str, Any]:
    data, _ = document.load(text)
    return {key: value for key, value in data.items() if key not in ("environment", "variables")}


class FileSteps(Steps):
    @step(user=USERS, service=exportable)
    def apply_own_export(self, user: str, service: Service) -> None:
        self._apply_without_change(user, self._export(user, service), service, status=200)

    @step(user=USERS, service=only_in_staging)
    def apply_to_production(self, user: str, service: Service) -> None:
        """Applies the file with an error in its last part, then as it is, and then again."""
        nodes = tuple(Node(node.name, self.model.addresses.pop()) for node in service.nodes)
        copy = replace(service, environment=NEEDS_APPROVAL, nodes=nodes, saved_by=[])
        text = self._export(user, service)
        wrong = text.partition("\nschedule:")[0] + "\nschedule: {cron: 61 * * * *}\n"
        self._apply_without_change(user, wrong, copy, status=400)
        answer = self._apply(user, text, copy)
        assert answer.is_accepted, answer.complaint
        self._apply_without_change(user, text, copy, status=200)
        copy.key = Target.objects.get(name=copy.name, environment__name=copy.environment).pk
        is_same = _without_environment(self._export(user, copy)) == _without_environment(text)
        assert is_same, "Production has other tests than staging."
        self.note_new(user, copy)
        for test in exported_tests(self.model, service):
            self._note_applied_test(user, test, copy)
        if schedule := self.model.schedule_of_list(service):
            key = schedules.Schedule.objects.get(test_list__entry=copy.key).pk
            self.note_new(user, replace(schedule, key=key, service=copy, responsible=user, saved_by=[]))

    def _note_applied_test(self, user: str, test: Experiment, service: Service) -> None:
        """Also saves it with its comment, which the file of an application does not have."""
        node = next(node for node in service.nodes if node.name == test.plan.node.name)
        plan = replace(test.plan, target=service, node=node)
        key = experiments.Experiment.objects.get(target=service.key, name=test.name).pk
        answer = self.browsers[user].call("PUT", f"experiments/{key}", plan.to_yaml(test.name))
        assert answer.is_accepted, answer.complaint
        self.note_new(user, Experiment(name=test.name, key=key, plan=plan))

    def _export(self, user: str, service: Service) -> str:
        answer = self.browsers[user].call(
            "GET", f"applications/export?application={service.environment}/{service.name}"
        )
        assert answer.is_accepted, answer.complaint
        return str(json.loads(answer.text)["yaml"])

    def _apply(self, user: str, text: str, service: Service) -> Page:
        body = {"yaml": text, "environment": service.environment, "variables": _variables_of(service)}
        return self.browsers[user].call("POST", "applications/apply", body | {"allow_unreachable": True})

    def _apply_without_change(self, user: str, text: str, service: Service, status: int) -> None:
        before = read_tables()
        answer = self._apply(user, text, service)
        assert answer.status == status, answer.complaint
        changed = [name for name, rows in read_tables().items() if rows != before[name]]
        # The first call for an application stores its empty list.
        assert changed in ([], ["ListOfTests"] * (not self.model.list_of(service) and status == 200)), (
            answer.text
        )
