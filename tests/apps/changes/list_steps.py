"""Steps that change, schedule and run the lists of tests. A list that has started is run to its end at once."""

import json

from hypothesis import strategies as st

from apps.assessments import services as assessments
from apps.assessments.models import Assessment
from apps.schedules import services as schedules
from apps.schedules.models import Slot
from tests.apps.changes.model import (
    NEEDS_APPROVAL,
    Experiment,
    ListSchedule,
    Model,
    Request,
    Service,
    describe_surroundings,
)
from tests.apps.changes.run_steps import RunSteps
from tests.apps.changes.steps import API, PAGE, USERS, step


def listed(model: Model) -> list[Experiment]:
    return [one for one in model.all(Experiment) if one.is_listed]


def removed(model: Model) -> list[Experiment]:
    return [one for one in model.all(Experiment) if not one.is_listed]


def with_tests(model: Model) -> list[Service]:
    return [service for service in model.all(Service) if model.list_of(service)]


class ListSteps(RunSteps):
    @step(user=USERS, experiment=listed, way=st.sampled_from([API, PAGE]))
    def remove_test(self, user: str, experiment: Experiment, way: str) -> None:
        browser, service = self.browsers[user], experiment.plan.target
        path = f"applications/{service.key}"
        if way == PAGE:
            answer = browser.press(browser.get(f"/{path}/"), f"Remove {experiment.name}")
        else:
            tests = json.loads(browser.call("GET", path).text)["tests"]
            keys = [test["id"] for test in tests if test["experiment"] == experiment.key]
            answer = browser.call("POST", f"{path}/tests/remove", {"tests": keys})
        assert answer.is_accepted, answer.complaint
        self.note_listing(user, experiment, service, is_listed=False)

    @step(user=USERS, experiment=removed)
    def add_test_again(self, user: str, experiment: Experiment) -> None:
        """The lists of all other services must refuse it, also that of a namesake."""
        own = experiment.plan.target
        for service in self.model.all(Service):
            body = {"experiments": [experiment.key]}
            answer = self.browsers[user].call("POST", f"applications/{service.key}/tests", body)
            assert answer.is_accepted == (service is own), answer.complaint
        self.note_listing(user, experiment, own, is_listed=True)

    @step(user=USERS, service=with_tests)
    def schedule_list(self, user: str, service: Service) -> None:
        body = {"application": self.model.spell(service), "cron": "30 * * * *", "catch_up": "newest"}
        answer = self.browsers[user].call("POST", "schedules", body)
        if self.model.schedule_of_list(service):
            assert answer.status == 400, "A list has got a second schedule."
        else:
            name = self.model.new_name("all")
            self.add(user, ListSchedule(name=name, service=service, responsible=user), answer)

    @step(user=USERS, service=with_tests)
    def press_run_all(self, user: str, service: Service) -> None:
        browser = self.browsers[user]
        answer = browser.press(browser.get(f"/applications/{service.key}/"), "Run all.*")
        if started := Assessment.objects.filter(state__in=Assessment.ACTIVE).first():
            self._run_list(started, user, service, None)
            self.note_change(user, "assessment")
        else:
            assert not self._runnable(service), browser.get(answer.location).complaint

    @step()
    def let_half_an_hour_pass(self) -> None:
        """The slot of a list waits for the queued runs, so those are performed."""
        super().let_half_an_hour_pass()
        now = self.clock.read()
        due = now.replace(minute=now.minute - 10)
        for schedule in self.model.all(ListSchedule) if due.minute == 30 else ():
            tests = self._runnable(schedule.service)
            is_frozen = any(self.model.is_frozen(one.plan, time) for one in tests for time in (due, now))
            if tests and schedule.enabled and not is_frozen:
                self._run_scheduled_list(schedule)
        is_active = Assessment.objects.filter(state__in=Assessment.ACTIVE).exists()
        assert not is_active, "A schedule has started its list out of turn."

    def _runnable(self, service: Service) -> list[Experiment]:
        return [one for one in self.model.list_of(service) if not one.is_broken]

    def _perform_queued_runs(self) -> None:
        for request in self.model.queued():
            self.perform_run(request, "")
        assessments.tick()

    def _run_scheduled_list(self, schedule: ListSchedule) -> None:
        own = Assessment.objects.filter(trigger=f"schedule {schedule.key}", state__in=Assessment.ACTIVE)
        if not own.exists():
            self._perform_queued_runs()
            schedules.tick()
        slot = Slot.objects.filter(schedule=schedule.key).order_by("fire_time").last()
        assert own.exists(), f"A schedule has not started its list: {slot and slot.reason}"
        self._run_list(own.get(), schedule.responsible, schedule.service, schedule)

    def _run_list(
        self, assessment: Assessment, user: str, service: Service, schedule: ListSchedule | None
    ) -> None:
        """`perform_run` checks which node each fault hits."""
        assert (assessment.target_id, assessment.by) == (service.key, user)
        approver = ""
        if service.environment == NEEDS_APPROVAL:
            approve = f"approvals/{assessment.approval_id}/approve"
            assert not self.browsers[user].call("POST", approve, {}).is_accepted, (
                "Its own user approved a list."
            )
            approver = next((other for other in self.model.users if other != user), "")
            path = approve if approver else f"assessments/{assessment.pk}/stop"
            answer = self.browsers[approver or user].call("POST", path, {})
            assert answer.is_accepted, answer.complaint
            if not approver:
                return
        self._perform_queued_runs()
        to_run = {experiment.key: experiment for experiment in self._runnable(service)}
        while run := assessments.current_run(assessment):
            experiment = to_run.pop(run.version.experiment_id, None)
            assert experiment, "A list has run something that is not on it."
            assert run.requested_by == user, "A test is requested in the name of the wrong user."
            plan, now = experiment.plan, self.clock.read()
            request = Request(experiment, plan, user, schedule, describe_surroundings(plan), now)
            request.run, request.approver = run.pk, approver
            self.model.requests.append(request)
            self._perform_queued_runs()
        assessment.refresh_from_db()
        assert not to_run, f"A list has left out a test. {assessment.reason}"
        assert assessment.state == Assessment.State.DONE, assessment.reason
