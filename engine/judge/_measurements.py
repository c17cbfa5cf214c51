"""The collectors' summaries of their recordings."""

import json
import logging
import threading
import time
from contextlib import suppress

from engine import collectors, state
from engine.collectors import Entry, NodeRecording
from engine.formats.json_object import Json
from engine.judge.calls import call_table
from engine.judge.node_states import restarts
from engine.judge.recording import Recording
from engine.records.samples import LineTail

TIMEOUT = 10.0  # seconds for all summaries

log = logging.getLogger(__name__)


def measurements(run: Recording) -> Json:
    """Returns each collector's summary. One that is broken, slow or missing keeps what was stored earlier."""
    summaries: Json = {}
    with suppress(OSError, ValueError):
        summaries |= (state.read(run.directory / "result.json") or {}).get("measurements", {})

    def summarize(name: str) -> None:
        try:
            summaries[name] = json.loads(json.dumps(_rows(run, name), allow_nan=False))
        except (Exception, SystemExit) as error:
            log.warning("The collector %s failed to summarize its recording: %r", name, error)

    threads = [
        threading.Thread(target=summarize, args=[name], name=name, daemon=True)
        for name in collectors.REGISTRY.names()
        if run.zero is not None and (run.directory / collectors.file_name(name)).exists()
    ]
    for thread in threads:
        thread.start()
    deadline = time.monotonic() + TIMEOUT
    for thread in threads:
        thread.join(max(0.0, deadline - time.monotonic()))
        if thread.is_alive():
            log.warning("The collector %s did not summarize its recording in %g s.", thread.name, TIMEOUT)
    if restart_rows := restarts.rows(run):
        summaries["restarts"] = restart_rows
    if figures := restarts.figures(run):
        summaries["figures"] = figures
    return dict(sorted(summaries.items()))


def _rows(run: Recording, name: str) -> list[Json]:
    collector, faults = collectors.REGISTRY.get(name)(), [fault.to_dict() for fault in run.faults]
    tries = call_table.periods(run) if name == "logs" else []
    by_node: dict[tuple[str, str], list[Entry]] = {}
    for line in LineTail(run.directory / collectors.file_name(name)).read():
        entry = Entry(run.at(line["time"]), line["data"])
        by_node.setdefault((line["service"], line["node"]), []).append(entry)

    def own_faults(service: str, node: str) -> list[Json]:
        return [f for f in faults if service == (f["service"] or run.target.name) and node in f["nodes"]]

    return [
        {**row, "service": service, "node": node}
        for (service, node), entries in by_node.items()
        for row in collector.summarize(NodeRecording(entries, faults + tries, own_faults(service, node)))
    ]
