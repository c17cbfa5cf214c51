"""Fixtures for all tests, what they are marked by, and how they are spread over processes."""

import os
import shutil
import sys
from collections.abc import Generator
from typing import Any

import pytest
from _pytest import runner

from engine.runtime import crash
from engine.runtime.garbage import collect_seldom, on_large_stack
from engine.wire import login_permit
from tests.promises.releases import RELEASES
from tests.support.dashboard.board import tables
from tests.support.harness.root import needs_root

os.environ[crash.STRICT] = "1"  # also for the processes that tests start

pytest_plugins = [
    "tests.support.harness.collection",
    "tests.support.harness.costs",
    "tests.support.harness.hangs",
    "tests.support.harness.quick",
    "tests.support.databases.systems",
    "tests.support.network.kernel_nodes",
    "tests.support.hosts.docker_engine",
]

# fixtures that start one
SYSTEMS = {
    "running_etcd",
    "running_valkey",
    "running_shop",
    "running_board",
    "proxy",
    "net",
    "docker_engine",
    "server",
    "etcd",
    "victim",
}
# The tests of systems in these files and folders get the mark `timing`. They begin in this order: the longest first,
# and those that start several servers between those that mostly wait.
TIMING = (
    "tests/engine/applications/twins/test_applications.py",
    "tests/engine/run/test_evidence.py",
    "tests/promises/test_stored_assessments.py",
    "tests/engine/stores/opensearch/test_cluster.py",
    "tests/engine/applications/effects/",
    "tests/test_wheel.py",
    "tests/engine/run/test_runner.py",
    "tests/engine/run/calls/test_outgoing.py",
    "tests/engine/stores/rabbitmq/test_cluster.py",
    "tests/engine/run/preparation/test_redirects.py",
    "tests/engine/applications/twins/",
    "tests/engine/stores/mysql/test_servers.py",
    "tests/engine/run/commands/test_search_command.py",
    "tests/engine/stores/postgres/patroni/test_manager.py",
    "tests/engine/applications/refusals/",
    "tests/engine/stores/postgres/patroni/test_lab.py",
    "tests/engine/stores/mongodb/test_replica_set.py",
    "tests/engine/plugins/test_example.py",
    "tests/engine/stores/redis/test_application.py",
    "tests/engine/run/",
    "tests/engine/journeys/",
)
# Long tests, most of which go through a whole registry, with the cases that CI runs. The others get the mark `sweep`.
SWEEPS = {
    "test_the_weak_twin_fails_and_the_sound_one_passes": ("backend-fails", "database-crashes"),
    "test_the_weak_twin_fails_with_the_marks_of_its_ledgers_and_the_sound_one_passes": (
        "shop-duplicate-effect",
        "shop-lost-effect",
    ),
    "test_not_started_and_then_failed": ("redis",),
    "test_with_an_empty_inject_a_run_does_not_pass": ("kill", "latency", "cpu", "isolate", "grpc-abort"),
    "test_each_fault_shows_in_the_system_and_leaves_it_as_it_was": (
        *("kill", "stop", "pause", "restart", "isolate", "throttle", "cpu", "memory"),
        *("dns-failure", "fail-writes", "clock-strobe", "latency", "loss", "half-open"),
    ),
    "test_without_any_rights_members_use_their_doors_and_replace_a_leader_that_is_cut_off": ("zookeeper",),
    "test_a_main_job_starts_in_five_clicks_and_its_report_explains_it": ("slow",),
    # For the others, CI opens a recorded state: see tests/promises/recorded_states.py.
    "test_the_state_of_a_release_opens_and_its_faults_roll_back": (
        f"{RELEASES[0]}-postgresql",
        f"{RELEASES[-1]}-sqlite",
    ),
    "test_the_assessments_of_a_board_open_and_an_interrupted_one_goes_on": (RELEASES[2], RELEASES[-1]),
    "test_the_command_resumes_an_assessment_and_reads_its_baseline": (RELEASES[-1],),
    "test_only_an_asynchronous_replica_lacks_acknowledged_writes": (
        "mysql-asynchronous",
        "mariadb-semi-synchronous",
    ),
    "test_only_tables_with_the_mark_or_a_record_are_dropped": ("mysql",),
    "test_a_replica_that_no_longer_replicates_fails_the_run": ("mariadb",),
    "test_a_shard_without_a_node_fails_the_read_and_the_probe": (),
    "test_a_partition_includes_the_link_to_etcd": (),
}
# In each phase, these files begin first, in this order: begun late, one of them would leave the cores idle at the end.
LONGEST = (
    "tests/whole/test_main_job.py",
    "tests/whole/test_scheduled_run.py",
    "tests/engine/run/test_effects.py",
    "tests/whole/pages/test_every_page.py",
    "tests/whole/test_from_discovery_to_verdict.py",
    "tests/whole/test_charged_twice.py",
    "tests/whole/test_assess_cluster.py",
    "tests/whole/pages/test_editor.py",
    "tests/whole/outages/test_torture.py",
    "tests/whole/outages/test_resume.py",
    "tests/whole/pages/test_new_experiment.py",  # apart from the other files with `only_shop`, which it would wait for
    "tests/whole/test_without_root.py",
    "tests/whole/test_laptop.py",
    *TIMING,
    "tests/promises/test_stored_data.py",
    "tests/engine/drivers/",
    "tests/engine/lab/",
    "tests/engine/stores/postgres/",
    "tests/engine/stores/redis/sentinel/",
    "tests/engine/probes/test_logins.py",
    "tests/chaosboard/",
    "tests/promises/",
    "tests/engine/faults/disks/",
    "tests/engine/recording/",
    "tests/engine/workloads/",
)


