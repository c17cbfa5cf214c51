"""The demo's services, its experiments and its assessments on the board."""

import json
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TypeVar

import redis
from django.conf import settings
from django.urls import reverse

from apps.assessments import services as assessments
from apps.assessments.models import Assessment
from apps.dashboard.demo import progress, services
from apps.experiments.models import Experiment
from apps.experiments.services import free_name, save_experiment
from apps.runs.models import Run
from apps.runs.pages.bulk_actions import archive
from apps.runs.services import request_run
from apps.targets.models import Target
from apps.targets.names import find_service
from apps.targets.services import register as register
from chaosboard.demo import _sentinels
from engine.assessment.plan_parts import DEFECTS, Options
from engine.errors import EngineError
from engine.experiment import load
from engine.formats.text import verdict_line
from engine.target import TargetDocument

HERE = Path(__file__).parent
FILES = {"etcd demo": "etcd.yaml", "valkey demo": "valkey.yaml", "shop demo": "shop.yaml"}
RUN_TIMEOUT = 150.0  # seconds
ASSESSMENT_TIMEOUT = 300.0  # seconds
BY = services.BY
SHOP = "shop demo"
VALKEY = "valkey demo"
STEPS = tuple(
    f"{SHOP} api -> {SHOP} {step}"
    for step in ("payments#hanging,lost-response", "recommendations#errors", "db#hanging")
)
FAILURES = ("follower-crash", "leader-partition")  # the second loses writes, and is repeated with WAIT

Say = Callable[[str], None]
T = TypeVar("T")


def experiment_for(system: str) -> Experiment:
    text = (HERE / FILES[system]).read_text(encoding="utf-8")
    name = text.split("name:", 1)[1].splitlines()[0].strip()
    target = load(text)[0]["target"]
    earlier = Experiment.objects.filter(created_by=BY, target__name=target, name__startswith=name).first()
    own_name = earlier.name if earlier else free_name(name, find_service(target))  # a user may have taken it
    return save_experiment(text.replace(name, json.dumps(own_name), 1), by=BY, instance=earlier)


def run_all(systems: dict[str, list[TargetDocument]], url: str, began: float, say: Say) -> bool:
    """Runs the experiments and the assessments, two at a time. Returns whether all ended in time.

    `systems` maps the name of each system to its services, `began` is the Unix time of the start.
    """
    # Compared with those of an earlier demo, the runs of this one would show no change.
    archive(Run.objects.filter(trigger="demo", target__name=VALKEY))
    runs = {
        system: _attempt(system, say, partial(_start, system, documents, url, say))
        for system, documents in systems.items()
        if system != SHOP
    }
    ended = [run is not None and _wait(run, system, url, say) for system, run in runs.items()]
    assessment = _attempt(SHOP, say, partial(_assess, systems[SHOP], url, say)) if SHOP in systems else None
    if runs.get(VALKEY):
        ended.append(bool(_attempt(VALKEY, say, partial(_run_with_worse_setting, systems[VALKEY], url, say))))
        ended.append(bool(_attempt(VALKEY, say, partial(_assess_cluster, url, say))))
    if SHOP in systems:
        ended.append(assessment is not None and _wait_for_findings(assessment, SHOP, url, say))
    say(f"See what got worse and what to fix first on the Overview  {url}/")
    say(f"Demo finished in {time.time() - began:.0f} s. Press Ctrl-C to stop.")
    return all(ended)


def _attempt(system: str, say: Say, action: Callable[[], T]) -> T | None:
    try:
        return action()
    except (EngineError, redis.RedisError) as error:
        say(f"{system}: {error}")
        _report(system, progress.Stage.ERRORED, str(error))
        return None


def _report(system: str, stage: progress.Stage, text: str, path: str = "") -> None:
    progress.report(settings.CHAOSBOARD_STATE, system, stage, text, path)


