"""The rows of the measurement `restarts`: how each node took `deploy` or `cold-start`."""

import re
from collections.abc import Sequence

from engine.formats.json_object import Json
from engine.journeys import recorded
from engine.journeys.recorded import BrokenRequest
from engine.judge.recording import Recording
from engine.records import samples
from engine.records.samples import LineTail, Status
from engine.runtime.clock import NS

EARLY, LATE = NS // 80, NS // 20  # by which the kernel's time of arrival may differ from that of sending
NOTICED = NS  # within which a client sees the end of its request
AFTER_SIGNAL = NS // 50  # a request that ends sooner may have been answered before the signal arrived
AT_ONCE = NS
PROLONGED = 3 * NS  # beyond the usual time, a slowed request may rightly exceed a grace time
NOT_ACCEPTED = re.compile(r"(?i)connection refused|no route to host")


def rows(run: Recording) -> list[Json]:
    """Returns a row for each node on how it took a fault such as `deploy` or `cold-start`."""
    events = {e.data["id"]: e.data for e in run.events if e.kind == "fault" and e.data.get("observed")}
    return [
        {
            "fault": id,
            "service": event.get("service", run.target.name),
            "node": node,
            **(_shutdown(run, observed) if "signaled" in observed else observed),
            **(_rollout(run, id, observed) if "lingered" in observed and "signaled" in observed else {}),
        }
        for id, event in events.items()
        for node, observed in event["observed"].items()
        if "figures" not in observed
    ]


def figures(run: Recording) -> list[Json]:
    """Returns a row for each node with what a fault counted there, such as lookups under `move-address`."""
    events = {e.data["id"]: e.data for e in run.events if e.kind == "fault" and e.data.get("observed")}
    return [
        {"fault": id, "service": event.get("service", run.target.name), "node": node, **observed["figures"]}
        for id, event in events.items()
        for node, observed in event["observed"].items()
        if "figures" in observed
    ]


def _shutdown(run: Recording, observed: Json) -> Json:
    """Returns when the node was signaled and stopped, and which requests it finished or cut off."""
    signaled, stopped = observed["signaled"], observed.get("stopped", run.end)
    row = {"signaled_at": run.at(signaled), "stopped_at": run.at(stopped)}
    if "requests" not in observed:
        return row
    passes = run.passes
    ended, is_good = passes["scheduled"] + passes["latency"], passes["status"] == Status.OK
    usual = int(passes["latency"][ended < run.first_injection].max(initial=0))
    broken: list[BrokenRequest] = list(LineTail(run.directory / recorded.BROKEN).read())
    # Errors of the slowed calls themselves begin before the signal.
    failed_before = {(r["journey"], r["status"]) for r in broken if signaled - 2 * NS < r["ended"] < signaled}
    cut = [
        request
        for request in _accepted_requests(broken, observed["requests"])
        if request["ended"] >= signaled
        and (request["journey"], request["status"]) not in failed_before
        and (request["ended"] < signaled + AT_ONCE or request["ended"] - request["sent"] < usual + PROLONGED)
    ]
    # A pass may fail at its next request, which the node rightly refuses.
    has_gone_on = is_good | ((passes["node"] & recorded.REQUEST) > 0)
    finished = sum(
        bool((has_gone_on & (passes["scheduled"] <= received + EARLY) & (ended >= last_seen)).any())
        for received, last_seen in observed["requests"]
        if last_seen >= signaled + AFTER_SIGNAL
    )
    return {**row, "finished": finished, "cut_off": [request["status"] for request in cut]}


def _rollout(run: Recording, id: str, observed: Json) -> Json:
    """Counts the requests that failed from a Kubernetes rollout's first signal until its rollback was over.

    The server may rightly close an idle connection as a request arrives, so a reset does not count.
    """
    fault = next(fault for fault in run.faults if fault.id == id)
    start, end = observed["signaled"], run.end if fault.healed_at is None else run.ns(fault.healed_at)
    passes = recorded.measured_passes(run.passes)
    passes = passes[(passes["scheduled"] + passes["latency"] >= start) & (passes["scheduled"] < end)]
    broken: list[BrokenRequest] = list(LineTail(run.directory / recorded.BROKEN).read())
    failed_before = {(r["journey"], r["status"]) for r in broken if start - 2 * NS < r["ended"] < start}
    errors = samples.strings(run.directory / recorded.ERRORS)
    lost = passes[passes["status"] == Status.CONNECTION]
    return {
        "lingered": sorted(observed["lingered"].values()),
        "passes": len(passes),
        "failed": int((passes["status"] != Status.OK).sum()),
        "refused": sum(bool(NOT_ACCEPTED.search(errors[int(number)])) for number in lost["error"]),
        "cut_off": [
            request["status"]
            for request in broken
            if start <= request["ended"] < end
            and (request["journey"], request["status"]) not in failed_before
        ],
    }


def _accepted_requests(broken: Sequence[BrokenRequest], seen: Sequence[Sequence[int]]) -> list[BrokenRequest]:
    """Returns the broken requests that the node had read: their times match one it was `seen` to hold."""
    left, found = list(broken), []
    for received, last_seen in seen:
        for request in left:
            if -EARLY <= received - request["sent"] <= LATE and 0 <= request["ended"] - last_seen <= NOTICED:
                left.remove(request)
                found.append(request)
                break
    return found
