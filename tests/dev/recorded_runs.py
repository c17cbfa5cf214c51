"""Stores recorded runs as a worker would. Today's code analyzes them, and finds their findings."""

import json
import re
import tarfile
from collections import defaultdict
from datetime import datetime, timedelta
from pathlib import Path

from apps.assessments import course
from apps.assessments.models import Assessment
from apps.experiments.models import ASSESSED, Experiment
from apps.experiments.services import add_version
from apps.runs import transitions
from apps.runs.models import Run
from apps.runs.scoring import metrics
from apps.runs.visibility import involved
from apps.targets.models import Target
from engine import ROOT
from engine.assessment import Options, Plan
from engine.assessment.reports import reporting
from engine.formats.document import dump
from engine.judge import judge
from engine.records import events
from tests.dev import clock

WITNESS = ROOT / "tests" / "engine" / "judge" / "recorded" / "witness.tar.xz"
ASSESSMENT = Path(__file__).with_name("assessment.tar.xz")
TIME = re.compile(rb"\d{4}-\d\d-\d\dT[\d:.]+\+00:00")
EPOCH = re.compile(rb'(?<="epoch": )[\d.]+')


def folders(archive):
    """Returns the contents of the files, by folder and name."""
    found = defaultdict(dict)
    with tarfile.open(archive) as packed:
        for entry in packed:
            folder, _, name = entry.name.rpartition("/")
            found[folder][name] = packed.extractfile(entry).read()
    return found


def store(files, began, by, trigger="hand", **of_experiment):
    """Stores the run whose directory had these files. Runs with the same name and service share an experiment."""
    document, service = (json.loads(files[name]) for name in ("experiment.json", "target.json"))
    target = Target.objects.get(name=service["name"])
    with clock.at(began):
        experiment = _experiment(document, target, by, of_experiment)
        run = Run.objects.create(
            version=experiment.current,
            target=target,
            target_document=service,
            requested_by=by,
            trigger=trigger,
        )
        metrics.label_faults(run, run.version.to_engine())
        run = transitions.claim(run.pk)
    _write(files, run.directory, began)
    result = judge(run.directory)
    with clock.at(began + timedelta(seconds=result.duration)):
        transitions.finish(run, result.to_dict(), events.read(run.directory / "events.jsonl"))
    run.refresh_from_db()
    return run


def _experiment(document, target, by, fields):
    document = {key: value for key, value in document.items() if key != "targets"}
    experiment, _ = Experiment.objects.get_or_create(
        name=document["name"], target=target, defaults={"created_by": by, **fields}
    )
    add_version(experiment, document, dump(document), by)
    return experiment


def _write(files, directory, began):
    """Moves each time of day in the files, so that the first one is `began`."""
    shift = began - datetime.fromisoformat(TIME.search(files["events.jsonl"])[0].decode())

    def later_time(found):
        return (datetime.fromisoformat(found[0].decode()) + shift).isoformat(timespec="milliseconds").encode()

    def later_epoch(found):
        return str(float(found[0]) + shift.total_seconds()).encode()

    directory.mkdir(parents=True)
    for name, content in files.items():
        if ".json" in name:
            content = EPOCH.sub(later_epoch, TIME.sub(later_time, content))
        (directory / name).write_bytes(content)


def store_assessment(began, by):
    recorded = folders(ASSESSMENT)
    about = json.loads(recorded[""]["assessment.json"])
    plan = Plan.from_dict(about["plan"])
    with clock.at(began):
        assessment = Assessment.objects.create(
            target=Target.objects.get(name=plan.entry),
            options=Options(only=tuple(about["only"])).to_dict(),
            plan=plan.to_dict(),
            report=reporting.build_report(plan, []).to_dict(),
            involved=involved.of_services([service.name for service in plan.services]),
            steps=len(plan.steps),
            created_by=by,
        )
    for folder, step in about["steps"].items():
        run = store(recorded[folder], began, by, assessment.trigger_of_runs, archived=True, origin=ASSESSED)
        assessment.attempts.create(run=run, step=step)
        began = run.finished_at + timedelta(seconds=2)
    with clock.at(began):
        course.end(assessment, Assessment.State.DONE, "")
    return assessment
