"""Reads from the recording of a run how each kind of test client fared."""

import numpy as np

from engine.judge.recording import Recording
from engine.judge.result_parts.clients_result import ApplicationClients, Connections
from engine.judge.result_parts.cluster_result import WritePause
from engine.records.samples import DIRECT, KEPT, ON_URL, WRITE, Outcome, Samples
from engine.runtime.clock import NS

MIN_PAUSE = 3 * NS // 2  # a client that connects anew may need a moment for that
MIN_FAILING = NS // 2  # a client whose last writes failed for longer has not resumed


def read_application_clients(run: Recording) -> ApplicationClients | None:
    """Returns how each kind of test client fared, or None unless the workload has `connect: application`."""
    if not (state := run.dataset.get("application_clients")):
        return None
    writes = run.operation_samples[run.operation_samples["node"] >= WRITE]
    is_kept = writes["node"] & KEPT > 0
    kept = (
        longest_pause(run, writes[writes["node"] == client]) for client in np.unique(writes["node"][is_kept])
    )
    worst_kept = max(filter(None, kept), key=lambda pause: (not pause.resumed, pause.duration), default=None)
    # Only kept connections and the client on the URL get time to recover after the run's end.
    new = writes[~is_kept & (writes["scheduled"] + writes["latency"] < run.end)]
    direct, on_url = run.side_writes(DIRECT), run.side_writes(ON_URL)
    return ApplicationClients(
        words=state["words"],
        note=state["note"],
        new=Connections(longest_pause(run, new), state["advice_for_new"]),
        kept=Connections(worst_kept, state["advice_for_kept"]),
        kept_wait=0.0
        if state["limits_waiting"]
        else round(int(writes["latency"][is_kept].max(initial=0)) / NS, 6),
        direct=Connections(longest_pause(run, direct)) if len(direct) else None,
        url=state["url"],
        on_url=Connections(longest_pause(run, on_url), state["advice_for_url"]) if state["url"] else None,
        url_worked=bool((on_url["status"][on_url["scheduled"] < run.first_injection] == Outcome.OK).any()),
        lost_on_url=state.get("url_lost", 0),
    )


def longest_pause(run: Recording, writes: Samples) -> WritePause | None:
    """Returns the longest time after the first injection without an acknowledgment. A pause without an end wins."""
    if run.zero is None or not run.faults:
        return None
    ended, is_good = writes["scheduled"] + writes["latency"], writes["status"] == Outcome.OK
    since_fault = np.sort(ended[is_good & (ended > run.first_injection)])
    times = np.concatenate(([run.first_injection], since_fault))
    last_good, last_attempt = int(times[-1]), int(ended.max(initial=0))
    is_failing = last_good < run.end and last_attempt - last_good > MIN_FAILING
    if is_failing or run.end - last_good > MIN_PAUSE:
        duration = max(run.end, last_attempt) - last_good
        return WritePause(run.at(last_good), round(duration / NS, 6), resumed=False)
    gaps = np.diff(times)
    if gaps.max(initial=0) <= MIN_PAUSE:
        return None
    return WritePause(run.at(int(times[gaps.argmax()])), round(int(gaps.max()) / NS, 6))
