"""What must hold after every step. They read the tables, and load a list only when its marks should have changed."""

import re

from hypothesis.stateful import invariant

from apps.accounts import models as accounts
from apps.assessments.lists import states
from apps.audit.models import Entry
from apps.experiments.models import ExperimentVersion
from apps.journeys import models as journeys
from apps.journeys.services import documents
from apps.notifications.models import Route
from apps.runs.models import Run
from apps.schedules import models as schedules
from apps.status import models as status
from apps.targets.models import Environment, Node, Target
from tests.apps.changes.browser import words_of
from tests.apps.changes.model import (
    ADMINISTRATOR,
    COMMENT,
    MAX_DOWN,
    Destination,
    Experiment,
    Journey,
    ListSchedule,
    Schedule,
    Service,
    StatusPage,
    Team,
    Thing,
)
from tests.apps.changes.steps import Steps


class Checks(Steps):
    marked: tuple[Thing, ...] = ()  # what was broken when the lists were last loaded
    last_entry = 0

    @invariant()
    def check_services(self) -> None:
        services: list[Service] = self.model.all(Service)
        rails = dict(Environment.objects.filter(name__in=MAX_DOWN).values_list("name", "max_down"))
        assert rails == MAX_DOWN, "The guard rail of an environment has changed."
        rows = Target.objects.values_list("pk", "name", "environment__name", "description", "connection")
        assert {key: (*values, connection.get("user", "")) for key, *values, connection in rows} == {
            one.key: (one.name, one.environment, one.description, one.login) for one in services
        }, "A service is not as it was saved."
        assert set(Node.objects.values_list("target", "name", "address")) == {
            (service.key, node.name, node.address) for service in services for node in service.nodes
        }

    @invariant()
    def check_experiments(self) -> None:
        versions = ExperimentVersion.objects.filter(experiment__archived=False).order_by("number")
        texts = dict(versions.values_list("experiment", "text"))
        assert texts.keys() == {experiment.key for experiment in self.model.all(Experiment)}
        for experiment in self.model.all(Experiment):
            text = re.sub(r"""['"]?deleted:(\w+)['"]?""", r"\1", texts[experiment.key])
            assert "abort_when" in text, "An experiment has lost its abort condition."
            assert COMMENT in text, "An experiment has lost its comment."
            assert text == experiment.plan.to_yaml(experiment.name), "The YAML has other names or values."

    @invariant()
    def check_schedules(self) -> None:
        of_experiments = schedules.Schedule.objects.filter(test_list=None)
        rows = of_experiments.values_list("pk", "experiment", "cron", "enabled", "created_by")
        assert set(rows) == {
            (one.key, one.experiment.key, f"{one.minute} * * * *", one.enabled, one.responsible)
            for one in self.model.all(Schedule)
        }, "A schedule has other values, or another responsible user."

    @invariant()
    def check_schedules_of_lists(self) -> None:
        of_lists = schedules.Schedule.objects.exclude(test_list=None)
        assert set(of_lists.values_list("pk", "test_list__entry", "enabled", "created_by")) == {
            (one.key, one.service.key, one.enabled, one.responsible) for one in self.model.all(ListSchedule)
        }, "The schedule of a list has other values, or another responsible user."

    @invariant()
    def check_lists(self) -> None:
        lists = states.states_by_application(service.key for service in self.model.all(Service))
        found = {(key, each.test.experiment_id): each.state for key, own in lists.items() for each in own}
        listed = {(one.plan.target.key, one.key): one for one in self.model.all(Experiment) if one.is_listed}
        assert found.keys() == listed.keys(), "A list does not hold what the users put there."
        for place, experiment in listed.items():
            if experiment.passed_as is None:
                assert found[place] == states.NEVER_RUN, f"{experiment} has the result of another test."
            elif experiment.passed_as != self.model.describe_test(experiment.plan):
                assert found[place] == states.OUTDATED, f"The pass of {experiment} has outlived a change."
            elif not experiment.is_broken:
                assert found[place] == states.PASSED, f"{experiment} has lost its pass."

    @invariant()
    def check_runs(self) -> None:
        texts = dict(Run.objects.values_list("pk", "version__text"))
        requests = [request for request in self.model.requests if request.run]
        assert texts.keys() == {request.run for request in requests}, "A run has appeared or vanished."
        for request in requests:
            assert request.ran_as in ("", texts[request.run]), "A finished run has changed."

    @invariant()
    def check_other_things(self) -> None:
        rows = list(journeys.Journey.objects.order_by("pk"))
        for journey, document in zip(self.model.all(Journey), documents(rows), strict=True):
            assert document["name"] == journey.name
            assert journey.is_broken or document["steps"][1]["service"] == journey.called.name
        for kind, stored in (
            (Destination, Route.objects.values_list("name", "targets")),
            (StatusPage, status.StatusPage.objects.values_list("title", "targets")),
        ):
            things = self.model.all(kind)
            assert dict(stored) == {
                one.name: one.service.key if one.service.exists else None for one in things
            }
        assert list(accounts.Team.objects.values_list("name", flat=True)) == [
            team.name for team in self.model.all(Team)
        ]

    @invariant()
    def check_audit_log(self) -> None:
        if not self.to_be_logged:
            return
        rows = list(Entry.objects.filter(pk__gt=self.last_entry).values_list("pk", "by", "kind"))
        logged = {(by, "service" if kind == "node" else kind) for _, by, kind in rows}
        assert logged >= set(self.to_be_logged), "The audit log lacks a change."
        self.last_entry, self.to_be_logged = max(rows)[0], []

    @invariant()
    def check_marks(self) -> None:
        broken, browser = tuple(self.model.broken()), self.browsers[ADMINISTRATOR]
        changed = [thing for thing in self.model.all() if (thing in broken) != (thing in self.marked)]
        self.marked = broken
        lists = {Experiment: "/experiments/", Schedule: "/schedules/"}
        for thing in changed:
            page = browser.get(lists.get(type(thing)) or f"/services/{thing.target.key}/")
            address = (
                f"/experiments/{thing.key}/"
                if isinstance(thing, Experiment)
                else thing.page.format(thing.key)
            )
            rows = [row for row in page.tree.css("tr, li") if row.css(f"a[href='{address}']")]
            is_marked = any("Invalid" in words_of(row) for row in rows)
            assert is_marked == thing.is_broken, f"The list has the wrong mark for a {thing.kind}."
        if any(thing.is_broken for thing in changed):
            assert "invalid" in browser.get("/").words_in().lower(), "The Overview shows nothing as invalid."
