"""The lines of a service's charts, from samples to the API and the metrics."""

import re
import subprocess
from datetime import timedelta
from html import unescape

import pytest
from django.utils.html import strip_tags

from apps.accounts.models import Team
from apps.monitors import charts
from apps.monitors import nodes as _nodes
from apps.monitors.charts import marks
from apps.monitors.models import Bucket, Incident, NodeBucket
from apps.monitors.nodes import NodeSample, Slot
from apps.runs.models import Run
from apps.runs.visibility import veil
from apps.runs.visibility.public import PublicVeil
from apps.targets.models import Target
from tests.support.dashboard.ownership import start, stored
from tests.support.harness.deadline import until
from tests.support.rows import factories

__all__ = ["start"]


def sample(stack, seconds, slot, **answers):
    """Checks and samples shop1 every 5 s."""
    for _ in range(seconds // 5):
        if slot:
            stack.recorder.sampler.samples.append(
                NodeSample(stack.services["shop"].pk, "shop1", stack.now.timestamp(), slot)
            )
        stack.check(1, every=5, **answers)


def values(line):
    """Without repetitions."""
    return [value for i, (_, value) in enumerate(line) if not i or line[i - 1][1] != value]


@pytest.mark.parametrize("period", ["hour", "day", "year"])
def test_lines_fit_their_data_and_have_gaps_instead_of_zeros(stack, admin_client, period):
    began = stack.now
    sample(stack, 60, Slot(100, 500, 1, memory_limit=400))
    sample(stack, 60, None)
    sample(stack, 5, Slot(300, restarts=1))
    sample(stack, 60, Slot(300, 250, 1))
    series = charts.series_for_period(stack.services["shop"], period)
    assert (series["start"], series["width"]) == (pytest.approx(began.timestamp(), abs=61), 10)
    own, other = series["nodes"].values()
    assert (values(own["cpu"]), values(own["memory"])) == ([0.5, None, 0.25], [100, None, 300])
    assert (values(own["memory_limit"]), values(own["restarts"])) == ([400], [1])
    assert not any(other.values())
    assert series["median"] == pytest.approx(0.01, rel=0.1)

    nodes = admin_client.get(f"/api/v1/services/{stack.services['shop'].pk}/metrics?period={period}").json()[
        "nodes"
    ]
    assert [(node["current"]["cpu"], node["current"]["restarts"]) for node in nodes] == [
        (0.25, 1),
        (None, None),
    ]


def test_metrics_have_only_recent_figures_of_the_own_team(stack, admin_client, client):
    sample(stack, 10, Slot(100, 500, 1))
    stack.now += timedelta(minutes=7)
    assert _nodes.latest() == {(stack.services["shop"].pk, "shop1"): _nodes.Figures(restarts=0)}
    sample(stack, 10, Slot(100, 500, 1))
    lines = [
        line
        for line in admin_client.get("/metrics").text.splitlines()
        if line.startswith("chaosboard_node_cpu")
    ]
    assert lines == ['chaosboard_node_cpu_cores{environment="default",node="shop1",service="shop"} 0.5']
    Target.objects.filter(name="shop").update(team=Team.objects.create(name="other"))
    client.force_login(factories.user())
    assert "shop1" not in client.get("/metrics").text
    for address in ("/api/v1/services/{}/metrics", "/services/{}/latency/"):
        assert client.get(address.format(stack.services["shop"].pk)).status_code == 404
    for part in ("uptime", "service-incidents", "heartbeats"):
        asked = {f"{part}?service={stack.services['shop'].pk}": ""}
        assert [one.get("/changes/", asked).status_code for one in (admin_client, client)] == [200, 404]


@pytest.mark.parametrize(("slot", "memory"), [(Slot(100), 100), (None, None)], ids=["hangs", "has ended"])
def test_a_node_that_is_down_has_only_the_figures_that_are_still_sampled(stack, slot, memory):
    sample(stack, 10, Slot(100, lag=7))
    sample(stack, 60, slot, shop1="timeout")
    assert list(_nodes.latest().values()) == [_nodes.Figures(memory=memory, restarts=0)]


def test_a_hanging_node_keeps_its_figures_while_samples_wait_for_the_database(stack):
    sample(stack, 10, Slot(100), shop1="timeout")
    stack.now += timedelta(minutes=2)
    assert [one.memory for one in _nodes.latest().values()] == [None]
    environment = stack.services["shop"].environment
    Target.objects.bulk_create(Target(name=f"s{i}", environment=environment) for i in range(2000))
    assert [one.memory for one in _nodes.latest().values()] == [100]


def test_an_incident_keeps_the_minutes_before_it_when_their_buckets_are_deleted(stack, admin_client):
    sample(stack, 120, Slot(100))
    sample(stack, 30, Slot(900))
    sample(stack, 30, None, shop1="down")
    sample(stack, 30, Slot(50, restarts=1))
    stack.now += timedelta(days=3)
    stack.check(1)
    assert set(NodeBucket.objects.values_list("span", flat=True)) == {Bucket.Span.HOUR}
    incident = Incident.objects.get()
    assert values(charts.series_for_incident(incident)["nodes"]["shop1"]["memory"]) == [100, 900, None, 50]
    assert admin_client.get(f"/services/incidents/{incident.pk}/charts/").status_code == 200


def test_runs_in_the_period_are_marked(stack):
    stack.inject("wiki", {"pause": {"nodes": ["wiki1"]}})
    run = stack.inject("shop", {"pause": {"nodes": ["shop1"]}})
    Run.objects.update(started_at=stack.now)
    sample(stack, 20, None)
    shop = stack.services["shop"]
    (mark,) = marks.run_marks(shop, charts.series_for_period(shop, "day"))
    assert (mark.id, mark.name, round(mark.end - mark.start)) == (run.pk, "fault on shop", 20)


def test_a_run_is_marked_on_a_service_that_fails_with_its_target(stack):
    run = stack.inject("cache", {"pause": {"nodes": ["cache1"]}})
    Run.objects.update(started_at=stack.now)
    stack.check(5, cache1="timeout", shop1="errors", shop2="errors")
    shop = stack.services["shop"]
    assert [mark.id for mark in marks.run_marks(shop, charts.series_for_period(shop, "day"))] == [run.pk]


def test_the_list_of_nodes_has_their_current_figures(stack, admin_client):
    sample(stack, 5, Slot(3 * 2**19, 250, 1, restarts=2))
    page = admin_client.get(f"/services/{stack.services['shop'].pk}/").text
    cells = re.findall(r'<td data-label="Resources">(.*?)</td>', page, re.DOTALL)
    assert [" ".join(unescape(strip_tags(cell)).split()) for cell in cells] == [
        "1.5 MiB · 25% CPU 2 restarts in 24 h",
        "No data",
    ]


@pytest.mark.parametrize(
    "query", ["from=nan&to=inf", "from=9&to=1", "from=-1e300&to=1e300", "from=0&to=9e9", "period=x"]
)
def test_any_range_gives_a_page(stack, admin_client, query):
    assert admin_client.get(f"/services/{stack.services['shop'].pk}/latency/?{query}").status_code == 200


def test_the_monitor_samples_a_real_process(stack):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        worker = stack.services["worker"]
        worker.nodes.update(control="process", control_params={"pid": process.pid})
        stack.restart()
        until(lambda: stack.recorder.sampler.collect() or stack.recorder.sampler.samples)
    stack.recorder.write()
    assert 0 < _nodes.latest([worker.pk])[worker.pk, "worker1"].memory < 2**24


@pytest.mark.django_db(transaction=True)  # other threads read the services
def test_the_monitor_samples_no_process_of_another_team(stack, start):
    """A port may lead to another team's process after the service was saved."""
    shared, own = start("billing"), start("search")
    stored("billing", "invoices", shared.node)
    trespasser, index = stored("search", "ledger", shared.node), stored("search", "index", own.node)
    stack.restart()
    sampler = stack.recorder.sampler
    sampler.collect()
    sampler._pool.shutdown()  # waits for the samples
    sampled = {sample.target for sample in sampler.samples}
    assert index.pk in sampled
    assert trespasser.pk not in sampled


def test_a_run_hides_the_resources_of_another_teams_service(stack, monkeypatch):
    monkeypatch.setattr(veil, "is_hidden", lambda key, team: True)
    involved = [
        {
            "key": key,
            "team": key,
            "name": name,
            "nodes": [f"{name}1"],
            "addresses": [],
            "probes": [],
            "requests": [],
        }
        for key, name in ((1, "shop"), (2, "wiki"))
    ]
    rows = [{"service": name, "node": f"{name}1", "memory": 5} for name in ("shop", "wiki")]
    for reader in (veil.Veil(involved), PublicVeil(involved)):
        assert reader.event("interval", {"probes": {}, "resources": rows})["resources"] == rows[:1]
        assert len(reader.result({"measurements": {"resources": rows}})["measurements"]["resources"]) == 1
