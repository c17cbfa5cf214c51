"""The figures, the cause and the timeline at the top of a report."""

import re
from dataclasses import replace

import pytest
from django.test import Client

from apps.reports import contents, services
from apps.reports.files import exports
from apps.reports.page.statuses import DOWN, PARTLY, Span
from apps.reports.page.timeline import Row, _row_note
from apps.runs.models import Run
from apps.targets.pages import colors
from engine.judge.result import Cause, Fault, Operations, Outage, Recovery, Result, Users
from engine.judge.users import tiles
from engine.records.events import Event
from engine.records.verdict import Judgement, Verdict
from tests.apps.reports.test_contents import _state, finished
from tests.apps.reports.test_evidence import words
from tests.support.rows import factories, planted

__all__ = ["_state"]
pytestmark = pytest.mark.django_db

# The kill was planned for 2 s and came at 4 s. Users were back at 12 s, of which chaosboard waited 2 s for a supervisor.
OUTAGE = Recovery(
    broken=True,
    time_to_recover_from_injected=6.0,
    own_wait=2.0,
    recovered_at=12.0,
    availability=0.6,
    outages=(Outage(4.0, 12.0, 8.0, 0.1),),
)
USERS = replace(OUTAGE, service="nginx", probe="nginx")
STRAY = Recovery("mail", "mail", availability=0.99, outages=(Outage(18.0, 18.1, 0.1, 0.1),))
PROBES = (replace(OUTAGE, probe="orders"), replace(OUTAGE, service="shop", probe="shop"), USERS, STRAY)
FAILED = Result(
    Verdict.VIOLATED,
    "Users got errors for 6.00 s when n1 was killed",
    "finished",
    faults=(Fault("f0", "kill", "kill n1", ("n1",), "clean", "", 4.0, 9.0, 10.0, 2.0, summary="n1 killed"),),
    expectations=(Judgement("users recover", Verdict.VIOLATED, "Recovery took 6.00 s (limit 5 s)", "≤ 5 s"),),
    causes=(Cause("PING", 4.0, "refused"), Cause("GET /", 4.1, "status 502", "nginx")),
    probes=PROBES,
    services=PROBES,
    nodes=(replace(OUTAGE, node="n1", time_to_recover_from_injected=14.0, recovered_at=20.0),),
    impact="down",
    users=Users("entry", ("nginx",), USERS, 50, 49, p99=5.0, usual_p99=0.094, faults=("f0",)),
)


def stored(result: Result, experiment: object = None) -> Run:
    calls = {"shop": ["orders", "mail"], "nginx": ["shop"], "mail": []}
    watched = [{"name": name, "depends_on": called} for name, called in calls.items()]
    events = [Event(1, 0.0, "run", {"nodes": ["n1", "n2"], "watched": watched, "probes": []})]
    up = {"good": 1, "total": 1, "p50": 0.01, "p99": 0.01}
    for t in range(20):
        hit = {"good": 0, "total": 1, "p50": None, "p99": None, "failed_after": 5.01} if 4 <= t < 12 else up
        probes = {"orders": hit, "shop": hit, "nginx": hit, "mail": up}
        data = {"t": t, "width": 1.0, "probes": probes, "nodes": {"n1": hit, "n2": up}}
        events.append(Event(t + 2, t, "interval", data))
    return finished(experiment, result.to_dict(), events)


def part(page: str, attribute: str, tag: str = "div") -> str:
    return words(page.partition(attribute)[2].partition(">")[2].partition(f"</{tag}>")[0])


@pytest.mark.slow
def test_each_form_of_a_report_begins_with_the_same_figures_and_cause(admin_client: Client) -> None:
    experiment = factories.experiment()
    stored(replace(FAILED, users=Users("entry", ("nginx",), Recovery(availability=1.0))), experiment)
    run = stored(FAILED, experiment)
    shared = services.share(run, 1, "ada").get_absolute_url()
    for address in (f"/runs/{run.pk}/", f"/runs/{run.pk}/report/html", shared):
        page = admin_client.get(address).text
        assert [part(page, f'data-figure="{key}"') for key in ("recovery", "failed", "latency", "lost")] == [
            "Recovery time 6.00 s plus 2.00 s waiting for a restart · limit 5 s",
            "Failed requests during and after the fault 98.0% 49 of 50 health checks",
            "Latency, p99 during and after the fault Not measured only 1 request succeeded",
            "Lost writes Not measured needs a Check data experiment",
        ]
        assert "in orders. First error: status 502 Fix: " in part(page, 'id="next-step"', "section")
        analysis = part(page, 'id="explanation"', "section")
        assert "last run: no outage · node n1 down 16.0 s" in analysis
        assert analysis.startswith(
            "Analysis Why it failed Recovery took 6.00 s (limit 5 s). "
            "Sequence n1 killed → shop → nginx → users got errors First error: status 502 (GET /) "
            "Finding High Recovery too slow in orders "
        )
        assert page.index('id="details"') < page.index("2.00 s later than planned")
        assert "mail – No outagefailed checks outside the fault" in words(page)


