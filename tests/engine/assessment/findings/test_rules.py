"""What every rule must do, and that questions and rules can come from other packages."""

import json
import re
import subprocess
import sys
from dataclasses import replace
from string import Formatter

import pytest

from engine import ROOT
from engine.assessment import questions, rules
from engine.assessment.diagnosis import rule_checks
from engine.assessment.plan_parts import CHECK, Try
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.assessment.signs import reading
from engine.assessment.signs.observations import list_observations
from engine.formats.text import join
from engine.records.verdict import Verdict
from tests.support.harness.plugins import package
from tests.support.records.assessed import (
    ABANDONED,
    BOTH,
    DRAINED,
    Taken,
    assessed,
    example_report,
    result,
    shop_plan,
    step,
    tried,
    with_effects,
)


def unread(plan, run):
    return plan, with_effects(run, verdict=Verdict.UNKNOWN)


def uncompared(plan, run):
    return plan, with_effects(run, partial=None)


def uncounted(plan, run):
    return plan, replace(run, result=replace(run.result, calls=()))


def pageless(plan, run):
    return replace(plan, services=tuple(replace(s, health_page="") for s in plan.services)), run


def driverless(plan, run):
    return replace(plan, services=tuple(replace(s, has_driver=False) for s in plan.services)), run


def not_back(plan, run):
    plan, run = taking(Taken(failing=BOTH, stuck=BOTH))(plan, run)
    faults = tuple(replace(fault, state="unverified") for fault in run.result.faults)
    return plan, replace(run, result=replace(run.result, faults=faults))


def taking(taken):
    return lambda plan, run: (plan, tried(plan, run.step, {run.step: taken}, "1"))


def seldom_called(plan, run):
    plan, run = taking(Taken())(plan, run)
    calls = replace(run.result.calls[0], calls=1, usual_calls_per_pass=0.0)
    return plan, replace(run, result=replace(run.result, calls=(calls,)))


def thread_ends(plan, run):
    log = 'Exception in thread jobs:\nTraceback (most recent call last):\n  File "jobs.py", line 9, in run\nOSError'
    row = {"service": "api", "node": "n1", "fault": "f0", "at": 4.0, "last_at": 4.0, "count": 1}
    logs = [row | {"new": True, "level": "error", "text": log}]
    return plan, replace(run, result=replace(run.result, measurements={"logs": logs}))


def no_open_request(plan, run):
    return unread(*taking(Taken(restart=DRAINED | {"finished": 0}))(plan, run))


# For each rule: a step, how a weak shop takes it, and what keeps a run of the sound shop from measuring.
CASES = {
    "background-stopped": ("api -> db#down", Taken(failing=BOTH, stuck=BOTH), seldom_called),
    "blind-health-check": ("api -> db#down", Taken(failing=BOTH, blind=True), pageless),
    "cascade": ("api -> payments#hanging", Taken(failing=BOTH, timeout=9.0, calls=0.2), seldom_called),
    "crash": ("api -> db#down", Taken(failing=BOTH, exits=[{"status": 1, "back_at": 2}]), driverless),
    "duplicate-effect": ("api -> payments#lost-response", Taken(duplicated={"charged": 3}), unread),
    "hard-dependency": ("api -> cache#down", Taken(failing=BOTH), seldom_called),
    "leak": ("api -> payments#errors", Taken(connections={"after": 32, "open": 30}), seldom_called),
    "liveness-restart": (
        "api -> db#down",
        Taken(events=[("n1", "Killing", "Container api failed liveness probe, will be restarted")]),
        taking(Taken(3, patience=31)),
    ),
    "lost-effect": ("worker", Taken(lost={"mailed": 2}), unread),
    "lost-writes": ("queue", Taken(lost={"mailed": 2}), unread),
    "metastable": ("api -> db#hanging", Taken(failing=BOTH, stuck=BOTH, waiting=4.0), seldom_called),
    "no-reconnect": ("db", Taken(failing=BOTH, stuck=BOTH), not_back),
    "no-timeout": ("api -> db#hanging", Taken(33, BOTH, waiting=32.8), uncounted),
    "partial-effect": ("api -> db#down", Taken(failing=BOTH, partial=9), uncompared),
    "retry-storm": ("api -> db#down", Taken(calls=16), uncounted),
    "single-point": ("queue", Taken(30, BOTH), taking(Taken(5, BOTH))),
    "slow-failover": ("queue", Taken(34, BOTH, until=31), taking(Taken(20, BOTH))),
    "slow-recovery": ("api -> db#down", Taken(6, BOTH, until=34), seldom_called),
    "start-order": ("shop -> api", Taken(restart=ABANDONED), taking(Taken(restart={"outcome": "waiting"}))),
    "unclean-shutdown": ("shop", Taken(restart=DRAINED | {"cut_off": [0]}), no_open_request),
    "stale-connection": ("api -> db", Taken(6, BOTH, until=0.4), seldom_called),
    "wrong-answer": ("api -> db#down", Taken(emptied=["browse"]), seldom_called),
}


