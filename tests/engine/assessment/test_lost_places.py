"""The loss of a zone or a host in an assessment: its steps, the plan's warnings and the finding."""

from dataclasses import replace

import pytest

from engine.assessment import Options, Try, placement
from engine.assessment.lists import file
from engine.assessment.plan_parts import Place
from engine.assessment.plans import planning
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from engine.experiment import Experiment
from engine.experiment.objectives import Objectives
from engine.experiment.until import Until
from engine.formats import units
from engine.judge.result_parts.journey_result import Backlog
from engine.records.causes import Cause, Reason
from engine.run.commands.assess_file import Described
from engine.target import Target
from tests.support.databases.kafka_settings import reported_settings
from tests.support.records import assessed, lost_places
from tests.support.records.assessed import BOTH, Taken

ZONE_A, KEY = "zone-lost:a", "shop (zone-lost:a)"
CROWDED = {"shop": "ab", "queue": "aab", "worker": "a"}
SPREAD = {"shop": "ab", "queue": "abc", "worker": "ab"}
KINDS = {"shop": "http", "queue": "etcd", "worker": "worker", "cache": "tcp"}
DOWN = Taken(30.0, BOTH)


def services(zones, key="zone", kinds=KINDS, **more):
    """Each letter is the zone of one node. A node with `-` has none."""
    found = []
    for number, (name, letters) in enumerate(zones.items()):
        nodes = [
            {"name": f"{name}{i}", key: letter.strip("-"), "driver": {"process": {"match": f"{name}{i}"}}}
            | ({} if name == "worker" else {"address": f"127.0.0.1:{10 * number + i}"})
            for i, letter in enumerate(letters, 1)
        ]
        needs = {"shop": sorted(zones.keys() & {"queue", "cache"}), "worker": ["queue"]}.get(name, [])
        document = {"name": name, "kind": kinds[name], "nodes": nodes, "depends_on": needs}
        found.append(Target.from_dict(document | more.get(name, {})))
    return found


def planned(known, only=("zone-lost",), *, rehearse=False, **options):
    journeys = [{"name": name, "steps": [{"get": "/"}]} for name in BOTH if known[0].kind == "http"]
    chosen = Options(only=only, **{"allow_data_loss": True} | options)
    return planning.plan(known[0], known, journeys, chosen, rehearse=rehearse)


def run(plan, taken, number="1"):
    return Try(KEY, number, lost_places.result(plan, plan.step(KEY), taken))


def test_each_zone_has_one_step_with_one_fault_on_all_its_services():
    a, b = planned(services(CROWDED)).steps
    assert (a.title, b.title) == ("Zone a is lost", "Zone b is lost")
    assert [fault["lose"] for fault in b.document["faults"]] == [{"zone": "b", "services": ["shop", "queue"]}]
    assert [service for _, _, service in a.endings] == ["shop", "queue", "worker"]
    assert [step.service for step in Experiment.from_dict(a.document).faults] == ["", "queue", "worker"]
    assert [step.key for step in planned(services(CROWDED), (ZONE_A,)).steps] == [KEY]


def test_the_nodes_stay_down_for_the_rto():
    (fault,) = planned(services(SPREAD), objectives=Objectives(rto=600)).steps[0].document["faults"]
    assert units.parse(fault["for"], "duration") > 600
    assert Until.read(fault["until"]).recovered


def test_hosts_are_lost_too_but_never_the_only_one():
    steps = planned(services(CROWDED, "host"), ("host-lost",)).steps
    assert [step.title for step in steps] == ["Host a is lost", "Host b is lost"]
    plan = planned(services({"shop": "aa"}))
    assert not plan.steps
    assert "It needs nodes in at least two zones" in plan.not_tested[-1].reason


def test_each_service_needs_its_consent_and_its_guard_rails():
    known = services({"shop": "ab", "cache": "b"})
    plan = planned(known, allow_data_loss=False, max_durations={"shop": 9.0})
    assert [(step.key, step.document["faults"][0]["for"]) for step in plan.steps] == [(KEY, "9s")]
    assert [(gap.question, gap.unmarked) for gap in plan.not_tested if gap.question] == [
        ("zone-lost:b", "cache")
    ]
    plan = planned(services(CROWDED, queue={"max_down": "34%"}))
    assert [step.title for step in plan.steps] == ["Zone b is lost"]


def test_a_node_without_a_driver_is_named_and_its_zone_is_not_tested():
    shop, queue = services({"shop": "ab", "queue": "abc"})
    nodes = (replace(queue.nodes[0], control="", control_params={}), *queue.nodes[1:])
    plan = planned([shop, replace(queue, nodes=nodes)], (ZONE_A,))
    assert not plan.steps
    assert plan.not_tested[-1].reason == "Can't lose zone a: no driver controls queue1 of queue."


def test_a_cluster_loses_its_zones_under_its_workload():
    plan = planned(services({"queue": "abc"}))
    assert [(step.writes_data, "workload" in step.document) for step in plan.steps] == [(True, True)] * 3
    assert [row.failure for row in build_report(plan, []).store.rows] == [f"Zone {z} is lost" for z in "abc"]


@pytest.mark.parametrize(
    ("zones", "warnings"),
    [
        (SPREAD, []),
        (
            CROWDED,
            [
                "Zone a holds 2 of the 3 voting nodes of queue, so its loss leaves no quorum.",
                "Zone a holds the only node of worker.",
            ],
        ),
        (
            {"shop": "bb", "cache": "a-"},
            [
                "Zone b holds both nodes of shop.",
                "No zone is known for cache2 of cache, which the loss of a zone leaves running.",
            ],
        ),
    ],
)
def test_the_plan_warns_of_weak_spots(zones, warnings):
    assert placement.warnings_of(planned(services(zones)).services) == warnings