def test_the_timeline_has_a_strip_for_each_service_and_real_times() -> None:
    timeline = contents.context(stored(FAILED))["timeline"]
    assert [(strip.name, strip.note) for strip in timeline.strips] == [
        *((name, "down 8.00 s") for name in ("Users", "nginx", "shop", "orders")),
        ("n1", "down 16.0 s"),
        ("n2", "checks stayed up"),
        ("mail", "checks stayed up"),
    ]
    assert re.match(r"M200.0 \S+h250.0v", timeline.windows)  # 50 units are one second
    assert re.match(r"M200.0 \S+h400.0v", timeline.strips[0].paths["down"])
    assert re.match(r"M450.0 \S+h50.0v", timeline.rollbacks)
    assert timeline.recovered.startswith("M600.0 ")
    assert timeline.top == "5 s"


@pytest.mark.parametrize(("end", "is_listed"), [(12.4, False), (20.0, True)])
def test_the_timeline_lists_the_node_of_another_service_only_if_it_differs_from_that_service(
    end: float, is_listed: bool
) -> None:
    faults = (*FAILED.faults, replace(FAILED.faults[0], id="f1", service="shop", nodes=("s1",)))
    node = replace(OUTAGE, service="shop", node="s1", outages=(Outage(4.0, end, end - 4.0, 0.1),))
    timeline = contents.context(stored(replace(FAILED, faults=faults, nodes=(node,))))["timeline"]
    assert ("s1" in [strip.name for strip in timeline.strips]) == is_listed


def test_a_service_whose_nodes_are_down_is_not_called_slower() -> None:
    row = Row("service", "orders", [Span(PARTLY, 0.0, 20.0)], Recovery(probe="orders"))
    result = replace(FAILED, target="orders")
    assert (_row_note(row, result), _row_note(row, replace(result, nodes=()))) == ("partly down", "slower")


@pytest.mark.parametrize(
    ("timed_out", "failures", "note"), [(0, 16.0, "down 16.0 s"), (2, 16.7, "16.7 s with timeouts")]
)
def test_errors_get_one_figure_and_a_longer_time_says_what_it_includes(
    timed_out: int, failures: float, note: str
) -> None:
    """The first request that failed was sent 0.9 s after the fault."""
    outage = Outage(4.9, 20.9, 16.0, 0.5)
    recovery = replace(
        USERS,
        time_to_recover_from_injected=16.9,
        own_wait=0.0,
        recovered_at=20.9,
        outages=(outage,),
        uncertainty=0.5,
    )
    users = Users(
        "journeys", (), recovery, 40, 32, timed_out=timed_out, errors_lasted=16.0, failures_lasted=failures
    )
    result = replace(FAILED, users=users, started=True)

    assert _row_note(Row("users", "Users", [Span(DOWN, 4.9, 20.9)], recovery), result) == note
    assert tiles(result)["recovery"].notes[0].startswith("from the fault to the first good answer")


def test_the_timeline_shows_how_long_a_fault_really_lasted() -> None:
    result = replace(FAILED, faults=(replace(FAILED.faults[0], ended_at=9.8),))
    assert [label.text for label in contents.context(stored(result))["timeline"].labels] == [
        "n1 killed, 5.80 s"
    ]