def pytest_configure() -> None:
    collect_seldom()


@pytest.fixture(scope="session", autouse=True)
def _engine_may_log_in() -> None:
    """The engine's tests share this process with Django, which would forbid all SSH hosts."""
    login_permit.use(None)


@pytest.fixture(scope="session")
def django_db_keepdb(django_db_keepdb: bool, django_db_modify_db_settings: None) -> bool:
    """On SQLite, the tests begin with a copy of empty tables: each process would take ten seconds to make its own."""
    from django.db import connection

    if django_db_keepdb or connection.vendor != "sqlite":
        return django_db_keepdb
    shutil.copy(tables(), connection.settings_dict["TEST"]["NAME"])
    return True


@pytest.fixture(scope="session")
def django_db_setup(django_db_setup: None, django_db_blocker: Any) -> None:
    """On SQLite, a test with transactions of its own empties all tables afterwards, which the audit log would refuse."""
    from django.apps import apps
    from django.contrib.auth.management import create_permissions
    from django.contrib.contenttypes.management import create_contenttypes
    from django.db import connection
    from django.db.models.signals import post_migrate

    if connection.vendor == "sqlite":
        with django_db_blocker.unblock(), connection.cursor() as cursor:
            cursor.execute("DROP TRIGGER audit_entry_no_delete")
    # Django would fill in the permissions of every model after that; only those of accounts are ever given.
    post_migrate.disconnect(create_contenttypes)
    post_migrate.disconnect(dispatch_uid="django.contrib.auth.management.create_permissions")
    post_migrate.connect(create_permissions, apps.get_app_config("accounts"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    return on_large_stack(lambda: runner.pytest_runtest_protocol(item, nextitem))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Fixtures and tests write what other users can read: an earlier test may have closed this process to them."""
    os.umask(0o022)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Generator[None, None, None]:
    """Marks tests by the fixtures and rights they need, and sorts them: what takes longest comes first."""
    for item in items:
        name, _, case = item.name.removesuffix("]").partition("[")
        if case not in SWEEPS.get(name, (case,)):
            item.add_marker(pytest.mark.sweep)
        fixtures = set(getattr(item, "fixturenames", ()))
        starts_system = fixtures & SYSTEMS and not item.get_closest_marker("main_job")
        if starts_system or item.get_closest_marker("sweep") or needs_root.mark in item.iter_markers():
            item.add_marker(pytest.mark.systems)
        if item.get_closest_marker("systems") and item.nodeid.startswith(TIMING):
            item.add_marker(pytest.mark.timing)
    _keep_hypothesis_out_of_the_source()
    yield  # pytest-django moves the tests with a database to the front
    items.sort(key=_rank)


def _keep_hypothesis_out_of_the_source() -> None:
    """It would parse each loaded module of ours for constants to try, and has no setting against that.

    That takes each process many seconds, and the examples of a test would depend on which others were collected.
    """
    if providers := sys.modules.get("hypothesis.internal.conjecture.providers"):
        pytest.MonkeyPatch().setattr(providers, "is_local_module_file", lambda _: False)


def _rank(item: pytest.Item) -> int:
    """Of a folder in LONGEST, only the tests of systems are long."""
    for rank, path in enumerate(LONGEST):
        if item.nodeid.startswith(path) and (path.endswith(".py") or item.get_closest_marker("systems")):
            return rank
    return len(LONGEST)
