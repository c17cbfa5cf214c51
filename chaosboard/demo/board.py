"""The demo's services, its experiments and its assessment on the board."""

import time
from collections.abc import Callable
from pathlib import Path

from apps.assessments import services as assessments
from apps.assessments.models import Assessment
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.runs.models import Run
from apps.runs.services import request_run
from apps.targets.models import Target
from apps.targets.services import register
from engine.assessment.plan_parts import DEFECTS, Options
from engine.errors import EngineError
from engine.target import TargetDocument
from engine.text import verdict_line

HERE = Path(__file__).parent
FILES = {"etcd demo": "etcd.yaml", "valkey demo": "valkey.yaml", "shop demo": "shop.yaml"}
RUN_TIMEOUT = 150.0  # seconds
ASSESSMENT_TIMEOUT = 300.0  # seconds
BY = "the demo"
SHOP = "shop demo"
STEPS = tuple(
    f"{SHOP} api -> {SHOP} {step}"
    for step in ("payments#hanging,lost-response", "recommendations#errors", "db#hanging")
)

Say = Callable[[str], None]


def experiment_for(system: str) -> Experiment:
    text = (HERE / FILES[system]).read_text(encoding="utf-8")
    name = text.split("name:", 1)[1].splitlines()[0].strip()
    return save_experiment(text, by=BY, instance=Experiment.objects.filter(name=name).first())


def run_all(systems: dict[str, list[TargetDocument]], url: str, began: float, say: Say) -> bool:
    """Runs one experiment after the other, so that they do not disturb each other. Whether all ended in time.

    `systems` maps the name of each system to its services, `began` is the Unix time of the start.
    """
    verdicts = [_run(system, documents, url, say) for system, documents in systems.items()]
    say(f"Demo finished in {time.time() - began:.0f} s. Press Ctrl-C to stop.")
    return all(verdicts)


def _run(system: str, documents: list[TargetDocument], url: str, say: Say) -> bool:
    try:
        register(documents)
        experiment = experiment_for(system)
        if system == SHOP:
            return _assess(url, say)
        run = request_run(experiment, by=BY, trigger="demo")
    except EngineError as error:
        say(f"{system}: {error}")
        return False
    say(f"{system}: running “{experiment.name}”  {url}/runs/{run.pk}/")
    return _wait(run, system, url, say)


def _wait(run: Run, system: str, url: str, say: Say) -> bool:
    deadline = time.monotonic() + RUN_TIMEOUT
    while run.state != "done":
        if time.monotonic() > deadline:
            say(f"{system}: no verdict after {RUN_TIMEOUT:.0f} s  {url}/runs/{run.pk}/")
            return False
        time.sleep(0.25)
        run.refresh_from_db()
    say(f"{system}: {verdict_line(run.verdict, run.headline)}  {url}/runs/{run.pk}/report/")
    return True


def _assess(url: str, say: Say) -> bool:
    """A few steps of the shop's assessment. Its experiment is left for the user to run."""
    shop = Target.objects.get(name=SHOP)
    for earlier in shop.assessments.filter(state__in=Assessment.ACTIVE):  # of a demo that was interrupted
        assessments.stop(earlier, BY)
    assessment = assessments.begin(shop, Options(only=STEPS, fail_on=DEFECTS), by=BY, trigger="demo")
    page, deadline = f"{url}{assessment.get_absolute_url()}", time.monotonic() + ASSESSMENT_TIMEOUT
    say(f"{SHOP}: assessing three of its dependencies  {page}")
    while assessment.state == Assessment.State.RUNNING and time.monotonic() < deadline:
        time.sleep(0.5)  # other processes run the assessment
        assessment.refresh_from_db()
    report = assessments.report_of(assessment)
    is_done = assessment.state == Assessment.State.DONE
    say(f"{SHOP}: {report.headline if is_done else assessment.reason or 'still running'}  {page}")
    for finding in report.findings:
        say(f"  {finding.title}: {finding.text}")
        if finding.location:
            say(f"    Location: {finding.location}")
    return is_done