def outcomes(kind, plan, run):
    history = list_observations(plan, [run, Try(CHECK, "2", result(plan.step(CHECK), []))])
    checked = rule_checks.check(history[0], history, kind)
    return [name for name in ("signs", "cleared", "gaps") if getattr(checked, name)]


# See below, test_application_clients.py, test_each_call.py, test_groups.py, test_network_failures.py, test_refusals.py
# and test_stores.py.
ELSEWHERE = (
    "inconsistent-data",
    "unsafe-lock",
    "no-recovery",
    "single-node-url",
    "stuck-clients",
    "stalled-leader",
    "needless-election",
    "needless-pause",
    "nested-timeouts",
    "retry-refused",
    "wrong-status",
    "stale-address",
    "stale-primary",
    "stale-read",
    "stopped-group",
    "lost-quorum",
    "zone-outage",
)
NO_CASE = (
    'The rule {kind} has no test yet. Add "{kind}" to CASES in tests/engine/assessment/findings/test_rules.py: '
    "the step, how a weak shop takes it, and what keeps a run from measuring."
)


@pytest.mark.parametrize("kind", [k for k in rules.REGISTRY.built_in() if k not in ELSEWHERE])
def test_a_rule_finds_clears_and_says_what_it_could_not_measure(kind):
    assert kind in CASES, NO_CASE.format(kind=kind)
    (key, weak, spoil), plan = CASES[kind], shop_plan()
    restarts = step("shop", "api", ["cold-start"]), step("shop", "shop", ["deploy"])
    plan = replace(plan, steps=(*plan.steps, *restarts))
    if kind == "stale-connection":
        plan = replace(plan, steps=(step("api", "db", ["idle-reset"]),))
    sound = tried(plan, key, {}, "1")
    shown = plan, tried(plan, key, {key: weak}, "1")
    of_weak = outcomes(kind, *(thread_ends(*shown) if kind == "background-stopped" else shown))
    assert of_weak[:1] == ["signs"], f"The rule {kind} must return Found for the weak shop of its case."
    assert outcomes(kind, plan, sound) == ["cleared"], (
        f"The rule {kind} must return only Clear for the sound shop."
    )
    assert outcomes(kind, *spoil(plan, sound)) == ["gaps"], (
        f"The rule {kind} must return only NotMeasured for the run that can't tell."
    )


@pytest.mark.parametrize(
    ("key", "took", "timeout", "calls", "expected"),
    [
        ("api -> payments", 1.0, 3.0, 1, "failed within 1.00 s, but api waited 3.00 s for payments."),
        ("api -> payments", 1.0, 0.8, 3, "api waited 800 ms for payments on each of 3 attempts."),
        ("api -> payments", 3.1, 1.0, 3, ""),
        ("api -> payments", 5.9, 3.0, 3, ""),
        ("shop -> api", 1.0, 3.0, 1, ""),
    ],
    ids=[
        "longer timeout",
        "retries",
        "within the request",
        "requests were still open",
        "no caller before it",
    ],
)
def test_a_wait_that_outlasts_the_failed_request_is_a_risk(key, took, timeout, calls, expected):
    plan = replace(shop_plan(), steps=(step(*key.split(" -> "), ["hanging"]),))
    run = tried(plan, key, {key: Taken(failing=["order"], timeout=timeout, calls=calls)}, "1")
    journeys = (replace(j, faults=(replace(j.faults[0], longest=took),)) for j in run.result.journeys)
    found = build_report(plan, [replace(run, result=replace(run.result, journeys=tuple(journeys)))]).findings
    shown = [(each.is_risk, each.text.endswith(expected)) for each in found if each.kind == "nested-timeouts"]
    assert shown == [(True, True)] * bool(expected)


