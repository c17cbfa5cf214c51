"""`python -m engine assess`: its input, its exit status, and how it stops and resumes."""

import json
import re
import signal
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from engine.__main__ import main
from engine.assessment import Options, Step, Try
from engine.assessment.commands import handover
from engine.assessment.plan_parts import CHECK, FullPlan
from engine.assessment.plans import planning
from engine.assessment.signs import tipping
from engine.drivers.process import Process
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.formats.document import dump
from engine.judge.result import Result
from engine.records.causes import aborts
from engine.records.verdict import Verdict
from engine.run.commands import assess_command, assess_file
from engine.run.commands.assess_file import Described
from engine.run.commands.assess_progress import print_plan, print_short_plan
from engine.runtime.terminal.status import Status
from engine.target import Target
from tests.engine.assessment.test_course import CACHE, DB, REFUSED, STUCK, driven, small_plan
from tests.support.harness.patience import bear_stalls
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, Taken, tried
from tests.support.runs.wardens import end_warden

SIMULATED = {"name": "sim", "kind": "memory", "nodes": [{"address": "127.0.0.1:1", "driver": {"memory": {}}}]}
LIMIT = {"tolerance": {"availability": "< 20%"}, "over": "1s"}
GUARDED: dict[str, Any] = {
    "targets": [{**SIMULATED, "name": "web", "kind": "http", "depends_on": ["sim"]}, SIMULATED],
    "connection": {"path": "/ready"},
    "journeys": [{"name": "order", "steps": [{"get": "/"}]}],
    "abort_when": [{"journey": "order", **LIMIT}, {"probe": "http", **LIMIT}],
}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.yaml").write_text(json.dumps({"targets": [SIMULATED]}))
    handler = signal.getsignal(signal.SIGTERM)
    yield tmp_path
    signal.signal(signal.SIGTERM, handler)


def assess(*words: str) -> int:
    return main(["assess", "app.yaml", *words])


def replay(monkeypatch: pytest.MonkeyPatch, tries: list[Try]) -> None:
    """The next runs have these results, and are removed from the list."""

    def run(step: Step, *_: Any) -> Try:
        assert step.key == tries[0].step
        return tries.pop(0)

    monkeypatch.setattr(assess_command, "_watch_calls_and_plan", lambda *_, **__: small_plan())
    monkeypatch.setattr(assess_command, "_run_step", run)


