"""The files that commands read."""

import shutil
from functools import cache
from pathlib import Path

from bench.dashboard.speed import _rows as rows
from engine.formats.document import dump
from tests.support import HISTORIES

COMPOSE = {
    "services": {
        "web": {"image": "nginx", "ports": ["9:80"], "depends_on": ["db"]},
        "db": {"image": "postgres"},
    }
}


@cache
def write_inputs(folder: Path) -> dict[str, object]:
    """Also returns the values that a command line may name."""
    saved = rows.first("experiments.Experiment", name=rows.RUNNABLE)
    document, registered = saved.current.document, rows.web_service().to_engine().to_dict()
    service = {key: value for key, value in registered.items() if key not in ("depends_on", "optional")}
    documents = {
        "assess.yaml": {"target": service["name"], "targets": [service], "journeys": [rows.JOURNEY]},
        "compose.yaml": COMPOSE,
        "experiment.yaml": document | {"targets": [service]},
        "saved.yaml": document,
        "services.yaml": {"targets": [registered]},
    }
    for name, content in documents.items():
        (folder / name).write_text(dump(content))
    (folder / "chaostoolkit.json").write_text(rows.fetch(f"/experiments/{saved.pk}/chaostoolkit.json").text)
    (folder / "application.yaml").write_text(rows.application_file())
    shutil.copy(min((HISTORIES / "set").glob("*.held.jsonl")), folder / "history.jsonl")
    return {"service": rows.service().name, "experiment": saved.name, "run": rows.run().pk}
