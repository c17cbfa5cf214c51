"""Steps that ask for runs, approve and perform them, and that stand in their way: freezes, deactivations and time."""

from concurrent.futures import Future, ThreadPoolExecutor
from datetime import datetime, timedelta
from typing import Any
from unittest.mock import patch

from django.contrib.auth.models import User
from django.db import connection
from hypothesis import strategies as st

from apps.runs import services as runs
from apps.runs.models import Approval, Run
from apps.runs.workers.recorder import Recorder
from apps.schedules import services as schedules
from engine.errors import Refused
from engine.judge.result import Result
from engine.records.verdict import Verdict
from tests.apps.changes.browser import Page
from tests.apps.changes.model import (
    ADMINISTRATOR,
    MAX_DOWN,
    NEEDS_APPROVAL,
    Experiment,
    ListSchedule,
    Model,
    Plan,
    Request,
    Schedule,
    describe_surroundings,
)
from tests.apps.changes.steps import OLD_TAB, TABS, USERS, Steps, step

HALF_HOUR = timedelta(minutes=30)


def finished(model: Model) -> list[Request]:
    return [request for request in model.requests if request.ran_as and request.experiment.exists]


def _call_at_once(_: ThreadPoolExecutor, function: Any, *arguments: Any) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_result(function(*arguments))
    return future