@pytest.mark.parametrize(
    ("only_brokers", "warning"),
    [
        (("queue4", "queue5"), "Zone a holds 2 of the 3 controllers"),
        (("queue1", "queue2"), "Zone b holds 3 of the 3"),
    ],
)
def test_the_quorum_of_kafka_is_that_of_its_controllers(monkeypatch, only_brokers, warning):
    reported_settings(monkeypatch, {}, only_brokers)
    known = services({"shop": "ab", "queue": "aabbb"}, kinds=KINDS | {"queue": "kafka"})
    (sentence,) = placement.warnings_of(planned(known, rehearse=True).services)
    assert sentence.startswith(warning)


def test_the_finding_names_the_placement_and_is_fixed_once_the_nodes_are_spread():
    plan = planned(services(CROWDED), (ZONE_A,))
    failed = build_report(plan, [run(plan, DOWN)])
    (finding,) = failed.findings
    assert finding.text.replace("\u00a0", " ") == (
        "Losing zone a failed 300 of 300 requests of journeys browse and order, with no recovery in 30.0 s. "
        "Zone a held 2 of the 3 voting nodes of queue and the only node of worker."
    )
    assert "Spread the voting nodes of queue over three zones" in finding.fix
    assert "Run another node of worker in another zone." in finding.fix
    assert [test.verdict for test in failed.tests] == ["violated"]
    spread = planned(services(SPREAD), (f"{finding.step}#",))
    tries = [run(spread, Taken(8.0, BOTH, until=2.0))]
    assert [test.verdict for test in build_report(spread, tries).tests] == ["held"]
    assert reading.is_finding_fixed(finding, spread, tries)


def test_data_that_waits_for_the_only_worker_fails_the_test():
    plan = planned(services(SPREAD | {"worker": "a"}), (ZONE_A,))
    quiet = run(plan, Taken(30.0))
    (test,) = build_report(plan, [quiet]).tests
    assert (test.verdict, "no measured request needed that" in test.text) == ("unknown", True)
    late = assessed.with_effects(quiet, "mailed", backlog=Backlog("f0", 3.2, 35.2))
    faults = tuple(replace(fault, needed_rollback=True) for fault in late.result.faults)
    (finding,) = build_report(plan, [replace(late, result=replace(late.result, faults=faults))]).findings
    assert "delayed the data of journey order by 32.0" in finding.text
    assert finding.fix == "Run another node of worker in another zone."


def test_an_outage_of_spread_nodes_blames_no_placement_and_needs_a_second_run():
    known = services(SPREAD | {"cache": "a"}, shop={"optional": ["cache"]})
    plan = planned(known, (ZONE_A,))
    assert not build_report(plan, [run(plan, DOWN)]).findings
    (finding,) = build_report(plan, [run(plan, DOWN), run(plan, DOWN, "2")]).findings
    assert "held" not in finding.text
    (test,) = build_report(plan, [run(plan, Taken(4.0, BOTH))]).tests
    assert (test.verdict, "too soon for a failover" in test.text) == ("unknown", True)


def test_spread_nodes_are_not_blamed_for_a_fault_that_ended_before_the_rto():
    plan = planned(services(SPREAD), (ZONE_A,), objectives=Objectives(rto=60.0))
    shown = build_report(plan, [run(plan, DOWN), run(plan, DOWN, "2")])
    assert (list(shown.findings), [test.verdict for test in shown.tests]) == ([], ["unknown"])


@pytest.mark.parametrize(
    ("zone", "title"),
    [("zone-a", "Zone-a is lost"), ("zone1", "Zone1 is lost"), ("zones", "Zone zones is lost")],
)
def test_a_title_does_not_repeat_the_word_zone(zone, title):
    assert title in [step.title for step in planned(services({"shop": [zone, "b"]})).steps]


def test_lost_data_fails_the_test():
    plan = planned(services(SPREAD), (ZONE_A,))
    (finding,) = build_report(plan, [run(plan, Taken(lost={"stored": 3}))]).findings
    assert (finding.kind, "when zone a was lost" in finding.text) == ("lost-effect", True)


def test_one_part_that_did_not_last_keeps_the_test_from_passing():
    plan = planned(services(SPREAD), (ZONE_A,))
    tried = run(plan, Taken())
    first, *others = tried.result.faults
    short = replace(first, untested=Reason("ended early", Cause.CUT_SHORT), untested_cause=Cause.CUT_SHORT)
    tried = replace(tried, result=replace(tried.result, faults=(short, *others)))
    assert [test.verdict for test in build_report(plan, [tried]).tests] == ["unknown"]


def test_a_broker_of_a_file_keeps_its_rack_if_it_does_not_answer_again(monkeypatch):
    reported_settings(monkeypatch, racks := {"k1": "a", "k2": "a"})
    nodes = [{"name": "k1", "address": "127.0.0.1:1"}, {"name": "k2", "address": "127.0.0.1:2", "zone": "b"}]
    described = Described.of_document({"targets": [{"name": "kafka", "kind": "kafka", "nodes": nodes}]})
    for _ in range(2):
        assert [node.zone for node in described.found().services[0].nodes] == ["a", "b"]
        racks.clear()


def test_a_file_names_one_zone_or_all():
    offered = [Place("shop", "shop", name) for name in (ZONE_A, "zone-lost:b", "host-lost:a")]
    for question, wanted in {"zone-lost": offered[:2], "host-lost:a": offered[2:]}.items():
        text = f"targets: [{{name: shop}}]\ntests: [{{service: shop, question: {question}}}]"
        assert file.load(text.replace(f": {question}", f": '{question}'"), {}).places(offered) == wanted
