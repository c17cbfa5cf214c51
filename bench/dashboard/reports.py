"""The exported reports of 20 real runs compared with the database: `python -m bench.reports [FOLDER]`.

The runs are on etcd, Valkey with Sentinels and an HTTP service behind HAProxy; some violate expectations, some are
aborted and some halted. Each report is exported as PDF, HTML, JSON, CSV and JUnit XML and read with other programs
(pdftotext, pdftoppm, and parsers of HTML, CSV and XML). Every figure must equal the one in the database. FOLDER
keeps the files. There is no peer.
"""

import os
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

RUNS = [  # system, fault, its parameters, expectations, and how the run is stopped
    ("etcd", "kill", {"nodes": "leader", "signal": "KILL"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("etcd", "kill", {"nodes": "majority", "signal": "KILL"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("etcd", "pause", {"nodes": "leader"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("etcd", "pause", {"nodes": "one"}, {"recover_within": "1ms", "availability": ">= 100%"}, ""),
    ("etcd", "restart", {"nodes": "one"}, {"recover_within": "10s", "linearizable": True}, ""),
    ("etcd", "pause", {"nodes": "majority"}, {"recover_within": "10s"}, "abort"),
    ("etcd", "transfer-leader", {}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("valkey", "kill", {"nodes": "leader", "signal": "KILL"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("valkey", "kill", {"nodes": "followers", "signal": "KILL"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("valkey", "pause", {"nodes": "leader"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("valkey", "pause", {"nodes": "leader"}, {"recover_within": "50ms", "availability": ">= 99.9%"}, ""),
    ("valkey", "restart", {"nodes": "one"}, {"recover_within": "10s", "lost_writes": 0}, ""),
    ("valkey", "pause", {"nodes": "leader"}, {"recover_within": "10s"}, "abort"),
    ("http", "kill", {"nodes": "one", "signal": "KILL"}, {"recover_within": "5s"}, ""),
    ("http", "pause", {"nodes": "one"}, {"recover_within": "5s", "availability": ">= 90%"}, ""),
    ("http", "pause", {"nodes": "all"}, {"recover_within": "100ms", "availability": ">= 99.9%"}, ""),
    ("http", "restart", {"nodes": "one"}, {"recover_within": "5s"}, ""),
    ("http", "pause", {"nodes": "majority"}, {"recover_within": "5s"}, "abort"),
    ("http", "pause", {"nodes": "one"}, {"recover_within": "5s"}, "halt"),
    ("http", "kill", {"nodes": "one", "signal": "KILL"}, {"recover_within": "5s"}, "halt"),
]  # fmt: skip
PROBES = {"etcd": "etcd", "valkey": "redis", "http": "http"}
MAX_PARALLEL = 2  # systems with a run at the same time
# `intervals` holds no figures of the report, so it is only written
FORMATS = ("json", "csv", "intervals", "junit", "html", "pdf-full")


def main(folder: Path) -> int:
    # runs the clean-up, which stops the systems
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended from outside"))
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as state:
        os.environ.update(
            CHAOSBOARD_STATE=state,
            REDIS_URL="",
            DJANGO_SETTINGS_MODULE="chaosboard.settings",
            LOG_LEVEL="ERROR",
        )
        import django

        django.setup()
        from bench.dashboard._board_systems import clusters

        with clusters(Path(state)) as systems:
            done = perform(systems)
        comparisons = [compare(run, folder / f"{run.pk:02d}") for run in done]
    for line, _ in comparisons:
        print(line)
    equal = sum(not wrong for _, wrong in comparisons)
    print(
        f"reports: {equal} of {len(comparisons)} runs have equal figures in {len(FORMATS) - 1} formats, in "
        f"{time.monotonic() - began:.0f} s, load {os.getloadavg()[0]:.1f}; no peer exports such a report"
    )
    return equal != len(RUNS)


def perform(systems: dict[str, Any]) -> list[Any]:
    """Performs all runs: one at a time on each system, and last, alone, those that halt everything."""
    calm = [[row for row in RUNS if row[0] == name and row[4] != "halt"] for name in systems]
    halted = [row for row in RUNS if row[4] == "halt"]
    with ThreadPoolExecutor(MAX_PARALLEL) as pool:
        runs = [
            run
            for some in pool.map(lambda ones: [perform_one(systems, *o) for o in ones], calm)
            for run in some
        ]
    return runs + [perform_one(systems, *row) for row in halted]


def perform_one(
    systems: dict[str, Any], system: str, fault: str, how: dict[str, Any], expect: dict[str, Any], then: str
) -> Any:
    from django.db import connection

    from bench.dashboard._board_systems import run_of
    from tests.support.harness.deadline import until

    cluster = systems[system]
    cluster.restore()
    document = {
        "name": f"{fault} {how.get('nodes', 'leader')}{', ' + then if then else ''}",
        "target": cluster.name,
        "steady_state": [
            {"probe": {PROBES[system]: {}}, "every": "50ms", "tolerance": {"availability": ">= 99%"}}
        ],
        "baseline": "2s",
        "faults": [{"at": "0s", "for": "3s", fault: how}],
        "recovery": {"timeout": "15s", "stable": "1s"},
        "expect": expect,
    }
    if system != "http":
        document["workload"] = {"set": {"clients": 4, "rate": "200/s"}}
    try:
        run = run_of(document)
        stopper = threading.Thread(target=_stop, args=(run, then, until)) if then else None
        if stopper:
            stopper.start()
        return _execute(run, stopper)
    finally:
        connection.close()


def _execute(run: Any, stopper: threading.Thread | None) -> Any:
    from apps.runs import services

    services.execute(run.pk)
    if stopper:
        stopper.join()
    if services.halted():
        services.resume("the bench")
    run.refresh_from_db()
    print(f"  run {run.pk}: {run.ending}, {run.verdict}: {run.headline}", flush=True)
    return run


def _stop(run: Any, then: str, until: Callable[..., None]) -> None:
    """Aborts the run or halts everything when its fault is active."""
    from django.db import connection

    from apps.runs import services

    hurt = run.events.filter(kind="fault", data__state="active") | run.events.filter(kind="verdict")
    until(hurt.exists, 120)
    services.abort(run, "the bench") if then == "abort" else services.halt(
        "the bench wants it so", "the bench"
    )
    connection.close()


def compare(run: Any, folder: Path) -> tuple[str, list[str]]:
    from django.core.management import call_command

    from tests.support.dashboard import report_files

    folder.mkdir(parents=True, exist_ok=True)
    with open(os.devnull, "w") as nowhere:
        for form in FORMATS:
            out = str(folder / f"run.{form}")
            call_command("export_report", run.pk, format=form, output=out, stdout=nowhere)
    wrong = list(report_files.differences(run.result, folder))
    pages = report_files.pages_of_pdf(folder / "run.pdf-full", folder)
    wrong += [f"{page.name} is empty" for page in pages if page.stat().st_size < 500]
    sizes = ", ".join(f"{form} {(folder / f'run.{form}').stat().st_size / 1000:.0f} kB" for form in FORMATS)
    figures = len(report_files.of_json(folder / "run.json"))
    line = f"  run {run.pk} ({run.name}): {figures} figures, {len(pages)} pages, {sizes}"
    return "\n    ".join([line, *wrong]), wrong


if __name__ == "__main__":
    if len(sys.argv) > 1:
        sys.exit(main(Path(sys.argv[1])))
    with tempfile.TemporaryDirectory() as kept:
        sys.exit(main(Path(kept)))
