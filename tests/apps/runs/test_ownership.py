"""Whole runs on real processes, where a stored node leads to the process of another team."""

import pytest

from apps.runs import services
from apps.runs.models import Run
from engine.run import runner
from tests.support.dashboard.ownership import at, start, stored
from tests.support.harness.patience import bear_stalls
from tests.support.rows import factories
from tests.support.runs.wardens import end_warden
from tests.support.servers.addresses import state

__all__ = ["start", "state"]
pytestmark = [pytest.mark.django_db(transaction=True), pytest.mark.systems]


@pytest.fixture(autouse=True)
def patient(state, monkeypatch):
    bear_stalls(monkeypatch.setattr)
    yield
    end_warden(state)


def paused(service, times=("0s",), perform=runner.run):
    """Pauses the service at these times. Returns the run, and all text that it has recorded."""
    steady = {"probe": {service.kind: {}}, "every": "100ms", "tolerance": {"availability": ">= 60%"}}
    faults = [{"at": time, "for": "500ms", "pause": {}} for time in times]
    run = factories.run(
        factories.experiment(service, name=service.name, steady_state=[steady], faults=faults)
    )
    services.execute(run.pk, perform)
    return Run.objects.get(pk=run.pk), "".join(file.read_text() for file in run.directory.glob("*.json*"))


def test_of_two_stored_services_the_first_keeps_the_process_and_no_other_reads_its_log(start):
    billing, search = start("billing"), start("search")
    first, own = stored("billing", "invoices", billing.node), stored("search", "index", search.node)
    node = billing.node | {"address": f"localhost:{billing.port}"}
    second = stored("search", "borrowed", node, depends_on=["index"])

    run, recorded = paused(second)
    assert "another team" in run.headline
    assert (run.injections.count(), "ledger of billing" in recorded, "invoices" in recorded) == (
        0,
        False,
        False,
    )

    run, recorded = paused(own)  # which watches the second one
    assert ("ledger of search" in recorded, "ledger of billing" in recorded) == (True, False)
    missing = [row["missing"] for row in run.result["measurements"]["logs"] if row["service"] == "borrowed"]
    assert missing == [
        "one also belongs to another team's service. Correct the node, or ask an administrator."
    ]

    run, recorded = paused(first)
    assert (run.injections.count(), "ledger of billing" in recorded) == (1, True)


def test_a_pid_file_that_changes_between_two_faults_ends_the_run(start):
    billing, search = start("billing"), start("search")
    own = stored("search", "index", at(process={"pid_file": str(search.pid_file)}))
    stored("billing", "invoices", billing.node)

    def perform(*args, emit, **options):
        def swap(events):
            emit(events)
            if any(event.kind == "fault" and event.data["state"] == "clean" for event in events):
                search.pid_file.write_text(str(billing.pid))

        return runner.run(*args, emit=swap, **options)

    run, _ = paused(own, ("0s", "1500ms"), perform)
    assert "another team" in run.result["ending_reason"]
    assert [injection.state for injection in run.injections.all()] == ["clean"]
