"""The sizes in docs/limits.md are those of the code."""

import re
from importlib import import_module
from typing import Any

from django.conf import settings

from chaosboard.supervisor import parts
from engine import ROOT
from engine.parameters import parameters


def value(name: str) -> Any:
    module, _, constant = name.rpartition(".")
    return getattr(import_module(module), constant)


def most(cls: str, name: str) -> Any:
    return next(parameter.most for parameter in parameters(value(cls)) if parameter.name == name)


def most_runs_at_once() -> int:
    """Celery's `--autoscale MAX,MIN`, in the command with which the supervisor starts the worker."""
    argv = next(part.argv for part in parts.board(ROOT, "127.0.0.1", 8000) if part.name == "worker-runs")
    return int(argv[argv.index("--autoscale") + 1].partition(",")[0])


def limits() -> dict[str, list[float]]:
    """By the start of each row: its numbers, in the units of the page."""
    workload = "engine.workloads.register.Register"
    journeys = "engine.experiment.journey_reader"
    shortest_downtime, longest_downtime = value("engine.experiment.objectives.RTO_RANGE")
    formats, renderer = "engine.inspection.formats", "apps.reports.files.rendering"
    return {
        "text of an experiment": [
            value(f"engine.formats.document.{name}") for name in ("MAX_CHARACTERS", "MAX_PARTS")
        ],
        "nesting": [value("engine.formats.document.MAX_DEPTH")],
        "faults, probes": [value("engine.experiment.sizes.MAX_ENTRIES")],
        "file of Chaos Toolkit": [
            value(f"engine.exchange.{name}")
            for name in ("documents.MAX_DOCUMENTS", "draft.MAX_READ", "draft.MAX_ENTRIES")
        ],
        "workflow of": [
            value(f"engine.exchange.{name}") for name in ("chaos_mesh.MAX_TEMPLATES", "draft.MAX_NESTING")
        ],
        "text in which an import": [value("engine.exchange.parts.MAX_FILLED")],
        "repetitions": [value("engine.experiment.timing.MAX_WINDOWS")],
        "injections": [value("engine.experiment.sizes.MAX_INJECTIONS")],
        "steps of a Chaos Mesh": [value("engine.exchange.chaos_mesh.MAX_TEMPLATES")],
        "runs with several services": [value("apps.runs.pages.filters.MAX_VEILED")],
        "any duration": [value("engine.experiment.reader.MAX_DURATION") / 3600],
        "the objective *Recovery time (RTO)*": [shortest_downtime * 1000, longest_downtime / 86400],
        "nodes of a service": [value("engine.target.MAX_NODES")],
        "data directory that a fault copies": [
            value("engine.faults.power_failure.PowerFailure")().largest / 2**30,
            value("engine.host.storage.disks.data_disk.GROWTH") / 2**30,
        ],
        "hosts in one URL": [value("engine.target.connection.MAX_HOSTS")],
        "time added": [value("engine.run.interventions.MAX_EXTENSION") / 60],
        "runs at once": [1, most_runs_at_once()],
        "workload": [most(workload, name) for name in ("clients", "rate", "keys")],
        "journeys": [
            value("engine.experiment.from_document.MAX_JOURNEYS"),
            *(value(f"{journeys}.MAX_{name}") for name in ("REQUESTS", "REQUESTS", "EFFECTS", "USERS")),
        ],
        "passes of a journey": [
            value(f"{journeys}.MAX_RATE"),
            value(f"{journeys}.MIN_RATE") * 60,
            value(f"{journeys}.MAX_TIMEOUT"),
            value("engine.journeys.sending.MAX_REDIRECTS"),
        ],
        "recording of tests": [
            value("engine.journeys.recording.suite.relay.MAX_ENTRIES"),
            value("engine.exchange.journeys.MAX_BYTES") / 1e6,
            *(
                value(f"engine.journeys.recording.suite.choice.{name}")
                for name in ("MAX_TRIED", "MAX_JOURNEYS")
            ),
        ],
        "source of a journey": [
            value("engine.exchange.journeys.MAX_BYTES") / 1e6,
            settings.DATA_UPLOAD_MAX_MEMORY_SIZE / 1e6,
            value("apps.journeys.pasting.MAX_OFFERED"),
            value("engine.exchange.journeys.MAX_YAML_PARTS"),
        ],
        "`poll`": [value(f"{journeys}.MAX_POLL")],
        "*Try*": [value("apps.journeys.services.MAX_TRY")],
        "monitoring interval": [
            value("apps.journeys.services.INTERVALS")[0],
            value("apps.journeys.services.INTERVALS")[1] / 3600,
        ],
        "data check of a journey": [
            value(f"{journeys}.MAX_WITHIN") / 60,
            *(value(f"engine.journeys.effects.{name}") for name in ("READ_TIMEOUT", "MAX_PAGES")),
            value("engine.wire.http_body.MAX_BODY") / 2**20,
        ],
        "lost and duplicated test IDs": [value("engine.judge.result_parts.journey_result.MAX_MARKS")],
        "`surge`": [
            value("engine.experiment.from_document.MAX_SURGE"),
            value("engine.assessment.signs.tipping.MAX_RATE"),
        ],
        "baseline of an assessment": [value("engine.assessment.reports.baseline.MAX_SIZE") / 2**20],
        "runs of one search": [value("apps.searches.services.MAX_RUNS")],
        "assessment in the dashboard": [
            value("apps.assessments.course.MAX_WAIT").total_seconds() / 60,
            value("apps.assessments.findings.MAX_REASON"),
        ],
        "nodes of a lab": [
            most(f"engine.stores.{cls}", "nodes")
            for cls in ("etcd.lab.Etcd", "postgres.lab.Postgres", "mongodb.lab.Mongodb")
        ],
        "services of a status page": [value("apps.status.forms.MAX_SERVICES")],
        "API tokens": [value("apps.accounts.services.MAX_TOKENS")],
        "request to the API": [settings.DATA_UPLOAD_MAX_MEMORY_SIZE / 1e6],
        "compose files": [
            value(f"{formats}.reading.MAX_FILES"),
            value(f"{formats}.reading.MAX_CHARACTERS") / 1e6,
            *(value(f"{formats}.reading.{name}") for name in ("MAX_VALUES", "MAX_REPEATED")),
            value(f"{formats}.yaml_stream.MAX_DEPTH"),
        ],
        "services in those files": [
            *(value(f"{formats}.reading.{name}") for name in ("MAX_SERVICES", "MAX_ADDRESSES")),
            value(f"{formats}.compose_model.MAX_CHAIN"),
        ],
        "`~/.ssh/config`": [
            value("engine.drivers.ssh.config.MAX_FILES"),
            value("engine.drivers.ssh.config.MAX_BYTES") / 1e6,
            value("engine.drivers.ssh.config.MAX_DEPTH"),
            value(f"{formats}.ssh_config.MAX_HOSTS"),
        ],
        "[calls]": [value("engine.run.injection.call_sweep.tracing.MAX_CALLS")],
        "heartbeats": [
            value("apps.monitors.heartbeats.changes.MAX_PER_SERVICE"),
            *(
                seconds / unit
                for name in ("INTERVALS", "GRACES")
                for seconds, unit in zip(
                    value(f"apps.monitors.heartbeats.changes.{name}"), (1, 86400), strict=True
                )
            ),
        ],
        "charts of a service": [
            value(f"apps.monitors.charts.{name}")
            for name in ("series.MAX_NODES", "marks.MAX_RUNS", "marks.MAX_CHANGES")
        ],
        "commands of a probe": [value("engine.probes.command.MAX_RUNNING")],
        "output of a `load`": [
            value("engine.run.child_processes.load_command.MAX_LINES"),
            value("engine.host.commands.MAX_OUTPUT") / 2**10,
        ],
        "PromQL condition": [value("engine.probes.prometheus.MAX_QUERY")],
        "published ports": [value(f"{formats}.compose.MAX_PORTS")],
        "configuration of a balancer": [
            value("engine.inspection.configuration.balancers.MAX_FILES"),
            value("engine.inspection.configuration.balancers.MAX_CONFIGURATION") / 2**20,
        ],
        "freeze calendar": [
            value("engine.wire.web.MAX_ANSWER") / 2**20,
            *(value(f"apps.schedules.ical.{name}") for name in ("MAX_PERIODS", "MAX_SECONDS")),
            value("apps.schedules.ical.MAX_EVENT_SECONDS") * 1000,
        ],
        "notification": [
            value("apps.notifications.attempts.attempt.PATIENCE"),
            value("apps.notifications.attempts.attempt.MAX_WAIT").total_seconds() / 3600,
        ],
        "timeout of a service": [most("engine.target.connection.Connection", "timeout")],
        "response to an HTTP check": [
            value("engine.wire.http_reader.MAX_HEAD") / 2**10,
            value("engine.probes.http.MAX_REDIRECTS"),
            value("engine.wire.http_body.MAX_SKIMMED") / 2**20,
            value("engine.wire.http_body.MAX_SEARCHED") / 2**20,
        ],
        "PDFs of a web process": [
            value(f"{renderer}.process.TIME_LIMIT") / 60,
            value(f"{renderer}.__main__.MAX_MEMORY") / 2**30,
            value(f"{renderer}.process.MAX_REQUESTS") - 1,
            value(f"{renderer}.process.MAX_WAIT") / 60,
        ],
        "attachment": [settings.CHAOSBOARD_ATTACHMENT_LIMIT / 1e6],
        "uploaded operation history": [settings.CHAOSBOARD_HISTORY_LIMIT / 1e9],
        "packed": [
            value("engine.history.packed.MAX_UNPACKED") / 2**30,
            value("engine.history.packed.MAX_FILES"),
        ],
        "line of a history": [value("engine.history.source.MAX_LINE") / 1e6],
        "time limit of an uploaded": [value("apps.histories.services.LIMITS")[1]],
        "free disk space": [value("engine.host.reserves.MIN_STATE") / 2**20],
        "nodes with all their links": [
            value(f"engine.experiment.links.{name}") for name in ("MAX_MESH", "MAX_LISTED")
        ],
        "register transactions": [value("engine.checkers.shared.isolation.MAX_SEARCHED")],
    }


def test_each_row_has_the_numbers_of_its_constants() -> None:
    sizes = (ROOT / "docs/limits.md").read_text("utf-8").split("## Sizes")[1].split("\n## ")[0]
    known = limits()
    stated = {}
    for what, limit in re.findall(r"^\| (?!what \|)(.+?) \| (.+) \|$", sizes, re.MULTILINE):
        name = next(filter(what.startswith, known), what)
        stated[name] = [float(number.replace(",", "")) for number in re.findall(r"\b\d[\d,]*", limit)]
    assert stated == known


def test_the_map_in_the_browser_has_the_same_limits() -> None:
    script = (ROOT / "static/js/maps/node-map.js").read_text("utf-8")
    drawn = [
        int(number) for number in re.findall(r"^const MAX_(?:MESH|BLOCKED) = (\d+)", script, re.MULTILINE)
    ]
    assert drawn == limits()["nodes with all their links"]