def _start(system: str, documents: list[TargetDocument], url: str, say: Say, version: str = "") -> Run:
    services.turn_on(_sentinels.on_map(documents))
    experiment = experiment_for(system)
    run = request_run(experiment, by=BY, trigger="demo", target_version=version)
    say(f"{system}: running “{experiment.name}”  {url}/runs/{run.pk}/")
    _report(system, progress.Stage.TESTING, experiment.name, run.get_absolute_url())
    return run


def _run_with_worse_setting(documents: list[TargetDocument], url: str, say: Say) -> bool:
    with _sentinels.slow_to_fail_over(documents):
        say(f"{VALKEY}: the Sentinels now have the default {_sentinels.SETTING} of {_sentinels.DEFAULT}")
        has_ended = _wait(_start(VALKEY, documents, url, say, "default-config"), VALKEY, url, say)
    say(f"{VALKEY}: the setting is restored, so you can try Verify fix  {url}/findings/")
    return has_ended


def _wait(run: Run, system: str, url: str, say: Say) -> bool:
    deadline = time.monotonic() + RUN_TIMEOUT
    while run.state != "done":
        if time.monotonic() > deadline:
            say(f"{system}: no verdict after {RUN_TIMEOUT:.0f} s  {url}/runs/{run.pk}/")
            _report(system, progress.Stage.DONE, "The run takes longer than usual", run.get_absolute_url())
            return False
        time.sleep(0.25)
        run.refresh_from_db()
    say(f"{system}: {verdict_line(run.verdict, run.headline)}  {url}/runs/{run.pk}/report/")
    _report(system, progress.Stage.DONE, "Open report", f"/runs/{run.pk}/report/")
    return True


def _assess(documents: list[TargetDocument], url: str, say: Say) -> Assessment:
    """Starts a few of the shop's tests, which become its list. Its experiment is left for the user to run."""
    services.turn_on(_sentinels.on_map(documents))
    experiment_for(SHOP)
    shop = Target.objects.get(name=SHOP)
    assessment = assessments.begin(shop, Options(only=STEPS, fail_on=DEFECTS), by=BY, trigger="demo")
    say(f"{SHOP}: assessing three of its dependencies  {url}{_page_of(assessment)}")
    _report(SHOP, progress.Stage.TESTING, "Tests of three dependencies", _page_of(assessment))
    return assessment


def _assess_cluster(url: str, say: Say) -> bool:
    """Tests as many failures as fit beside the shop's assessment. *Continue* runs the others."""
    options = Options(only=FAILURES, fail_on=DEFECTS)
    assessment = assessments.begin(Target.objects.get(name=VALKEY), options, by=BY, trigger="demo")
    say(f"{VALKEY}: assessing what it survives  {url}{assessment.get_absolute_url()}")
    _report(VALKEY, progress.Stage.TESTING, "Assessment of the cluster", assessment.get_absolute_url())
    return _wait_for_findings(assessment, VALKEY, url, say)


def _page_of(assessment: Assessment) -> str:
    """Returns the path of the page of the assessed application."""
    return reverse("applications:detail", args=[assessment.target_id])


def _wait_for_findings(assessment: Assessment, system: str, url: str, say: Say) -> bool:
    page, deadline = f"{url}{_page_of(assessment)}", time.monotonic() + ASSESSMENT_TIMEOUT
    while assessment.state == Assessment.State.RUNNING and time.monotonic() < deadline:
        time.sleep(0.5)  # other processes run the assessment
        assessment.refresh_from_db()
    report = assessments.report_of(assessment)
    is_done = assessment.state == Assessment.State.DONE
    say(f"{system}: {report.headline if is_done else assessment.reason or 'still running'}  {page}")
    for finding in report.findings:
        say(f"  {finding.title}: {finding.text}")
        if finding.location:
            say(f"    Location: {finding.location}")
    _report(system, progress.Stage.DONE, "Open tests", _page_of(assessment))
    return is_done
