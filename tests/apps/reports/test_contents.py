import csv
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from django.core.management import call_command
from django.core.management.base import CommandError
from django.template import Context, Template
from django.template.loader import render_to_string

from apps.reports import contents
from apps.reports.files import exports
from apps.reports.templatetags import figures
from apps.runs import services, transitions
from apps.runs.models import Injection, Run
from engine.formats.text import bound
from engine.history import read as read_history
from engine.judge.histories.stored_history import own_checker
from engine.judge.histories.story import stories
from engine.judge.result import Recovery, Result, not_started
from engine.records.events import Event
from tests.support import HISTORIES
from tests.support.dashboard import report_files
from tests.support.records import results
from tests.support.rows import factories

pytestmark = pytest.mark.django_db


@pytest.fixture(autouse=True)
def _state(settings, tmp_path: Path) -> None:
    settings.CHAOSBOARD_STATE = tmp_path
    settings.REDIS_URL = ""


def result(**parts: Any) -> dict[str, Any]:
    recovery = {"time_to_recover_from_injected": 2.0, "availability": 0.9, **parts.pop("recovery", {})}
    return {"verdict": "held", "headline": "It held.", "ending": "finished", "recovery": recovery, **parts}


def finished(experiment=None, stored: dict[str, Any] | None = None, events: Sequence[Event] = ()) -> Run:
    run = services.claim(factories.run(experiment).pk)
    transitions.store(run, events)
    services.finish(run, stored or result())
    return Run.objects.select_related("version__experiment", "target").get(pk=run.pk)


def interval(n: int, t: float) -> Event:
    probes = {"memory": {"good": 9, "total": 10, "p50": 0.001, "p99": 0.004, "max": 0.004}}
    return Event(n, t, "interval", {"t": t, "width": 1.0, "probes": probes, "nodes": {}, "ops": None})


def test_junit_says_why_a_run_did_not_start() -> None:
    reason = "1 of 1 node of cache unreachable. n1 at 10.0.0.1:6379: it wants a password."
    run = factories.run(
        state="done",
        ending="failed",
        verdict="unknown",
        headline=not_started(reason),
        result={"ending_reason": reason},
    )
    assert "unreachable\nn1 at 10.0.0.1:6379: it wants a password.<" in exports.as_junit(run)


def test_a_run_without_a_result_has_a_truthful_report() -> None:
    run = factories.run(
        state="done", ending="aborted", verdict="unknown", headline="Not started: aborted by ada"
    )
    report = contents.report(run)
    assert report.headline == "Not started: aborted by ada"
    assert (report.verdict, report.ending) == ("unknown", "aborted")
    assert report.recovery.time_to_recover_from_injected is None
    assert (report.clean, report.clean_text) == (True, "no faults injected")


def test_a_run_without_a_result_that_left_something_says_what() -> None:
    run = factories.run(state="done")
    Injection.objects.create(
        run=run, step="f0", node="n1", line="pause n1", state="stuck", text="pid 7 stopped"
    )
    assert contents.report(run).clean is False
    assert contents.report(run).clean_text == "pause n1: Rollback failed, pid 7 stopped"


def test_what_several_faults_say_alike_is_said_once() -> None:
    run = factories.run(state="done")
    for node, text in (("n1", "no rule is left"), ("n2", "no rule is left"), ("n3", "gone")):
        Injection.objects.create(run=run, step="f0", node=node, line=f"cut {node}", state="clean", text=text)
    assert (
        contents.report(run).clean_text
        == "cut n1 and cut n2: Rolled back, no rule is left; cut n3: Rolled back, gone"
    )


@pytest.mark.parametrize(
    ("written", "printed"),
    [
        (">= 99.9%", "≥ 99.9%"),
        ("availability >= 60%, p99 <= 200ms", "availability ≥ 60%, p99 ≤ 200 ms"),
        ("every acknowledged element is in the last read", "every acknowledged element is in the last read"),
        ("≤ 10.0 s from injected", "≤ 10.0 s from injected"),
    ],
)
def test_a_bound_is_printed_with_its_signs_and_spaces(written: str, printed: str) -> None:
    assert bound(written) == printed


def test_reports_do_not_change_what_is_stored() -> None:
    run = finished()
    contents.context(run)
    assert run.result == result()


def test_earlier_runs_are_those_of_the_same_experiment_newest_first() -> None:
    experiment = factories.experiment()
    first = finished(experiment)
    second = finished(experiment, result(verdict="violated"))
    finished(factories.experiment(factories.target("billing"), name="other"))
    last = finished(experiment)
    assert [
        (e["id"], e["verdict"], e["time_to_recover"], e["availability"]) for e in contents.earlier(last)
    ] == [
        (second.pk, "violated", 2.0, 0.9),
        (first.pk, "held", 2.0, 0.9),
    ]


