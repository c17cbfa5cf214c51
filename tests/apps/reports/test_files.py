"""The files of reports: of two real runs, opened by other programs and compared with the database."""

import shutil
import subprocess
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from django.core.management import call_command

from apps.reports import charts, contents, figures
from apps.reports.files import exports, pdf
from apps.reports.files.rendering import process
from apps.reports.spread import spread
from apps.runs import services
from apps.runs.models import Run
from engine import undo
from engine.assessment.advice.next_steps import list_next_steps
from engine.errors import Refused
from engine.faults import REGISTRY as FAULTS
from engine.judge.headline import reasons
from engine.judge.result import Result
from tests.support.dashboard import report_files
from tests.support.records import results
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
EXPORTED = ("json", "csv", "junit", "html", "pdf-full")


def performed(**parts: Any) -> Run:
    run = factories.run(factories.experiment(factories.target(parts["name"]), **parts))
    services.execute(run.pk)
    run.refresh_from_db()
    return run


@pytest.mark.systems
@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize(
    ("verdict", "parts"),
    [
        pytest.param("held", {"name": "quiet", "expect": {"recover_within": "5s"}}, marks=pytest.mark.sweep),
        (
            "violated",
            {
                "name": "loud",
                "faults": [{"at": "0s", "for": "1s", "kill": {"nodes": "all"}}],
                "expect": {"recover_within": "1ms", "availability": ">= 100%"},
                "recovery": {"timeout": "3s", "stable": "300ms"},
            },
        ),
    ],
)
def test_every_file_of_a_real_run_has_the_figures_of_the_database(
    verdict: str, parts: dict[str, Any], tmp_path: Path, settings: Any
) -> None:
    if not shutil.which("pdftotext"):
        pytest.fail("pdftotext is missing: install poppler-utils")
    settings.REDIS_URL = ""
    run = performed(**parts)
    assert run.verdict == verdict, run.headline
    for form in EXPORTED:
        call_command("export_report", run.pk, format=form, output=str(tmp_path / f"run.{form}"))
    assert list(report_files.differences(run.result, tmp_path)) == []
    assert report_files.pages_of_pdf(tmp_path / "run.pdf-full", tmp_path)
    assert report_files.letters_alone(tmp_path / "run.pdf-full") == []
    assert undo.records(tmp_path) == []
    assert FAULTS.get("pause")


@pytest.mark.systems
@pytest.mark.django_db(transaction=True)
def test_the_files_of_a_run_tell_which_watched_service_the_fault_reached(
    tmp_path: Path, settings: Any
) -> None:
    settings.REDIS_URL = ""
    settings.CHAOSBOARD_STATE = tmp_path
    database, shop, mail = (factories.target(name) for name in ("db", "shop", "mail"))
    shop.depends_on.add(database)
    shop.nodes.exclude(name="shop-n1").delete()
    shop.nodes.update(name="db-n1", control_params={"cluster": "db"})  # down whenever that node is
    run = factories.run(
        factories.experiment(
            database,
            faults=[{"at": "0s", "for": "1s", "kill": {"nodes": ["db-n1"]}}],
            steady_state=[{"probe": {"memory": {"nodes": "any"}}, "tolerance": {"availability": ">= 60%"}}],
            watch=["dependents", {"service": "mail", "expect": {"recover_within": "1s"}}],
            expect={"availability": ">= 99.9%"},
        )
    )
    services.execute(run.pk)
    run.refresh_from_db()
    assert run.verdict == "violated", run.headline
    assert any(reason.startswith("shop: availability ") for reason in reasons(contents.report(run)))
    rows = spread(contents.report(run))
    assert [(row.service, row.out_at is None) for row in rows] == [
        ("shop", False),
        (database.name, True),
        (mail.name, True),
    ]
    for form in EXPORTED:
        call_command("export_report", run.pk, format=form, output=str(tmp_path / f"run.{form}"))
    assert list(report_files.differences(run.result, tmp_path)) == []
    cases = list(ElementTree.parse(tmp_path / "run.junit").iter("testcase"))
    names = [case.get("name") for case in cases]
    assert len(set(names)) == len(names)
    failed = [case.get("name") for case in cases if case.find("failure") is not None]
    assert failed == ["shop: Availability", "Evidence: Expectations met"]
    page = (tmp_path / "run.html").read_text()
    assert 'data-strip="mail"' in page
    assert "→ shop → health checks failed" in page