class RunSteps(Steps):
    @step(user=USERS, experiment=lambda model: model.all(Experiment), way=TABS)
    def press_run(self, user: str, experiment: Experiment, way: str) -> None:
        tab = self.open_tab(user, experiment, f"/experiments/{experiment.key}/", way)
        if tab.plan and tab.page.find_control("Run"):
            self._follow_start(
                user, experiment, tab.plan, self.browsers[user].press(tab.page, "Run").location
            )

    @step(user=USERS, request=finished)
    def press_run_again(self, user: str, request: Request) -> None:
        report = self.open_tab(user, request.experiment, f"/runs/{request.run}/report/", OLD_TAB).page
        location = self.browsers[user].press(report, "Run again").location
        self._follow_start(user, request.experiment, request.plan, location)

    def _follow_start(self, user: str, experiment: Experiment, shown: Plan, location: str) -> None:
        if not location.startswith("/runs/"):
            assert shown != experiment.plan or shown.is_broken, "A sound experiment does not start."
            return
        assert shown == experiment.plan, "A button has started something other than what its page shows."
        assert not shown.is_broken, "An invalid experiment was started."
        key = int(location.split("/")[-2])
        keys = {"approval": key} if "approvals" in location else {"run": key}
        self._note_request(user, experiment, None, **keys)

    def _note_request(
        self, user: str, experiment: Experiment, schedule: Schedule | None, **keys: Any
    ) -> None:
        if keys.get("approval") in [request.approval for request in self.model.requests if request.approval]:
            return  # it was asked for already
        row = (
            Run.objects.get(pk=keys["run"]) if keys.get("run") else Approval.objects.get(pk=keys["approval"])
        )
        assert row.requested_by == user, "A run is requested in the name of the wrong user."
        plan = experiment.plan
        request = Request(
            experiment, plan, user, schedule, describe_surroundings(plan), self.clock.read(), **keys
        )
        assert bool(request.approval) == (plan.target.environment == NEEDS_APPROVAL)
        self.model.requests.append(request)
        self.note_change(user, "run" if request.run else "approval")

    @step(user=USERS, request=Model.waiting)
    def approve(self, user: str, request: Request) -> None:
        """Sends what the page's button sends, also for a user who is not shown that button."""
        answer = self.browsers[user].call("POST", f"approvals/{request.approval}/approve", {})
        request.approver, now = user, self.clock.read()
        reasons = list(self.model.reasons_against(request, now))
        if answer.is_accepted:
            assert not reasons, f"A run was approved although {reasons[0]}."
            assert request.plan == request.experiment.plan, "An approval has started other faults."
            request.run, request.at = Approval.objects.get(pk=request.approval).run_id, now
            self.note_change(user, "approval")
        else:
            has_expired = now - request.at > timedelta(hours=4)
            assert reasons or has_expired or not self.model.is_as_requested(request), answer.complaint

    @step(request=Model.queued, meanwhile=st.sampled_from(["", "freeze", "deactivation"]))
    def perform_run(self, request: Request, meanwhile: str) -> None:
        """A function stands in for the engine. `meanwhile` happens in the baseline."""
        injected = []

        def perform(experiment: Any, target: Any, *, permit_start: Any = lambda: None, **_: Any) -> Result:
            if meanwhile == "freeze":
                self.add_freeze(ADMINISTRATOR, "", 0)
            elif meanwhile and request.user != ADMINISTRATOR and request.user in self.model.users:
                self.deactivate(request.user)
            try:
                with patch.object(ThreadPoolExecutor, "submit", _call_at_once):
                    permit_start()
            except Refused as error:
                return Result(Verdict.UNKNOWN, str(error), "failed")
            injected.append((experiment.to_dict()["faults"][0]["pause"]["nodes"], target))
            return Result(Verdict.HELD, "Passed", "finished")

        # Other threads and connections would not see the open transaction.
        without_thread = patch.multiple(Recorder, __enter__=lambda it: it, __exit__=lambda *_: None)
        with without_thread, patch.object(connection, "close"):
            runs.execute(request.run, perform)
        run, plan = Run.objects.select_related("version").get(pk=request.run), request.plan
        assert run.state == "done", f"The run is still {run.state}."
        assert "internal error" not in run.headline, run.headline
        reasons = list(self.model.reasons_against(request, self.clock.read()))
        request.ran_as = run.version.text
        if not injected:
            assert reasons or not self.model.is_as_requested(request), f"For no reason: {run.headline}"
            return
        assert not reasons, f"A fault was injected although {reasons[0]}."
        (name,), target = injected[0]
        hit = [node.address for node in target.nodes if node.name == name]
        assert hit == [plan.node.address], "A fault has hit another node than the one in the request."
        request.experiment.passed_as = self.model.describe_test(plan)

    @step(user=USERS, environment=st.sampled_from(["", *MAX_DOWN]), starts_in=st.sampled_from([0, 25]))
    def add_freeze(self, user: str, environment: str, starts_in: int) -> None:
        start = (self.clock.read() + timedelta(minutes=starts_in)).replace(second=0, microsecond=0)
        end = start + timedelta(minutes=45)
        answer = self.browsers[user].press(
            self._freeze_page(user), "Add", self._type_freeze(start, end) | {"environment": environment}
        )
        assert answer.is_accepted, answer.complaint
        self.model.freezes.append((environment, start, end))
        self.note_change(user, "freeze period")

    @step(user=USERS)
    def add_freeze_that_ends_too_soon(self, user: str) -> None:
        browser, now = self.browsers[user], self.clock.read()
        typed = self._type_freeze(now, now - HALF_HOUR)
        answer = browser.press(self._freeze_page(user), "Add", typed)
        shown = browser.get(answer.location) if answer.location else answer
        assert {name: shown.value_of(name) for name in typed} == typed, (
            "A form with an error has lost its input."
        )

    def _freeze_page(self, user: str) -> Page:
        return self.open_tab(user, None, "/schedules/", OLD_TAB).page

    def _type_freeze(self, start: datetime, end: datetime) -> dict[str, str]:
        times = {"starts_at": f"{start:%Y-%m-%dT%H:%M}", "ends_at": f"{end:%Y-%m-%dT%H:%M}"}
        return {"name": self.model.new_name("release"), "timezone": "UTC", **times}

    @step(user=lambda model: [user for user in model.users if user != ADMINISTRATOR])
    def deactivate(self, user: str) -> None:
        browser, label = self.browsers[ADMINISTRATOR], f"Deactivate {user}"
        people = self.open_tab(ADMINISTRATOR, None, "/people/", OLD_TAB).page
        question = browser.press(people, label)
        assert User.objects.get(username=user).is_active, "A user was deactivated without a question."
        for schedule in self.model.all(Schedule):
            if schedule.responsible == user and schedule.enabled:
                assert schedule.experiment.name in question.words_in(), "The question leaves out a schedule."
                schedule.enabled = False
        for of_list in self.model.all(ListSchedule):
            of_list.enabled &= of_list.responsible != user
        assert browser.press(question, label).is_accepted
        self.model.users.remove(user)
        for request in self.model.queued():
            if (run := Run.objects.get(pk=request.run)).done:
                assert request.user == user
                request.ran_as = run.version.text
        self.note_change(ADMINISTRATOR, "user")

    @step()
    def let_half_an_hour_pass(self) -> None:
        """The scheduler finds each slot ten minutes late, as after a restart."""
        self.clock.time += HALF_HOUR
        now = self.clock.read()
        due = now.replace(minute=now.minute - 10, second=0, microsecond=0)
        slots = {slot.schedule_id: slot for slot in schedules.tick()}
        idle = []
        for schedule in self.model.all(Schedule):
            slot, plan = slots.get(schedule.key), schedule.experiment.plan
            is_frozen = self.model.is_frozen(plan, now) or self.model.is_frozen(plan, due)
            is_due = schedule.enabled and schedule.minute == due.minute and not schedule.is_broken
            if slot and (slot.run_id or slot.approval_id):
                assert is_due, "A schedule has started a run out of turn."
                assert not is_frozen, "A schedule has started a run in a freeze period."
                keys = {"run": slot.run_id, "approval": slot.approval_id}
                self._note_request(schedule.responsible, schedule.experiment, schedule, **keys)
            elif is_due and not is_frozen:
                idle.append((plan, slot))
        busy = [service for request in self.model.queued() for service in request.plan.faulted]
        for plan, slot in idle:
            assert {*plan.faulted} & {*busy}, f"A schedule has started nothing: {slot and slot.reason}"
