"""Three users change a dashboard in random order, through its pages and its API, from new tabs and from old ones.

Nothing may be lost, broken in silence, or injected without permission. Each sequence begins with the same small
dashboard, and is rolled back. `__main__.py` runs the long form.
"""

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from copy import deepcopy
from datetime import datetime

import pytest
from django.core.cache import cache
from django.db import transaction
from hypothesis import HealthCheck, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from apps.audit.models import Entry
from apps.targets.models import Environment
from engine.drivers import REGISTRY as DRIVERS
from tests.apps.changes.browser import Browser
from tests.apps.changes.checks import Checks
from tests.apps.changes.file_steps import FileSteps
from tests.apps.changes.list_steps import ListSteps
from tests.apps.changes.model import (
    ADMINISTRATOR,
    MAX_DOWN,
    NEEDS_APPROVAL,
    OWNERS,
    Experiment,
    Model,
    Plan,
    Service,
    Team,
)
from tests.apps.changes.other_steps import OtherSteps
from tests.apps.changes.service_steps import ServiceSteps
from tests.apps.changes.steps import API, PAGE, Clock
from tests.support.rows import factories

SEQUENCES = int(os.environ.get("SEQUENCES", "20"))
SEED = int(os.environ.get("SEED", "1"))
STEPS = int(os.environ.get("STEPS", "6"))


class Changes(ServiceSteps, ListSteps, FileSteps, OtherSteps, Checks):
    """All steps and all checks."""


class Sequence(Changes):
    """Goes on from a copy of `start`, in a transaction of its own."""

    def __init__(self, start: Changes) -> None:
        super().__init__(*deepcopy((start.model, start.tabs)), start.browsers, start.clock)
        self.changes, self.last_entry, self.began_at = start.changes, start.last_entry, start.clock.time
        self.cleanup = ExitStack()
        self.cleanup.enter_context(transaction.atomic())

    def teardown(self) -> None:
        with self.cleanup:
            transaction.set_rollback(True)
        self.clock.time = self.began_at
        cache.clear()
        for browser in self.browsers.values():
            browser.forget_messages()


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """Replaces what `timezone.now` reads, since the defaults of fields refer to that function itself."""
    clock = Clock()

    class Times(type):
        def __instancecheck__(cls, value: object) -> bool:
            return isinstance(value, datetime)

        def now(cls, tz: object) -> datetime:
            return clock.read()

    monkeypatch.setattr("django.utils.timezone.datetime", Times("datetime", (), {}))
    return clock


@pytest.fixture(autouse=True)
def _try_only_new_sequences(monkeypatch: pytest.MonkeyPatch) -> None:
    """Hypothesis would spend most sequences on repeating steps of earlier ones, and has no setting against that."""
    runner = "hypothesis.internal.conjecture.engine.ConjectureRunner"
    monkeypatch.setattr(f"{runner}.generate_mutations_from", lambda *_: None)