@pytest.mark.systems
def test_a_pdf_gets_no_second_page_for_a_few_lines(monkeypatch: pytest.MonkeyPatch) -> None:
    def pages(millimeters: int) -> int:
        """A page has room for 267 mm."""
        body = f'<div style="height: {millimeters}mm"></div><p>The last line</p>'
        monkeypatch.setattr(pdf, "render_to_string", lambda *_: f"<html><body>{body}</body></html>")
        return subprocess.check_output(["pdftotext", "-", "-"], input=pdf.as_pdf({})).count(b"\f")

    assert pages(266) == 1


# Figures


def report(**parts: Any) -> Result:
    return Result.from_dict({"ending": "finished", "clean": True, **parts})


def test_every_figure_has_a_key_of_its_own() -> None:
    fault = results.fault(state="stuck", healed_at=None)
    keys = [one.key for one in figures.figures(report(faults=[fault, fault]))]
    assert len(keys) == len(set(keys))


@pytest.mark.django_db
def test_a_spreadsheet_takes_no_text_of_a_csv_for_a_formula(state: Path) -> None:
    run = factories.run(state="done", headline="=1+1")
    assert "'=1+1" in b"".join(exports.as_csv(run)).decode()


@pytest.mark.django_db
@pytest.mark.parametrize("verdict", ["unknown", "violated"])
def test_junit_never_passes_what_did_not_hold(state: Path, tmp_path: Path, verdict: str) -> None:
    stored = {"verdict": verdict, "headline": "a control \x07 sign & <tags>", "ending": "finished"}
    run = factories.run(state="done", result=stored)
    file = tmp_path / "run.junit"
    file.write_text(exports.as_junit(run))
    assert report_files.of_junit(file)["verdict"] == verdict