def test_a_dry_run_shows_the_plan_and_runs_nothing(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert assess("--dry-run") == 0
    said = capsys.readouterr().out
    assert "1 step with 1 fault" in said
    assert "Kills nodes of sim." in said
    assert "sim has no journey" in said
    assert not (folder / "runs").exists()


def test_a_dependency_is_killed_only_while_it_is_marked_as_stateless(
    folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    services = [
        {**SIMULATED, "name": "web", "depends_on": ["memo"]},
        {**SIMULATED, "name": "memo", "kind": "tcp"},
    ]
    (folder / "app.yaml").write_text(json.dumps({"target": "web", "targets": services}))
    only = ("--only", "memo#node-killed")
    assert assess("--dry-run", *only) == 0
    assert "add `stateless: true`" in capsys.readouterr().out
    assert assess("--dry-run", "--stateless", "meno") == 3
    assert "There is no service meno" in capsys.readouterr().err

    monkeypatch.setattr(assess_command, "_run_step", Mock(side_effect=KeyboardInterrupt))
    assess("--stateless", "memo", *only)
    assert "Kills nodes of memo." in capsys.readouterr().out
    assert assess("--resume") == 3
    assert "whether memo keeps data in memory" in capsys.readouterr().err


def test_a_dry_run_plans_for_nodes_that_it_does_not_start(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node = {"address": "127.0.0.1:1", "driver": {"process": {"command": ["touch", str(folder / "started")]}}}
    (folder / "app.yaml").write_text(json.dumps({"targets": [{"name": "web", "nodes": [node]}]}))
    assert assess("--dry-run") == 0
    assert "1 step with 1 fault" in capsys.readouterr().out
    assert not (folder / "started").exists()


@pytest.mark.parametrize(
    ("text", "words", "error"),
    [
        ("[]", [], "must be a mapping with `targets`, not a list"),
        ("targets: [{}]\nfail_on: risks", [], "line 2, fail_on: Use findings or defects."),
        ("target: shop", [], "targets: Describe the entry service"),
        (
            "target: shop\ntargets: [{name: web, nodes: [{address: 'a:1'}]}]",
            [],
            "line 1, target: 'shop' is not",
        ),
        (json.dumps({**GUARDED, "abort_when": [{"journey": "ordr", **LIMIT}]}), [], "did you mean 'order'"),
        (None, ["--json", "none/out.json"], "--json: Can't write none/out.json"),
        (None, ["--pdf", "out.pdf"], "Use `chaosboard assess`"),
        (None, ["--baseline", "app.yaml"], "app.yaml"),
        (None, ["--only", "simm"], "did you mean 'sim'"),
        (None, ["--wait", "5"], "--wait: "),
        (None, ["--resume"], "has not been assessed here"),
        (None, ["--resume", "--only", "sim"], "This option continues the earlier plan unchanged"),
    ],
)
def test_bad_input_is_refused_before_any_run(
    text: str | None, words: list[str], error: str, folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    if text:
        (folder / "app.yaml").write_text(text)
    assert assess(*words) == 3
    assert error in capsys.readouterr().err
    assert not (folder / "runs").exists()


def test_the_option_or_else_the_file_says_whether_risks_fail(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, tries = driven(small_plan(), {f"{DB}#down": Taken(failing=BOTH, blind=True)})
    replay(monkeypatch, tries * 3)
    monkeypatch.setattr(
        assess_command,
        "_watch_calls_and_plan",
        lambda _, options, **__: replace(small_plan(), fail_on=options.fail_on),
    )
    assert (assess(), assess("--resume", "--fail-on", "defects")) == (1, 0)
    (folder / "app.yaml").write_text(json.dumps({"targets": [SIMULATED], "fail_on": "defects"}))
    assert (assess(), assess("--fail-on", "findings")) == (0, 1)


PAUSE = {
    "name": "sim pauses",
    "target": "sim",
    "steady_state": [{"probe": "memory"}],
    "faults": [{"for": "1s", "pause": {"nodes": "one"}}],
}
LISTED = {
    "targets": GUARDED["targets"],
    "journeys": GUARDED["journeys"],
    "tests": [{"service": "web", "question": "node-killed"}, PAUSE],
    "schedule": "weekdays at 9:30",
}


def test_the_tests_of_a_file_are_its_plan(
    folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / "app.yaml").write_text(json.dumps(LISTED))
    assert assess("--dry-run") == 0
    said = capsys.readouterr()
    assert re.findall(r"^ +\d+  (.*?) +\d+ s", said.out, re.MULTILINE) == [
        "web",
        "(experiment sim pauses)",
    ]
    assert "ignores" not in said.err
    assert assess("--dry-run", "--only", "sim") == 0
    assert "sim pauses" not in capsys.readouterr().out

    ran: list[Experiment] = []

    def perform(definition: Experiment, *_: object) -> tuple[Result, Path]:
        ran.append(definition)
        reason = aborts.by_condition("availability below 20%")
        return Result(verdict=Verdict.VIOLATED, ending="aborted", ending_reason=reason), folder / "cli-1"

    monkeypatch.setattr(assess_command, "perform", perform)
    (folder / "app.yaml").write_text(json.dumps(LISTED | {"tests": [PAUSE]}))
    (folder / "site").touch()
    assert assess("--junit", "out.xml", "--version", "1.4.2") == 1
    assert "not finished" not in capsys.readouterr().err  # its abort condition ends only its own run
    assert [(each.name, [len(s.journeys) for s in each.targets]) for each in ran] == [("sim pauses", [1, 0])]
    assert "sim pauses" in (folder / "out.xml").read_text()
    (left,) = (
        handover.Handover.from_dict(json.loads(f.read_text())) for f in handover.list_unread_files(folder)
    )
    assert (left.origin.version, left.is_done, list(left.steps)) == ("1.4.2", True, ["cli-1"])


def test_a_listed_question_still_spares_existing_data(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    services = [GUARDED["targets"][0], {**SIMULATED, "kind": "tcp"}]
    file = {"targets": services, "tests": [{"service": "sim", "question": "node-killed"}]}
    for more, is_killed in (({}, False), ({"allow_data_loss": True}, True)):
        (folder / "app.yaml").write_text(json.dumps(file | more))
        assert assess("--dry-run") == 0
        assert ("Kills nodes of sim." in capsys.readouterr().out) == is_killed


def test_the_objectives_of_a_file_limit_the_lost_writes() -> None:
    described = Described.of_document({"targets": [SIMULATED], "objectives": {"max_lost_writes": 5}})
    assert described.add_settings(Options()).objectives.max_lost_writes == 5


def test_an_exported_experiment_takes_the_services_of_the_file(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / "app.yaml").write_text(application := dump(LISTED | {"target": "web"}))
    (folder / "export.yaml").write_text(dump(PAUSE))
    assert main(["run", "export.yaml", "--dry-run"]) == 3
    assert "add --services" in capsys.readouterr().err
    assert main(["run", "export.yaml", "--services", "app.yaml", "--dry-run"]) == 0
    assert "Journey order on web" in capsys.readouterr().out

    (folder / "export.yaml").write_text(dump(PAUSE | {"target": "simm"}))
    assert main(["run", "export.yaml", "--services", "app.yaml"]) == 3
    assert "did you mean 'sim'" in capsys.readouterr().err
    (folder / "both.yaml").write_text(dump(PAUSE) + application)
    assert main(["run", "both.yaml"]) == 3
    assert "add --services" in capsys.readouterr().err


def test_an_unknown_option_is_bad_input() -> None:
    with pytest.raises(SystemExit, match="3"):
        assess("--restrat")


def test_the_abort_conditions_and_the_connection_of_the_file_apply(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / "app.yaml").write_text(json.dumps(GUARDED))
    described = Described.read(folder / "app.yaml")
    plan = planning.plan(described.service("web"), described.services, described.journeys, rehearse=False)
    assert {step.service for step in plan.steps} == {"web", "sim"}
    for step in plan.steps:
        experiment = Experiment.from_dict(described.experiment(step).to_dict())
        of_journey, of_probe = experiment.abort_when
        (state,) = (state for state in experiment.steady_state if state.name == of_probe.probe)
        assert (of_journey.probe, state.kind, state.service or step.service) == ("order", "http", "web")
        assert [service.connection.path for service in experiment.targets] == ["/ready", ""]
    assert not described.experiment(plan.step(CHECK)).abort_when
    assert "ignores" not in capsys.readouterr().err


def test_nodes_with_a_command_are_awaited(monkeypatch: pytest.MonkeyPatch) -> None:
    node = {"address": "127.0.0.1:1", "driver": {"process": {"command": ["web"]}}}
    services = [Target.from_dict({"name": "web", "nodes": [node]}), Target.from_dict(SIMULATED)]
    silent = SimpleNamespace(name="n1", address="", answer="refused", advice="", timed_out=False)
    answers, released = [[silent], [silent], []], []
    monkeypatch.setattr(Process, "prepare", lambda *_: True)
    monkeypatch.setattr(Process, "release", lambda _, node: released.append(node))
    monkeypatch.setattr(assess_file, "unreachable", lambda *_, **__: answers.pop(0))
    monkeypatch.setattr(assess_file, "START_PAUSE", 0)
    with assess_file.prepare_services(services, links_only=False):
        assert not answers

    answers.append([silent])
    monkeypatch.setattr(assess_file, "START_TIMEOUT", -1)
    with (
        pytest.raises(EngineError, match="web unreachable"),
        assess_file.prepare_services(services, links_only=False),
    ):
        pass
    assert len(released) == 2


@pytest.mark.slow
def test_a_stopped_assessment_resumes_and_a_baseline_excuses_its_findings(
    folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    _, whole = driven(small_plan(), {f"{CACHE}#down": Taken(failing=BOTH)})
    tries = [whole[0], Try(CACHE, "9", replace(whole[1].result, ending="aborted")), *whole[1:]]
    replay(monkeypatch, tries)
    assert assess() == 2
    assert "Add --resume" in capsys.readouterr().err

    assert assess("--resume", "--json", "a.json", "--junit", "a.xml", "--markdown", "a.md") == 1
    assert not tries
    assert [one["kind"] for one in json.loads((folder / "a.json").read_text())["findings"]] == [
        "hard-dependency"
    ]
    assert "<failure" in (folder / "a.xml").read_text()
    assert "marked optional" in (folder / "a.md").read_text()

    assert "Nothing is left" not in capsys.readouterr().err
    assert assess("--resume") == 1
    assert "Nothing is left to resume, so this is the earlier result" in capsys.readouterr().err

    tries += whole
    assert assess("--baseline", "a.json", "--json", "a.json") == 0


def test_the_output_is_short_and_its_last_line_prints_the_rest_without_a_run(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    replay(monkeypatch, driven(small_plan(), {f"{CACHE}#down": Taken(failing=BOTH)})[1])
    assert assess() == 1
    short = capsys.readouterr().out
    assert [line[:5] for line in short.splitlines() if line.startswith(("[", " " * 8))] == [
        "[1/2]",
        *["[2/2]", "     "] * 2,
    ]
    assert ("marked optional" in short, "Matrix" in short) == (True, False)
    assert main(short.splitlines()[-1].partition(": chaosboard ")[2].split()) == 1
    assert "Matrix" in capsys.readouterr().out


def told(capsys: pytest.CaptureFixture[str]) -> list[str]:
    """The beginnings of the steps, and of the lines about findings between them."""
    lines = capsys.readouterr().out.partition("\n\n")[2].partition("\n\n")[0].splitlines()
    return [line[:5] if line.startswith("[") else re.split("[:.] ", line.strip())[0] for line in lines]


def test_a_defect_is_printed_after_its_run_and_again_when_it_is_confirmed(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    tries = driven(small_plan(), {f"{CACHE}#down": Taken(failing=BOTH)})[1]
    replay(monkeypatch, tries * 2)
    assess("--json", "a.json")
    assert told(capsys) == [
        "[1/2]",
        "[2/2]",
        "Suspected hard-dependency",
        "[2/2]",
        "Found hard-dependency (high)",
    ]
    assess("--baseline", "a.json")
    assert told(capsys)[-1] == "Found hard-dependency (known, high)"


def test_a_suspicion_that_later_runs_refute_is_withdrawn(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    plan, again = small_plan(), f"{CACHE}#down"
    first = driven(plan, {again: Taken(failing=BOTH)})[1][:2]
    replay(monkeypatch, [*first, *(tried(plan, again, {}, number) for number in "78")])
    assert assess() == 0
    assert told(capsys)[2:] == ["Suspected hard-dependency", "[2/2]", "[2/2]", "Withdrawn"]


def test_the_advice_to_resume_names_the_options_that_it_refuses(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    first = driven(small_plan(), {})[1][0]
    replay(monkeypatch, [replace(first, result=replace(first.result, ending="aborted"))])
    assess("--restart", "--quick")
    assert "Add --resume to continue it, and leave out --quick and --restart." in capsys.readouterr().err


def test_the_short_plan_says_what_it_kills_and_changes(capsys: pytest.CaptureFixture[str]) -> None:
    print_short_plan(planned())
    heading, setbacks, warnings, _ = capsys.readouterr().out.splitlines()
    assert setbacks == "Each fault that leaves the application broken adds about 90 s."
    assert heading.endswith(" not tested, see --dry-run")
    assert warnings.startswith("Kills and restarts nodes of api, mailer, ads, model, queue and db. ")
    assert (
        "Fails the disk writes of api, ads and model. A service that handles write errors badly may corrupt its files. "
        "The folder `copies` of the state directory keeps those that it empties." in warnings
    )


def test_the_whole_plan_says_each_warning_once(capsys: pytest.CaptureFixture[str]) -> None:
    plan = planned()
    steps = [replace(step, deletes_pods_of=("db",)) for step in plan.steps]
    print_plan(replace(plan, steps=(*steps, *tipping.plan_load_steps(steps, plan.journeys))))
    said = capsys.readouterr().out
    assert "Deletes and restarts nodes of db." in said
    assert "  Fails the disk writes of api, ads and model. A service" in said
    assert [said.count(words) for words in ("their memory", "corrupt its files", "times their rate")] == [
        1
    ] * 3


@pytest.mark.parametrize("restarts", [False, True])
def test_the_wait_for_a_restart_ends_with_the_finding(
    restarts: bool, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    _, (broken, check, *_) = driven(small_plan(), STUCK)
    replay(monkeypatch, [broken, *[replace(check, result=REFUSED)] * 2])
    monkeypatch.setattr(
        assess_command, "_watch_calls_and_plan", lambda *_, **__: replace(small_plan(), restarts=restarts)
    )
    assert assess("--wait", "0s") == 1
    said = capsys.readouterr()
    assert f"does not work after “{DB}”. Restart api." in said.out
    assert ("--restart" in said.out) != restarts
    assert "Add --resume" in said.err


@pytest.mark.systems
def test_the_only_node_is_killed_and_rolled_back(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bear_stalls(monkeypatch.setattr)
    activities = []
    monkeypatch.setattr(Status, "begin", lambda _, doing: activities.append(doing.partition(":")[0]))
    try:
        status = assess("--json", "out.json")
    finally:
        end_warden(folder)
    report = json.loads((folder / "out.json").read_text())
    results = [json.loads(file.read_text())["result"] for file in folder.glob("assessments/*/try-*.json")]
    faults = {(fault["name"], fault["state"]) for result in results for fault in result["faults"]}
    assert faults == {("kill", "clean")}
    assert {"Planning", "Measuring without a fault", "Fault active", "Analyzing the run"} <= {*activities}
    assert status == {"held": 0, "violated": 1, "unknown": 2}[report["verdict"]]
    assert {finding["kind"] for finding in report["findings"]} <= {"single-point"}


def test_an_application_that_never_worked_is_told_once_and_not_as_one_to_resume(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    replay(monkeypatch, [Try(key, "", REFUSED) for key in (small_plan().steps[0].key, CHECK, CHECK)])
    assert assess() == 2
    said = capsys.readouterr().out
    assert said.count(REFUSED.ending_reason) == 2  # at its step, and in the conclusion
    assert "The application failed before any fault. Fix that, and assess again." in said
    assert "Resume" not in said


def test_continue_runs_the_steps_that_were_left_out(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    whole = small_plan()
    _, tries = driven(whole)
    partial = replace(whole, steps=whole.steps[:1], full=FullPlan(whole.steps, (), whole.repairs))
    replay(monkeypatch, tries)
    monkeypatch.setattr(assess_command, "_watch_calls_and_plan", lambda *_, **__: partial)
    assert (assess(), assess("--resume"), len(tries)) == (0, 0, 1)
    assert (assess("--continue"), tries) == (0, [])
    assert assess("--continue") == 3
    assert "no further step can run" in capsys.readouterr().err