@pytest.fixture
def addresses() -> Iterator[list[str]]:
    """Ports that this test holds, and that refuse connections."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(13 + 3 * STEPS)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        yield [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]


@pytest.fixture
def empty(db: None, clock: Clock, addresses: list[str], monkeypatch: pytest.MonkeyPatch) -> Changes:
    """A dashboard with only its users and environments."""
    monkeypatch.setattr("apps.assessments._watching.watch_calls", lambda target: None)  # it starts a process
    monkeypatch.setattr(DRIVERS.get("memory"), "chosen", True)  # so that the form of a service offers it
    monkeypatch.setattr("django.test.client.store_rendered_templates", lambda *_, **__: None)  # it is slow
    monkeypatch.setattr("celery.Celery.send_task", lambda *_, **__: None)  # there is no broker
    for name, share in MAX_DOWN.items():
        confirmation = "approval" if name == NEEDS_APPROVAL else ""
        Environment.objects.create(name=name, max_down=share, confirmation=confirmation)
    users = [factories.user(ADMINISTRATOR, "administrator"), *map(factories.user, OWNERS)]
    return Changes(Model(addresses), {}, {user.username: Browser(user) for user in users}, clock)


@pytest.fixture
def start(empty: Changes) -> Changes:
    """A dashboard with one of everything, a finished run, a queued one, a request for approval, and open tabs."""
    steps, model = empty, empty.model
    for name in ("web", "cache", "basic", "shop"):
        steps.add_service(ADMINISTRATOR, name, NEEDS_APPROVAL if name == "shop" else "staging")
    web, cache, basic, shop = model.all(Service)
    steps.add_experiment("olga", Plan(web, web.nodes[0], basic, cache), reuses_name=False)
    steps.add_experiment("paul", Plan(shop, shop.nodes[0]), reuses_name=False)
    for user, experiment in zip(OWNERS, model.all(Experiment), strict=True):
        steps.add_schedule(user, experiment, 30)
    steps.add_journey("olga", (web, basic))
    steps.add_destination(ADMINISTRATOR, basic)
    steps.add_status_page("olga", basic)
    steps.add_team()
    steps.press_run("olga", model.all(Experiment)[0], "a new tab")
    steps.perform_run(model.queued()[0], "")
    steps.let_half_an_hour_pass()
    steps.schedule_list("paul", web)
    open_tabs(steps)
    steps.last_entry = Entry.objects.latest("pk").pk
    return steps


def open_tabs(steps: Changes) -> None:
    model = steps.model
    for user in model.users:
        for thing in model.all():
            if user == ADMINISTRATOR or not isinstance(thing, Team):
                steps.open_tab(user, thing, thing.page.format(thing.key))
        for thing in model.all((Service, Experiment)):
            steps.open_tab(user, thing, f"/api/v1/{thing.path.format(thing.key)}")
        for experiment in model.all(Experiment):
            steps.open_tab(user, experiment, f"/experiments/{experiment.key}/")
        first = model.requests[0]
        steps.open_tab(user, first.experiment, f"/runs/{first.run}/report/")
        for address in ("/schedules/", "/experiments/import/"):
            steps.open_tab(user, None, address)
    steps.open_tab(ADMINISTRATOR, None, "/people/")


@pytest.mark.slow
def test_no_sequence_of_changes_loses_work_or_breaks_something_in_silence(start: Changes) -> None:
    limits = settings(
        max_examples=SEQUENCES,
        stateful_step_count=STEPS,
        database=None,
        deadline=None,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(seed(SEED)(lambda: Sequence(start)), settings=limits)


def walk_through_lists_and_names(steps: Changes) -> Iterator[object]:
    """Takes each step for lists, files and equal names, since short random sequences may miss some."""
    model = steps.model
    yield steps.add_service("olga", "web", "staging")
    yield steps.add_service("olga", "cache", "staging")
    web, cache = model.all(Service)
    yield steps.add_experiment("olga", plan := Plan(web, web.nodes[0]), reuses_name=False)
    (trial,) = model.all(Experiment)
    yield steps.schedule_list("olga", web)
    yield steps.schedule_list("paul", web)
    yield steps.remove_test("paul", trial, PAGE)
    yield steps.add_test_again("olga", trial)
    yield steps.press_run_all("paul", web)
    yield steps.rename_service("paul", web, "shop", API)
    yield steps.apply_to_production("paul", web)
    live, live_trial = model.all(Service)[-1], model.all(Experiment)[-1]
    assert (live.name, live_trial.name) == (web.name, trial.name)
    yield steps.lengthen_fault("paul", trial, API)
    yield steps.let_half_an_hour_pass()
    assert [request.plan.target for request in model.requests] == [web, web, live]
    yield steps.rewrite_experiment("olga", trial, Plan(cache, cache.nodes[0]))
    yield steps.rewrite_experiment("paul", trial, plan)
    yield steps.move_service(web, API, insists=True)
    yield steps.rename_service("olga", live, "cache", API)
    yield steps.delete_service("olga", live, follows_advice=True)
    yield steps.add_service("paul", "shop", "production")
    live = model.all(Service)[-1]
    yield steps.add_experiment_of_same_name("paul", trial, Plan(live, live.nodes[0]))
    assert model.all(Experiment)[-1].name == trial.name
    yield steps.delete_experiment("olga", trial, undoes=False)


@pytest.mark.slow
def test_lists_files_and_equal_names_in_one_fixed_sequence(empty: Changes) -> None:
    for _ in walk_through_lists_and_names(empty):
        for check in (name for name in vars(Checks) if name.startswith("check_")):
            getattr(empty, check)()