@pytest.fixture
def without_pango(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next renderer fails as WeasyPrint does on such a host."""
    failure = "print('Read the installation steps')\nraise OSError('cannot load library libpango-1.0-0')"
    (tmp_path / "weasyprint.py").write_text(failure)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    process.stop_renderer()


@pytest.mark.django_db
@pytest.mark.usefixtures("without_pango")
def test_where_pango_is_missing_the_remedy_is_said(state: Path) -> None:
    with pytest.raises(Refused, match="Install libpango"):
        exports.as_pdf(factories.run(state="done"))


@pytest.mark.django_db
@pytest.mark.usefixtures("without_pango")
def test_a_pdf_fetches_what_it_lacks_or_says_why_not(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run = factories.run(state="done")
    monkeypatch.setenv("CHAOSBOARD_FETCH", "off")
    monkeypatch.setattr(pdf.apt, "available", lambda: True)
    monkeypatch.setattr(
        pdf.programs, "PANGO", pdf.programs.Program("Pango", ("no-pango",), "libpangoft2-1.0-0")
    )
    with pytest.raises(Refused, match="Can't get Pango: CHAOSBOARD_FETCH is off"):
        exports.as_pdf(run)
    monkeypatch.setattr(pdf, "find_spec", lambda name: None)
    with pytest.raises(Refused, match=r"WeasyPrint is not installed\. .+ Run `make install`"):
        exports.as_pdf(run)


# Charts


def intervals(values: list[float]) -> list[dict[str, Any]]:
    return [
        {
            "t": i * 0.1,
            "width": 0.1,
            "probes": {"p": {"good": 1, "total": 1, "p50": v, "p99": v}},
            "ops": None,
        }
        for i, v in enumerate(values)
    ]


def test_a_long_run_is_drawn_with_few_points_and_all_its_peaks() -> None:
    values = [0.001] * 50_000
    values[31_337] = 0.9
    _, latency = charts.charts(intervals(values), [], None)
    points = latency.traces[1].points
    assert len(points) <= charts.POINTS + 2
    assert max(v for _, v in points if v is not None) == 900.0
    assert len(latency.svg) < 40_000


def test_a_chart_shows_when_it_was_hurt_and_escapes_names() -> None:
    fault = results.fault(line="<b>cut</b>", injected_at=0.1, healed_at=None)
    svg = charts.charts(intervals([0.1] * 5), report(faults=[fault]).faults, 0.5)[0].svg
    assert "&lt;b&gt;cut&lt;/b&gt;" in svg
    assert "<b>" not in svg


def test_a_line_says_when_it_was_steady_again_in_words_only_once() -> None:
    drawn = charts.charts(intervals([0.1] * 5), [], 0.5, charts.Moment(0.3, "recovered +200 ms"))
    assert ["recovered +200 ms" in chart.svg for chart in drawn] == [True, False]
    assert all(chart.svg.count('class="back"') == 1 for chart in drawn)


@pytest.mark.parametrize(
    ("begun", "recovery", "says"),
    [
        ([10.0], {"broken": True}, charts.Moment(12.0, "recovered")),
        ([10.0], {"broken": True, "own_wait": 1.5}, charts.Moment(13.5, "recovered")),
        ([10.0], {"broken": False}, None),
        ([10.0], {"broken": True, "time_to_recover_from_injected": None}, None),
        ([10.0, 20.0], {"broken": True}, None),
        ([], {"broken": True}, None),
    ],
)
def test_one_moment_stands_for_the_recovery_from_one_fault(
    begun: list[float], recovery: dict[str, Any], says: charts.Moment | None
) -> None:
    result = report(
        faults=[results.fault(injected_at=at) for at in begun],
        recovery={"time_to_recover_from_injected": 2.0, **recovery},
    )
    assert contents.steady_again(result) == says


def test_nothing_measured_draws_nothing() -> None:
    assert charts.charts([], [], None) == []


# What to try next


def words(
    found: Result,
    kind: str = "redis",
    tested: tuple[str, ...] = ("kill", "pause", "partition", "latency"),
) -> str:
    return " ".join(one.words + one.code for one in list_next_steps(found, kind, tested))


def test_lost_writes_lead_to_what_makes_that_store_keep_them() -> None:
    lost = report(verdict="violated", operations={"acknowledged": 9, "lost": 3})
    assert "min-replicas-to-write" in words(lost)
    assert "check how many replicas have it" in words(lost)
    assert "synchronous_standby_names" in words(lost, "postgres")


@pytest.mark.parametrize(("checker", "told"), [("set", True), ("bank", False)])
def test_only_a_workload_that_counts_lost_writes_misses_their_count(checker, told) -> None:
    checks = [results.judgement(checker, "held")]
    found = report(operations={"acknowledged": 9, "lost": None}, checks=checks)
    assert ("Lost writes not checked" in words(found)) == told


def test_faults_that_were_never_tried_are_named_where_the_service_can_suffer_them() -> None:
    held = report(verdict="held", operations={"acknowledged": 9, "lost": 0})
    found = list_next_steps(held, "redis", ("kill",), ("kill", "pause"))
    assert [one.fault for one in found] == ["pause"]
    assert "more load" in words(held)


def test_an_application_is_told_to_assess_instead_of_trying_each_fault() -> None:
    (tip,) = list_next_steps(report(verdict="held"), "http", ("kill",), entry="shop")
    assert (tip.words.startswith("Assess the application "), tip.assess) == (True, True)


def test_a_run_that_was_stopped_or_left_something_says_so_first() -> None:
    assert list_next_steps(report(ending="aborted"), "http", ())[0].words.startswith("The run stopped early")
    assert list_next_steps(report(clean=False), "http", ())[0].words.startswith("Rollback not verified")


def test_a_single_node_gets_no_advice_about_others() -> None:
    slow = report(
        recovery={"broken": True, "time_to_detect": 0.1, "time_to_recover_from_injected": 9.0},
        expectations=[
            results.judgement("recovers", "violated"),
            results.judgement("availability", "violated"),
        ],
        operations={"attempted": 0, "acknowledged": 0, "lost": None},
    )
    words = [tip.words for tip in list_next_steps(slow, "postgres", (), nodes=["db"])]
    assert words[0] == "Speed up the restart, or add a node for failover."
    assert not [tip for tip in words if "another node" in tip or "partition" in tip or "writes" in tip]


def test_only_a_service_that_replaced_a_leader_is_told_of_failing_over() -> None:
    recovery = {"broken": True, "time_to_detect": 0.1, "time_to_recover_from_injected": 9.0}
    change = {"lost_at": 1.0, "elected_at": 8.0, "from": "n1", "to": "n2"}
    nodes = ["n1", "n2"]

    def told(**more: Any) -> str:
        found = list_next_steps(report(recovery=recovery, **more), "redis", (), nodes=nodes)
        return " ".join(tip.words for tip in found)

    assert "failover" in told(leader_changes=[change])
    assert "failover" not in told()  # no leader, or the same one all the time
    paused = results.fault(nodes=nodes)
    assert "failover" not in told(leader_changes=[change], faults=[paused])  # no other node was left


def test_a_workload_is_recommended_only_where_a_client_keeps_data() -> None:
    unused = report(faults=[results.fault()])
    assert "No workload ran" in words(unused, "etcd")
    assert "No workload ran" not in words(unused, "http")