@pytest.mark.parametrize("kind", rules.REGISTRY.built_in())
def test_a_rule_says_what_it_finds_and_what_fixes_that(kind):
    rule = rules.get_rule(kind)
    lacks = [f"the attribute `{name}`" for name in ("title", "harm", "fix") if not hasattr(rule, name)]
    lacks += [f"the method `{name}`" for name in rule.__abstractmethods__]
    lacks += [
        f'a paragraph "{word} …" in its docstring'
        for word in ("Cause:", "Example:")
        if word not in (rule.__doc__ or "")
    ]
    assert not lacks, f"The rule {kind} still lacks {join(lacks)}."
    fields = {name for _, name, _, _ in Formatter().parse(rule.fix)} - {None}
    assert fields <= {"service", "dependency"}, (
        f"The fix of {kind} may only have {{service}} and {{dependency}}."
    )
    assert 0 <= rule.harm <= 90, f"The harm of {kind} must be from 0 to 90."
    unknown = [other for other in rule.explains if other not in rules.REGISTRY]
    assert not unknown, f"The rule {kind} explains {join(unknown)}, which no rule finds. Correct `explains`."


@pytest.mark.parametrize(
    "module",
    [
        *("plans/planning", "plans/plan_choice", "progress/course", "progress/course_record"),
        *("signs/reading", "signs/sign", "reports/reporting"),
    ],
)
def test_a_shared_module_names_no_question_and_no_rule(module):
    source = (ROOT / "engine" / "assessment" / f"{module}.py").read_text()
    names = [*rules.REGISTRY.built_in(), *questions.REGISTRY.built_in()]
    assert not [n for n in names if re.search(rf'"{n}"|\b{n.upper().replace("-", "_")}\b', source)]


FLAPPING = """
from engine.assessment.questions import Question

class Flapping(Question):
    circumstance = "while {dependency} came and went"

    def scenarios(self, subject):
        return [[subject.timing.sampled("reset", subject.calls, 5)] * 2]

class Broken(SlowDown):
    def check(self, observation, history):
        return 1 / 0
"""
ASSESS = """
from dataclasses import replace
from engine.__main__ import main
from engine.assessment import Options
from engine.assessment.reports import formats
from engine.assessment.reports import reporting
from tests.support.records.applications import planned
from tests.support.records.assessed import Taken, assessed, shop_plan

assert main(["list", "plugins"]) == 0
plan = replace(shop_plan(), steps=planned(Options(only=("api -> db#flapping",))).steps)
assert plan.steps[0].questions == {"f0": "flapping", "f1": "flapping"}
print(formats.as_json(reporting.build_report(*assessed({"api -> db#flapping": Taken(slower=["browse"])}, plan))))
"""


@pytest.mark.slow
def test_the_rule_of_the_manual_and_a_question_of_another_package_give_a_finding(tmp_path, monkeypatch):
    manual = (ROOT / "docs" / "plugins.md").read_text()
    (example,) = (code for code in re.findall(r"(?s)```python\n(.*?)```", manual) if "(Rule)" in code)
    entries = "slow-down = acme:SlowDown\nbroken = acme:Broken"
    package(tmp_path, "acme", example + FLAPPING, rules=entries, questions="flapping = acme:Flapping")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    printed = subprocess.check_output([sys.executable, "-c", ASSESS], cwd=ROOT, text=True)
    found = Report.from_dict(json.loads(printed[printed.index("{") :]))
    assert [(f.key, f.text, f.severity) for f in found.findings] == [
        ("slow-down:api:db", "Journey browse took 22 times as long while db came and went.", "medium")
    ]
    assert found.not_tested[-1].reason.startswith("Rule broken of acme 1.0 failed unexpectedly, and the log")
    assert not found.complete
    assert "slow-down (medium): api → db" in formats.text(found), "this process lacks the package"


def test_an_unknown_question_and_an_unknown_kind_are_kept_and_shown():
    plan = replace(shop_plan(), steps=(step("api", "cache", ["down", "eclipse"]),))
    found = build_report(*assessed({"api -> cache#eclipse": Taken(failing=BOTH)}, plan))
    assert [answer.question for answer in found.matrix[0].answers] == ["down", "eclipse"]
    old = {"kind": "sunburn", "service": "api", "dependency": "cache", "step": "api -> cache#down"}
    compared = baseline.compare_with_baseline(
        found, baseline.parse_baseline(json.dumps({"findings": [old]}).encode())
    )
    assert not compared.fixed
    assert "The baseline has sunburn" in formats.text(compared)


@pytest.mark.slow
def test_deleting_an_effect_does_not_fix_its_finding():
    old, (plan, tries) = baseline.parse_baseline(formats.as_json(example_report()).encode()), assessed({})
    charge, others = old.findings[0], [with_effects(run, name="other") for run in tries]
    assert charge in baseline.compare_with_baseline(build_report(plan, tries), old).fixed
    compared = baseline.compare_with_baseline(build_report(plan, others), old)
    assert charge not in compared.fixed
    assert not reading.is_finding_fixed(charge, plan, others)
    assert "The baseline has duplicate-effect, and no run could rule it out" in formats.text(compared)
