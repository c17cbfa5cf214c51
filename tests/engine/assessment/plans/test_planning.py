"""The plan of an assessment follows from the service map, the drivers and the guard rails."""

import json
from dataclasses import replace
from functools import cache

import pytest

from engine.assessment import Options, Plan
from engine.assessment.plans import plan_choice, planning
from engine.assessment.questions import Questions
from engine.errors import BadInput, Refused, Unreachable
from engine.experiment import Experiment, Step
from engine.formats import units
from engine.formats.json_object import Json
from tests.support.records import evidence
from tests.support.records.applications import ORDER, planned, service, shop

usual = cache(planned)
CALLS = ("api -> db", "api -> queue", "mailer -> queue", "api -> pay", "api -> ads", "ads -> model")
STARTS = [f"{call} (cold-start)" for call in CALLS]
DISKS = [f"{name} (disk-full)" for name in ("api", "ads", "model")]
OF_STORES = "slow half-open unreachable hanging down idle-reset dns moved"
OF_HTTP = "slow half-open errors throttled unreachable hanging down idle-reset dns moved lost-response"


def asked(plan: Plan) -> dict[str, str]:
    return {step.key: " ".join(step.asked) for step in plan.steps}


def reasons(plan: Plan) -> dict[str, str]:
    return {f"{n.service} {n.dependency} {n.question}": f"{n.reason} {n.remedy}" for n in plan.not_tested}


def test_each_arrow_and_each_service_is_asked_and_stores_come_late() -> None:
    assert list(asked(usual()).items()) == [
        ("(timeouts)", "timeouts"),
        ("(calls)", "calls"),
        ("api", "node-killed deploy"),
        ("mailer", "node-killed deploy"),
        ("api -> pay", OF_HTTP),
        ("api -> ads", OF_HTTP),
        ("ads -> model", OF_HTTP),
        ("ads", "restart node-killed"),
        ("model", "restart node-killed"),
        (
            "queue",
            "frozen-node restart node-killed leader-killed leader-silent leader-cut-off leader-demoted",
        ),
        *((call, OF_STORES) for call in CALLS[:3]),
        *(
            pair
            for call in CALLS[:3]
            for pair in ((f"{call} (read-only)", "read-only"), (f"{call} (responses)", "lost-response"))
        ),
        ("db", "restart node-killed"),
        *((key, "cold-start") for key in STARTS),
        *((key, "disk-full") for key in DISKS),
    ]


def test_a_plan_is_stored_as_json_and_its_steps_are_experiments_with_all_journeys() -> None:
    plan = Plan.from_dict(json.loads(json.dumps(usual().to_dict())))
    assert plan == usual()
    for step in plan.steps:
        experiment = Experiment.from_dict(step.document)
        assert experiment.target == step.service
        assert "api" in (experiment.target, *experiment.watched)
        assert len(experiment.faults) == len(step.questions)


def test_exactly_the_steps_that_end_or_change_something_say_so() -> None:
    warnings = {step.key: step.warning for step in usual().steps if step.warning}
    assert set(warnings) == {"queue", "mailer", "api", "db", "ads", "model", *STARTS, *DISKS}
    assert warnings["db"] == "Restarts and kills nodes of db. Data that is only in their memory is lost."
    assert usual().step("db#restart").warning.startswith("Restarts nodes of db.")


def test_what_is_not_tested_has_a_reason_and_a_remedy() -> None:
    why = reasons(usual())
    assert (
        why["db db locked"]
        == "chaosboard doesn't know which table of db to lock. Add a data check with `sql`."
    )
    assert why["pay pay node-killed"].startswith(
        "pay has no driver. If you manage this service, choose a driver"
    )
    assert "only into HTTP and gRPC" in why["api db errors"]


def test_without_a_way_to_the_calls_the_dependency_itself_gets_the_fault() -> None:
    plan = planned(api={"nodes": service("api", driver=False).nodes})
    step = plan.step("all -> db")
    assert [list(fault)[-1] for fault in step.document["faults"]] == ["pause", "stop"]
    assert (step.service, step.callers, step.warning[:5]) == ("db", ("api",), "Stops")
    assert asked(plan)["all -> queue"] == "hanging", "a cluster is never stopped as a whole"
    assert reasons(plan)["api pay down"].startswith("api has no driver.")


def test_calls_of_processes_that_are_not_seen_count_as_out_of_reach(monkeypatch: pytest.MonkeyPatch) -> None:
    def unseen(*_: object) -> None:
        raise Unreachable("No process of api1 was found on this host.")

    monkeypatch.setattr(Step, "rehearse", unseen)
    with evidence.known():
        plan = planning.plan(replace(shop()["api"], depends_on=("db",)), [shop()["db"]])
    assert list(asked(plan)) == ["api", "all -> db", "api -> db (read-only)", "db", STARTS[0], DISKS[0]]