def test_this_run_is_compared_with_the_median_of_the_earlier_ones() -> None:
    before = [{"time_to_recover": t, "availability": None} for t in (1.0, 2.0, 30.0, None)]
    assert contents.deltas(Result(), before) == []
    slow = Recovery(time_to_recover_from_injected=3.0, availability=0.9)
    worse = contents.deltas(Result(recovery=slow), before)
    assert worse == [{"name": "time_to_recover", "now": 3.0, "usual": 2.0, "runs": 3}]


def test_the_page_draws_from_the_stored_events() -> None:
    events = [*factories.notes(1, 1), interval(2, 0.0), interval(3, 1.0)]
    context = contents.context(finished(stored=result(faults=[results.fault()]), events=events))
    assert [e["n"] for e in context["report_data"]["events"]] == [1, 2, 3]
    assert context["report_data"]["faults"] == [results.fault(summary="")]


def test_what_people_noted_and_asked_for_while_it_ran_is_in_the_report() -> None:
    noted = Event(2, 3.25, "note", {"level": "info", "text": "it hums <b>", "by": "ada"})
    longer = Event(
        3, 4.0, "extension", {"what": "f0", "seconds": 4.0, "by": "bob", "text": "kill n1 lasts 4 s longer"}
    )
    context = contents.context(finished(events=[*factories.notes(1, 1), noted, longer]), with_notes=True)
    assert [(e["at"], e["data"]["by"]) for e in context["people_events"]] == [(3.25, "ada"), (4.0, "bob")]
    shown = render_to_string("reports/notes/_run_notes.html", context)
    assert "it hums &lt;b&gt;" in shown
    assert "kill n1 lasts 4 s longer" in shown


def test_the_report_page_and_its_json(client, django_user_model) -> None:
    ada = factories.user("ada", "viewer")
    client.force_login(ada, backend="django.contrib.auth.backends.ModelBackend")
    for run in (
        finished(events=[interval(1, 0.0)]),
        factories.run(factories.experiment(factories.target("b"), name="x"), state="done"),
    ):
        response = client.get(f"/runs/{run.pk}/report/")
        assert response.status_code == 200
        assert contents.report(run).headline in response.content.decode()
        assert client.get(f"/runs/{run.pk}/report.json").json()["name"] == run.name


def test_the_csv_of_intervals_has_a_row_an_interval_and_says_what_was_active(tmp_path: Path) -> None:
    fault = results.fault(line="pause n1", injected_at=1.2, healed_at=1.8)
    run = finished(
        stored=result(faults=[fault]), events=[interval(1, 0.0), interval(2, 1.0), interval(3, 2.0)]
    )
    rows = list(csv.DictReader(map(bytes.decode, exports.as_intervals(run))))
    assert [row["start"] for row in rows] == ["0.0", "1.0", "2.0"]
    assert [row["faults"] for row in rows] == ["", "pause n1", ""]
    assert rows[0]["memory good"] == "9"
    assert rows[0]["operations ok"] == ""


def test_the_intervals_are_read_while_their_csv_is_sent(admin_client, monkeypatch) -> None:
    monkeypatch.setattr(exports, "BATCH", 2)
    last = interval(5, 4.0)
    last.data["probes"]["late"] = {"good": 7}
    run = finished(events=[*(interval(n, n - 1.0) for n in range(1, 5)), last])
    lines = admin_client.get(f"/api/v1/runs/{run.pk}/report/intervals").streaming_content
    rows = csv.DictReader(map(bytes.decode, lines))
    assert next(rows)["late good"] == ""
    run.events.filter(n=3).delete()
    assert [(row["start"], row["late good"]) for row in rows] == [("1.0", ""), ("3.0", ""), ("4.0", "7")]


def test_html_needs_no_other_file_and_escapes(tmp_path: Path) -> None:
    file = tmp_path / "report.html"
    file.write_text(exports.as_html(finished(stored=result(headline="<script>"))))
    assert "&lt;script&gt;" in file.read_text()
    assert report_files.texts_of_html(file)["headline"] == "<script>"


def test_the_command_writes_the_file(tmp_path: Path, capsys) -> None:
    run = finished()
    out = tmp_path / "report.json"
    call_command("export_report", run.pk, format="json", output=str(out))
    assert json.loads(out.read_text())["headline"] == "It held."
    with pytest.raises(CommandError, match="There is no run 99"):
        call_command("export_report", 99, format="json", output=str(out))
    with pytest.raises(CommandError, match="cannot be written"):
        call_command("export_report", run.pk, format="csv", output=str(tmp_path / "no" / "file"))


def test_when_it_was_gone_and_when_traffic_went_again_are_told_as_two_times(client, admin_user) -> None:
    again = {"of": "n1", "stopped": True, "resumed_at": 12.73, "after": 0.42, "uncertainty": 0.1}
    fault = results.fault(line="cut n1 off", traffic=[again], healing_at=12.3, healed_at=12.31)
    run = finished(stored=result(faults=[fault]))
    sentence = "Rolled back at 12.31 s; traffic to n1 resumed 420 ms later"
    client.force_login(admin_user)
    assert sentence in client.get(f"/runs/{run.pk}/report/").content.decode()
    assert sentence in exports.as_html(run)
    assert json.loads(exports.as_json(run))["faults"][0]["traffic"] == [again]