def test_the_server_words_the_figures_of_an_active_run(admin_client: Client) -> None:
    run = factories.run(factories.experiment(), state="running")
    fault = {"id": "f0", "fault": "kill", "line": "kill n1", "nodes": ["n1"], "state": "active", "text": ""}
    checks = {"good": 1, "total": 4, "p99": 0.01, "failed_after": 0.01}
    events = [
        ("run", {"probes": [{"name": "vote", "kind": "journey"}]}),
        ("fault", fault),
        ("interval", {"t": 2, "width": 1.0, "probes": {"vote": checks}}),
    ]
    for n, (kind, data) in enumerate(events):
        run.events.create(n=n + 1, at=n, kind=kind, data=data)
    page = admin_client.get(f"/runs/{run.pk}/figures/").text
    assert part(page, 'data-figure="failed"') == "Failed requests during the fault 75.0% 3 of 4 requests"
    assert part(page, 'data-figure="lost"') == "Lost writes – known when the run ends"


def test_users_who_were_only_slower_are_told_for_how_long() -> None:
    users = Users("entry", ("nginx",), Recovery(availability=1.0), slow_time=10.2)
    page = exports.as_html(stored(replace(FAILED, impact="slower", users=users)))
    assert "No outage but requests were slower for 10.2 s" in part(page, 'data-figure="recovery"')


def test_a_failed_run_never_calls_users_unaffected() -> None:
    users = Users("entry", ("nginx",), Recovery(availability=1.0))
    page = exports.as_html(stored(replace(FAILED, impact="unaffected", users=users)))
    assert 'class="pill unknown" data-impact="unaffected">No failed requests' in page
    assert "No outage for users" in part(page, 'data-figure="recovery"')


def test_the_nodes_of_a_slowed_service_are_not_drawn_as_up() -> None:
    slowed = replace(FAILED, impact="slower", probes=(Recovery(probe="orders"),), nodes=())
    assert [strip.name for strip in contents.context(stored(slowed))["timeline"].strips] == [
        "Users",
        "orders",
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"verdict": Verdict.HELD}, "Why it passed Users were affected, but the limits"),
        (
            {"verdict": Verdict.HELD, "checks": (Judgement("linearizable", Verdict.HELD, ""),)},
            "Why it passed No read was stale.",
        ),
        (
            {"verdict": Verdict.UNKNOWN, "ending": "aborted"},
            "Aborted The fault was rolled back. The figures cover only",
        ),
        (
            {"verdict": Verdict.UNKNOWN, "expectations": (Judgement("in effect", Verdict.UNKNOWN, "Hit 0"),)},
            "Missing evidence Hit 0.",
        ),
        (
            vars(Result(started=False, ending_reason="n1 is down. Start it.")),
            "Not started No fault was injected. Start it.",
        ),
        ({"impact": "unaffected"}, "health checks of shop and nginx failed for up to 8.00 s → the requests"),
        ({"operations": Operations(acknowledged=9, lost=3)}, "writes that it had acknowledged Finding"),
        (
            {"measurements": planted.in_result("orders", "prices")["measurements"]},
            "8 of 9 threads of n1 waited at prices.py:41",
        ),
    ],
)
def test_each_outcome_is_explained(changes: dict[str, object], said: str) -> None:
    assert said in part(exports.as_html(stored(replace(FAILED, **changes))), 'id="explanation"', "section")


def test_a_service_keeps_its_color_whatever_its_place_in_a_run() -> None:
    experiment, shop = factories.experiment(), factories.target("shop")
    for probes in (PROBES, PROBES[::-1]):
        context = contents.context(stored(replace(FAILED, probes=probes), experiment))
        on_paper = {trace.name: trace.kind for trace in context["charts"][1].traces}
        assert on_paper["shop"] == context["report_data"]["tones"]["shop"] == colors.tone(shop.pk)


def test_a_fault_that_never_began_is_not_said_to_have_spared_users(admin_client: Client) -> None:
    fault = Fault("f0", "latency", "delay n1", ("n1",), "clean", "", 4.0, 9.0, 9.1, summary="n1 slowed down")
    experiment = factories.experiment()

    def page(effect: Verdict, measured: str) -> str:
        evidence = (Judgement("effect", effect, ""),)
        result = Result(Verdict.UNKNOWN, "Run error", "failed", evidence=evidence, impact="unaffected")
        run = stored(replace(result, faults=(replace(fault, effect=measured),)), experiment)
        return admin_client.get(f"/runs/{run.pk}/").text

    assert "still succeeded" in page(Verdict.HELD, "hit 9 packets")
    assert "still succeeded" not in page(Verdict.UNKNOWN, "")