def test_without_journeys_the_health_check_judges_and_the_plan_says_so() -> None:
    plan = planned(api={"journeys": (), "depends_on": ("db", "ghost")})
    assert asked(plan) == {
        "api -> db": OF_STORES,
        "api": "node-killed",
        "db": "restart node-killed",
        STARTS[0]: "cold-start",
    }
    why = reasons(plan)
    assert "Add a journey" in why["api api "]
    assert "with a data check" in why["api db lost-response"]
    assert why["api ghost "].startswith("ghost is not a known service.")


def test_a_host_and_port_is_a_dependency_too() -> None:
    plan = planned(api={"depends_on": ("mail.test:443",)})
    assert asked(plan)["api -> mail.test:443"] == OF_HTTP


def test_guard_rails_shorten_and_refuse_faults() -> None:
    def no_kills(document: Json) -> None:
        if "kill" in document["faults"][0]:
            raise Refused("production does not allow kill.", "Ask an administrator.")

    plan = planned(Options(max_durations={"api": 20.0}), no_kills, queue={"max_down": 0.2})
    assert plan.step("api -> db#hanging").document["faults"][0]["for"] == "20s"
    assert asked(plan)["db"] == "restart"
    assert reasons(plan)["db db node-killed"] == "production does not allow kill. Ask an administrator."
    assert "is 0 (20%). Raise the max blast radius." in reasons(plan)["queue queue restart"]


def test_a_guard_rail_is_the_reason_where_it_forbids_the_only_way() -> None:
    def nothing(document: Json) -> None:
        raise Refused("Forbidden.", "Ask.")

    plan = planned(None, nothing, api={"nodes": service("api", driver=False).nodes})
    assert reasons(plan)["api db down"] == "Forbidden. Ask."


@pytest.mark.parametrize(
    ("only", "keys"),
    [
        (("model",), ["(calls)", "ads -> model", "model", STARTS[-1], DISKS[-1]]),
        (("pay", "model", "hanging"), ["api -> pay#hanging", "ads -> model#hanging"]),
        (("api -> db#down", "api -> db#slow", "mailer"), None),
        (("model#",), ["model"]),
        (("db#restart,node-killed",), ["db"]),
        (("leader-killed",), ["queue#leader-killed"]),
    ],
)
def test_only_selects_services_questions_and_steps(only: tuple[str, ...], keys: list[str] | None) -> None:
    steps, _ = plan_choice.choose_steps(usual().steps, (), only)
    mixed = ["(calls)", "mailer", "api -> db#slow,down", "mailer -> queue"]
    mixed += ["mailer -> queue (read-only)", "mailer -> queue (responses)"]
    assert [step.key for step in steps] == (keys or [*mixed, STARTS[2]])
    assert [Plan("api", steps).step(step.key) for step in steps] == list(steps)


def test_a_list_with_commas_is_refused_with_the_right_form() -> None:
    with pytest.raises(BadInput, match="Repeat --only for each name"):
        plan_choice.choose_steps(usual().steps, (), ["model,queue"])


def test_a_misspelled_choice_is_refused() -> None:
    with pytest.raises(BadInput, match="did you mean 'model'"):
        plan_choice.choose_steps(usual().steps, (), ["modle"])


def test_a_cycle_in_the_map_and_a_journey_named_as_a_service_are_planned() -> None:
    api, ads = replace(shop()["api"], depends_on=("ads",), journeys=()), service("ads", depends_on=["api"])
    plan = planning.plan(api, [ads], [{**ORDER, "name": "api"}], rehearse=False)
    assert {step.key: step.journeys for step in plan.steps if not step.key.endswith(("start)", "full)"))} == {
        "(timeouts)": {},
        "(calls)": {},
        "ads -> api": {"api 2": "api"},
        "api -> ads": {},
        "api": {},
        "ads": {"api 2": "api"},
    }


def test_only_a_person_allows_restarts_and_these_need_no_journey() -> None:
    assert [step.key for step in usual().repairs if not step.only_after] == ["(check)"]
    restart = planned(Options(only=("db",), restart=True)).step("(restart api)")
    assert not Experiment.from_dict(restart.document).stored_journeys


@pytest.mark.parametrize("rate", [1, 5, 100])
@pytest.mark.parametrize("dependency", ["pay", "db"])
def test_chance_spares_no_response_of_a_journey(dependency: str, rate: float) -> None:
    (way,) = Questions(rate).of_calls("lost-response", shop()[dependency], to=True)
    assert way.until
    assert (1 - units.parse(way.parameters["share"], "share")) ** way.until.passes < 1e-6
    assert way.until.passes < rate * way.longest


def test_a_fault_on_calls_waits_for_one_and_a_kill_for_the_failover() -> None:
    (hang,), (kill,) = (
        usual().step(key).document["faults"] for key in ("api -> db#hanging", "queue#leader-killed")
    )
    assert (hang["for"], hang["until"].rpartition(", ")[2], "hang" in hang) == ("68s", "at most 33s", True)
    assert kill["for"] == "50s"


def test_the_range_of_the_duration_allows_each_fault_its_limit() -> None:
    plan = planned(Options(only=("api -> db#hanging",)))
    assert 0 < plan.shortest < plan.duration
    assert plan.duration + 33 < plan.steps[0].longest < plan.longest < usual().longest