def violated_story() -> dict[str, Any]:
    history = read_history(HISTORIES / "register/old-value-again.violated.jsonl")
    return stories(history, own_checker("register").check(history).findings)[0].to_dict()


def test_a_violation_is_told_and_drawn_with_the_fault_in_the_report_and_in_its_file() -> None:
    check = {
        "name": "linearizable",
        "verdict": "violated",
        "headline": "no order",
        "stories": [violated_story()],
    }
    fault = results.fault(line="cut n1", injected_at=0.002, healed_at=0.006)
    run = finished(stored=result(verdict="violated", checks=[check], faults=[fault], duration=0.01))
    (told,) = contents.context(run)["violations"]
    assert [band.label for band in told.timeline.bands] == ["cut n1"]
    html = render_to_string("reports/report.html", contents.context(run))
    assert "although client 1 had already been told that 2 was written" in html
    assert 'id="op-6"' in html
    assert "client 1 had already been told that 2 was written" in exports.as_html(run)


def test_the_first_violation_is_drawn_while_the_run_goes_on(client, django_user_model) -> None:
    ada = factories.user("ada", "viewer")
    client.force_login(ada, backend="django.contrib.auth.backends.ModelBackend")
    run = services.claim(factories.run().pk)
    assert client.get(f"/runs/{run.pk}/violation/").status_code == 404
    op = {"index": 0, "process": 1, "type": "ok", "f": "write", "value": 9, "result": 9}
    ops = [
        op | {"invoked": 1.0, "completed": 1.1},
        op
        | {
            "index": 2,
            "process": 3,
            "f": "read",
            "value": None,
            "result": 7,
            "invoked": 1.2,
            "completed": 1.3,
        },
    ]
    transitions.store(run, [
        Event(1, 0.9, "fault", {"id": "f0", "fault": "pause", "line": "pause n1", "nodes": ["n1"], "state": "active",
                                "text": ""}),
        Event(2, 1.3, "violation", {"checker": "linearizable", "kind": "not linearizable", "why": "", "operations": ops}),
    ])  # fmt: skip
    html = client.get(f"/runs/{run.pk}/violation/").content.decode()
    assert "Client 3 read 7 at 1.3000 s, although client 1 had already been told that 9 was written" in html
    assert "pause n1" in html
    assert "<html" not in html


def test_a_key_that_a_result_does_not_have_is_shown_as_not_measured() -> None:
    shown = Template("{% load figures %}{{ a.b|seconds }} {{ a.b|count }} {{ a.b|percent }} {{ a.b|moment }}")
    assert shown.render(Context({"a": {}})) == "– – – –"


def test_the_data_of_a_page_cannot_end_its_script() -> None:
    told = {"line": "</script><b>&amp;", "bad": float("nan")}
    shown = figures.data_script(told, "run-data")
    assert shown.count("<") == 2
    assert json.loads(shown.partition(">")[2].removesuffix("</script>")) == {**told, "bad": None}


def test_a_report_begins_with_the_cause_and_folds_what_passed() -> None:
    cause = {"what": "GET /books", "node": "b1", "at": 2.5, "error": "<b>no</b>", "fault": "pause n1"}
    stored = result(
        verdict="violated",
        headline="Not recovered within 5 s",
        causes=[{**cause, "fault_active": True}],
        evidence=[results.judgement("effect", "unknown", measured="hit 0 requests")],
        expectations=[
            results.judgement("recovers", "violated", headline="Not recovered within 5 s"),
            *(results.judgement(name, "held") for name in ("p99", "clean")),
        ],
    )
    run = finished(stored=stored, events=[interval(1, 0.0)])
    page = exports.as_html(run)
    headings = [page.index(f">{name}</") for name in ("Timeline", "Logs and stacks", "Why it failed")]
    assert headings == sorted(headings)
    assert "GET /books on b1 failed at 0:02.5, during" in page
    assert "<code>&lt;b&gt;no&lt;/b&gt;</code>" in page
    assert page.index("Recovery time") < page.index("Passed expectations") < page.index("P99")
    assert '<error type="unknown" message="expected to pass; measured hit 0 requests"' in exports.as_junit(
        run
    )
    assert 'name="Evidence: Fault took effect"' in exports.as_junit(run)


def test_a_refused_run_is_not_called_an_error_of_chaosboard() -> None:
    stored = result(verdict="unknown", ending="failed", started=False, headline="Not started: writes fail")
    page = exports.as_html(finished(stored=stored))
    assert "No fault was injected." in page
    assert "Errored" not in page


def test_the_charts_tell_the_probes_of_one_service_apart() -> None:
    probes = (
        Recovery(probe="tcp"),
        *(Recovery("shop", name, request=f"GET /{name}") for name in ("health", "books")),
    )
    labels = contents.probe_labels(Result(target="db", probes=probes))
    assert labels == {"tcp": "db", "health": "shop: GET /health", "books": "shop: GET /books"}
