"""The demo's services, its experiments and its assessments on the board."""

import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import TypeVar

import redis
from django.conf import settings
from django.urls import reverse

from apps.assessments import services as assessments
from apps.assessments.finding_list import verifying
from apps.assessments.models import Assessment, Finding
from apps.dashboard.demo import progress, services
from apps.experiments.models import Experiment
from apps.experiments.services import free_name, save_experiment
from apps.runs.models import Run
from apps.runs.pages.bulk_actions import archive
from apps.runs.services import request_run
from apps.targets.models import Target
from apps.targets.names import find_service
from apps.targets.services import register as register
from chaosboard.demo import _sentinels, _shop_code, _shop_list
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
SHOP = services.SHOP
VALKEY = "valkey demo"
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

    def test_etcd_and_shop() -> bool:
        ended = [
            run is not None and _wait(run, name, url, say) for name, run in runs.items() if name != VALKEY
        ]
        if SHOP in systems:
            ended.append(bool(_attempt(SHOP, say, partial(_test_shop, systems[SHOP], url, say))))
        return all(ended)

    with ThreadPoolExecutor(1) as pool:
        others = pool.submit(test_etcd_and_shop)
        ended = [VALKEY not in runs or _test_valkey(runs[VALKEY], systems[VALKEY], url, say), others.result()]
    say(f"See what got worse and what to fix first on the Overview  {url}/")
    if shop := services.demo_services().filter(name=SHOP, demo=Target.Demo.ON).first():
        say(f"Start with the shop's tests  {url}{_page_of(shop.pk)}")
    say(f"Demo finished in {time.time() - began:.0f} s. Press Ctrl-C to stop.")
    return all(ended)


def _test_valkey(run: Run | None, documents: list[TargetDocument], url: str, say: Say) -> bool:
    if run is None:
        return False
    steps = (
        partial(_wait, run, VALKEY, url, say),
        partial(_run_with_worse_setting, documents, url, say),
        partial(_assess_cluster, url, say),
    )
    ended = [_attempt(VALKEY, say, step) for step in steps]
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
    services.turn_on(_sentinels.add_sentinel_dependencies(documents))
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


def _test_shop(documents: list[TargetDocument], url: str, say: Say) -> bool:
    """Runs the shop's list, fixes one of the defects that it finds, and schedules the list."""
    services.turn_on(_sentinels.add_sentinel_dependencies(documents))
    experiment_for(SHOP)
    shop = Target.objects.get(name=SHOP)
    assessment, page = _shop_list.run_list(shop), _page_of(shop.pk)
    say(f"{SHOP}: running its tests  {url}{page}")
    _report(SHOP, progress.Stage.TESTING, "Run all", page)
    is_done = _wait_for_findings(assessment, SHOP, url, say)
    if is_done and (finding := _shop_list.find_double_charge(assessment)):
        _report(SHOP, progress.Stage.TESTING, "Verify fix", finding.get_absolute_url())
        is_done = _fix_and_verify(finding, url, say)
    if is_done and (schedule := _shop_list.schedule_list(shop)):
        say(f"{SHOP}: its tests have a schedule  {url}{reverse('schedules:edit', args=[schedule.pk])}")
    _report(SHOP, progress.Stage.DONE, "Open tests", page)
    return is_done


def _fix_and_verify(finding: Finding, url: str, say: Say) -> bool:
    file = _shop_code.fix_double_charge(Target.objects.get(name=_shop_list.API).to_engine())
    say(f"{SHOP}: fixing the double charge in {file}")
    say(f"  - {_shop_code.WITHOUT_KEY.strip()}\n  + {_shop_code.WITH_KEY.strip()}")
    is_done = _wait_for_end(_shop_list.verify_fix(finding))
    finding.refresh_from_db()
    if outcome := verifying.latest_verification(finding):
        say(f"{SHOP}: {outcome.pill[0]}. {outcome.text}  {url}{finding.get_absolute_url()}")
    return is_done


def _assess_cluster(url: str, say: Say) -> bool:
    """Tests as many failures as fit beside the shop's tests. *Continue* runs the others."""
    options = Options(only=FAILURES, fail_on=DEFECTS)
    assessment = assessments.begin(Target.objects.get(name=VALKEY), options, by=BY, trigger="demo")
    say(f"{VALKEY}: assessing what it survives  {url}{assessment.get_absolute_url()}")
    _report(VALKEY, progress.Stage.TESTING, "Assessment of the cluster", assessment.get_absolute_url())
    is_done = _wait_for_findings(assessment, VALKEY, url, say)
    _report(VALKEY, progress.Stage.DONE, "Open tests", _page_of(assessment.target_id))
    return is_done


def _page_of(entry: int) -> str:
    """Returns the path of the page of the application with this entry service."""
    return reverse("applications:detail", args=[entry])


def _wait_for_end(assessment: Assessment) -> bool:
    """Returns whether the assessment got done in time."""
    deadline = time.monotonic() + ASSESSMENT_TIMEOUT
    while assessment.state == Assessment.State.RUNNING and time.monotonic() < deadline:
        time.sleep(0.5)  # other processes run the assessment
        assessment.refresh_from_db()
    return assessment.state == Assessment.State.DONE


def _wait_for_findings(assessment: Assessment, system: str, url: str, say: Say) -> bool:
    is_done, page = _wait_for_end(assessment), f"{url}{_page_of(assessment.target_id)}"
    report = assessments.report_of(assessment)
    say(f"{system}: {report.headline if is_done else assessment.reason or 'still running'}  {page}")
    for finding in report.findings:
        say(f"  {finding.title}: {finding.text}")
        if finding.location:
            say(f"    Location: {finding.location}")
    return is_done
