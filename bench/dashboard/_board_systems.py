"""Real systems registered as services, and runs on them, without the board's processes. Needs Django set up."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from django.core.management import call_command

from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.runs.models import Run
from apps.runs.services import request_run
from chaosboard import processes
from chaosboard.demo import board
from engine.formats.document import dump
from engine.lab.cluster import Cluster
from engine.lab.systems.http import Http
from engine.stores.etcd.lab import Etcd
from engine.stores.redis.valkey.lab import Valkey


@contextmanager
def clusters(state: Path) -> Iterator[dict[str, Cluster]]:
    """etcd, Valkey and an HTTP service, started and registered."""
    call_command("migrate", verbosity=0)
    clusters_by_name = {
        name: Cluster(kind, state / name, name=name)
        for name, kind in (("etcd", Etcd()), ("valkey", Valkey()), ("http", Http()))
    }
    try:
        with ThreadPoolExecutor(len(clusters_by_name)) as pool:
            list(pool.map(Cluster.start, clusters_by_name.values()))
        for cluster in clusters_by_name.values():
            board.register(cluster.documents())
        http = clusters_by_name["http"]
        http.name = f"{http.name} backends"  # faults hit the backends, not the balancer
        yield clusters_by_name
    finally:
        for cluster in clusters_by_name.values():
            cluster.stop()
        processes.stop(processes.find_processes(state))


def run_of(document: dict[str, Any]) -> Run:
    """A queued run of `document`, which the caller executes."""
    document = document | {"name": f"{document['target']}: {document['name']}"}
    known = Experiment.objects.filter(name=document["name"]).first()
    run = request_run(
        save_experiment(dump(document), by="the bench", instance=known), by="the bench", trigger="bench"
    )
    return Run.objects.select_related("version__experiment", "target").get(pk=run.pk)
