"""The remote end of a driver: the same engine on another host, which injects and heals there.

Each message is one JSON mapping and has one answer; `engine.drivers.RemoteDriver` sends them:

    {"do": "hello"}                                  -> {"python": …, "host": …, "messages": […]}
    {"do": "refusal", "node": …}                     -> {"why": ""}
    {"do": "locate", "node": …}                      -> {"location": …}      what serves its address, as Location
    {"do": "victim", "node": …}                      -> {"what": "pid 4711, etcd --name n1"}
    {"do": "footprint", "node": …}                   -> {"footprint": …}     as Driver.footprint
    {"do": "next-start", "node": …}                  -> {"why": ""}          why it may come back without its data
    {"do": "runs", "node": …}                        -> {"why": ""}          as Driver.why_not_running
    {"do": "exits", "id": …, "node": …, "last": false} -> {"watch": …}   the exits since the last message with this id
    {"do": "resources", "node": …}                   -> {"counters": …}      its CPU time and memory, or null
    {"do": "calls", "containers": [ID]}              -> {"calls": {ID: ["10.96.0.7:6379"]}}   for discovery
    {"do": "stacks", "node": …}                      -> {"stacks": …}        of the threads of its processes
    {"do": "ready", "node": …}                       -> {"started": false}   as Driver.prepare, and its release
    {"do": "release", "node": …}                     -> {}
    {"do": "rehearse", "fault": …, "node": …, "peers": […], "answers": …} -> {"guards_data": true}   changes nothing
    {"do": "disks", "node": …, "order": …}           -> {"directories": […]}  that a power failure would hit
    {"do": "prepare", "record": …, "node": …, "peers": […], "answers": …} -> {}      the undo record is on this host's disk
    {"do": "copy", "id": …}                          -> {"copy": …}   of the record; look and heal take it, for a lost one
    {"do": "begin", "id": …}                         -> {}       as Fault.begin_together
    {"do": "inject", "id": …, "seconds": …, "lasts": …} -> {}    with "timed": true also its "note", and the "delay" of Delayed
    {"do": "renew", "id": …}                         -> {}       if it does not come for a lease, this host heals
    {"do": "look", "id": …}                          -> {"gone": false, "text": …}    heals nothing
    {"do": "effect", "id": …}                        -> {"effect": {"holds": true, "text": …}}    the fields of Effect
    {"do": "trace", "id": …, "order": …}             -> {"exchanges": […], "now": …, "clock": …}   as Outgoing.trace_calls
    {"do": "signal", "node": …, "signal": "KILL"}    -> {}       to a pod's container, which its kubelet starts again
    {"do": "heal", "id": …}                          -> {"gone": true, "text": …}, and "unknown" without record
    {"do": "await", "id": …}                         -> the answer that was "busy"

This host can't log in to a store. The sender does, and adds the `answers`, or to `heal` the follower that was `promoted`
and any `doubt` about that. Without such a `heal`, a former leader stays down.
A message with "patient": true gets {"busy": ID} if its answer takes long, so that a silent host is still noticed.

An answer may be {"error": …, "remedy": …, "kind": "Refused"}. `python -m engine.undo.remote --state DIR` speaks
it over its standard input and output, a line a message, with the number of the message in `n`.
"""

import argparse
import atexit
import json
import logging
import os
import signal
import sys
import threading
import time
import uuid
from collections.abc import Callable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from engine import state as files
from engine import undo
from engine.drivers import Driver, Message, RemoteAnswer, control, driver_for, locating, next_start, resources
from engine.drivers.local import exit_watch
from engine.errors import BadInput, EngineError, Refused, Unreachable, to_answer
from engine.faults import ends_node
from engine.faults.own_disks import survey
from engine.host.control_groups import hierarchies
from engine.host.process_tracking import host_snapshot
from engine.host.sockets import container_calls
from engine.parameters import build
from engine.records.causes import Cause, Reason, cause_of
from engine.runtime.clock import now_ns
from engine.runtime.crash import log_defect
from engine.target import Node, blast_radius
from engine.target.capabilities import Crash, Delayed, Effect, Restart
from engine.undo import _host_folder, store, warden
from engine.undo.recorded_fault import fault_class

LEASE = 15.0  # seconds; in this time a broken connection is noticed and opened again
LOG = "engine.log"  # in the state directory
MAX_PARALLEL = 32  # messages answered at the same time
BUSY_AFTER = 5.0  # seconds

_busy: dict[str, "Future[Mapping[str, object]]"] = {}


def answer(state: Path, message: Message) -> Mapping[str, object]:
    """Handles one message from the run's host, and returns the answer. An error is an answer too."""
    try:
        if message.get("patient"):
            return _answer_in_background(state, message)
        return _DO[message["do"]](state, message)
    except EngineError as error:
        return to_answer(error)
    except Exception as error:  # a defect here must be reported there
        what = log_defect(f"The engine on {os.uname().nodename}", error)
        return to_answer(EngineError(f"{what}.", f"See {state / LOG} on that host."))


def _answer_in_background(state: Path, message: Message) -> Mapping[str, object]:
    """Handles the message in a thread, and answers "busy" if that takes long."""
    id, pool = uuid.uuid4().hex, ThreadPoolExecutor(1)
    _busy[id] = pool.submit(answer, state, {**message, "patient": False})
    pool.shutdown(wait=False)
    return _await(state, {"do": "await", "id": id})


def _await(state: Path, message: Message) -> Mapping[str, object]:
    """Waits for the answer to a slow message and returns it, or "busy" again after BUSY_AFTER seconds."""
    if (work := _busy.get(message["id"])) is None:
        raise Unreachable(f"The engine on {os.uname().nodename} was restarted before it could answer.")
    return _busy.pop(message["id"]).result() if wait([work], BUSY_AFTER).done else {"busy": message["id"]}


def _describe_engine(state: Path, message: Message) -> RemoteAnswer:
    return {"python": sys.version.split()[0], "host": os.uname().nodename, "messages": sorted(_DO)}


def _why_not_inject(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    driver = control(node)
    why = driver.why_not_inject(node) if driver else "The node has no driver on its host."
    if cause_of(why) is Cause.OTHER_USER:  # the sender knows the remedy
        raise Refused(
            Reason(f"The process or unit of {node.name} belongs to another user.", Cause.OTHER_USER)
        )
    return {"why": why}


def _rehearse(state: Path, message: Message) -> RemoteAnswer:
    """Raises what preparing the fault would raise, as far as that is known before a run."""
    node, peers = _node_of(message), _peers_of(message)
    ((name, params),) = message["fault"].items()
    fault: Any = build(fault_class(name), params, "fault")
    _, driver = driver_for(node, fault.required())
    if ends_node(fault.required(), driver):
        if why := fault.why_not_inject(driver, node):
            raise Refused(f"Can't target {node.name}: {why}")
        if isinstance(driver, Restart) and not all(map(blast_radius.spares_leader, fault.nodes)):
            driver.capture_followers(node, peers, driver.capture(node))
    fault.rehearse_at(node, peers)
    return {"guards_data": True}


def _locate(state: Path, message: Message) -> RemoteAnswer:
    with host_snapshot.taken():
        return {"location": dict(locating.locate(_node_of(message)))}


def _describe_victim(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    driver = control(node)
    return {"what": driver.victim(node) if driver else ""}


def _read_footprint(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    with host_snapshot.taken():
        return {"footprint": (control(node) or Driver()).footprint(node).to_dict()}


def _why_empty(state: Path, message: Message) -> RemoteAnswer:
    with host_snapshot.taken():
        return {"why": next_start.why_empty(_node_of(message))}


def _why_not_running(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    return {"why": (control(node) or Driver()).why_not_running(node)}


def _report_exits(state: Path, message: Message) -> RemoteAnswer:
    return {"watch": exit_watch.serve(message["id"], _node_of(message), last=message.get("last", False))}


def _read_resource_counters(state: Path, message: Message) -> RemoteAnswer:
    return {"counters": resources.serve(_node_of(message))}


def _list_container_calls(state: Path, message: Message) -> RemoteAnswer:
    return {"calls": container_calls.calls(message["containers"])}


def _dump_stacks(state: Path, message: Message) -> RemoteAnswer:
    from engine.collectors.stacks import sampling  # only agents are asked, and have its libraries

    return {"stacks": sampling.Sampler().dump(_node_of(message))}


def _prepare_node(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    driver = control(node)
    return {"started": driver is not None and driver.prepare(node)}


def _release_node(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    if driver := control(node):
        driver.release(node)
    return {}


def _list_data_directories(state: Path, message: Message) -> RemoteAnswer:
    return {"directories": survey.find_data_directories(_node_of(message), **message["order"])}


def _prepare(state: Path, message: Message) -> RemoteAnswer:
    """Writes the fault's undo record on this host, and makes sure that a warden watches it."""
    record = message["record"]
    try:
        cls = fault_class(record["fault"])
    except BadInput:
        raise Refused(
            f"The rollback watchdog on {os.uname().nodename} can't load a fault called "
            f"{record['fault']!r}, so it could not roll it back.",
            "Install the same version of the fault's package there.",
        ) from None
    fault = build(cls, record["params"], "fault")
    warden.ensure(state)
    prepared = undo.prepare(
        state,
        record["run"],
        record["step"],
        record["fault"],
        fault,
        _node_of(message),
        record["seconds"],
        id=record["id"],
        together=record.get("together", False),
        peers=_peers_of(message),
        lease=LEASE,
    )
    electors = prepared.captured.get("packets", {}).get("electors")
    return {"electors": electors} if electors else {}


def _copy_record(state: Path, message: Message) -> RemoteAnswer:
    """Returns a copy of the undo record for the sender to keep, only from within a container."""
    record = undo.record_of(state, message["id"])
    if (
        record is None or files.CONTAINER not in os.environ
    ):  # records of hosts may have passwords of processes
        raise EngineError("Rollback data missing, so no fault was injected.")
    return {"copy": asdict(record)}


def _find_record(state: Path, message: Message) -> undo.UndoRecord | None:
    """Returns the record that the message is about. If an earlier container had it, it is restored from the message's
    copy.
    """
    if not undo.record_of(state, message["id"]) and (copy := message.get("copy")):
        store.write(state, undo.UndoRecord(**copy))
    return undo.record_of(state, message["id"])


def _begin_together(state: Path, message: Message) -> RemoteAnswer:
    with store.lock(state, message["id"]):  # after the rollback, nothing would undo it
        record = undo.record_of(state, message["id"])
        if record is None or record.state != "injecting":
            raise EngineError("Rollback data missing, so no fault was injected.")
        undo.begin_together(undo.parts(record)[0], [record])
    return {}


def _inject(state: Path, message: Message) -> RemoteAnswer:
    """Injects the prepared fault. The answer to a "timed" message has the fault's note and delay."""
    record = undo.record_of(state, message["id"])
    if record is None or undo.is_clean(state, record):
        raise EngineError("Rollback data missing, so no fault was injected.")
    if (seconds := message.get("seconds")) is not None:
        record = undo.shorten(state, record, seconds)
    note = undo.inject(state, record, message.get("lasts")).text
    if not message.get("timed"):
        return {}
    answer: RemoteAnswer = {"note": str(note)} if note else {}
    if isinstance(note, Delayed):
        answer["delay"] = note.seconds
    return answer


def _renew_lease(state: Path, message: Message) -> RemoteAnswer:
    record = undo.record_of(state, message["id"])
    if record is not None and not undo.is_clean(state, record):
        undo.renew(state, record, LEASE)
        warden.ensure(state)
    return {}


def _read_back(state: Path, message: Message) -> RemoteAnswer:
    """Answers whether the fault is gone, without rolling it back."""
    record = _find_record(state, message)
    if record is None:
        return {"gone": True, "text": "nothing was done on its host"}
    if undo.is_clean(state, record):  # and what was captured for it is forgotten
        return {"gone": True, "text": record.text}
    result = undo.read_back(record)
    answer: RemoteAnswer = {"gone": result.gone, "text": result.text}
    if result.untouched or result.replaced:
        answer |= {"untouched": result.untouched, "replaced": result.replaced}
    return answer


def _measure_effect(state: Path, message: Message) -> RemoteAnswer:
    record = _find_record(state, message)
    if record is None or undo.is_clean(state, record):
        return {"effect": asdict(Effect(False, "rolled back on its host"))}
    return {"effect": asdict(undo.effect(record))}


def _trace_calls(state: Path, message: Message) -> RemoteAnswer:
    """Returns the node's traced calls, with this host's clock. Tracing is a part of the fault, and ends with it."""
    record, exchanges = undo.record_of(state, message["id"]), []
    if record is not None and not undo.is_clean(state, record):
        _, driver, node = undo.parts(record)
        with suppress(EngineError):  # a node that is down makes no calls
            exchanges = driver.trace_calls(node, record.captured["calls"], record.id, message["order"])
    return {"exchanges": exchanges, "clock": _clock_identity(), "now": now_ns()}


def _clock_identity() -> str:
    """Returns a text that is equal where monotonic clocks are. Containers share their kernel's, unless a time namespace
    shifts it.
    """
    sources = Path("/proc/sys/kernel/random/boot_id"), Path("/proc/self/timens_offsets")
    return " ".join(file.read_text() for file in sources if file.exists()) or os.uname().nodename


def _signal_pod(state: Path, message: Message) -> RemoteAnswer:
    node = _node_of(message)
    if not isinstance(driver := control(node), Crash):  # nothing would start it again
        raise EngineError(f"Can't signal {node.name}: it is not a pod.")
    driver.crash(message["signal"])
    return {}


def _heal(state: Path, message: Message) -> RemoteAnswer:
    """Rolls back the fault on this host, and answers whether it is gone."""
    succession = None
    if "promoted" in message:
        succession = {"promoted": message["promoted"], "doubt": message.get("doubt", "")}
    healed = undo.heal(state, message["id"], succession=succession) if _find_record(state, message) else None
    record = undo.record_of(state, message["id"])
    if record is None:
        return {
            "gone": None,
            "text": "its host has no record of it; look at the system itself",
            "unknown": True,
        }
    answer: RemoteAnswer = {"gone": {"clean": True, "stuck": False}.get(record.state), "text": record.text}
    if healed and healed.own_wait:
        answer["own_wait"] = healed.own_wait
    if healed and healed.returning:
        answer["returning"] = True
    if healed and healed.record.captured.get("restored"):
        answer["restored"] = True
    return answer


_DO: dict[str, Callable[[Path, Message], Mapping[str, object]]] = {
    "hello": _describe_engine,
    "refusal": _why_not_inject,
    "locate": _locate,
    "victim": _describe_victim,
    "footprint": _read_footprint,
    "next-start": _why_empty,
    "runs": _why_not_running,
    "exits": _report_exits,
    "resources": _read_resource_counters,
    "calls": _list_container_calls,
    "stacks": _dump_stacks,
    "ready": _prepare_node,
    "release": _release_node,
    "rehearse": _rehearse,
    "disks": _list_data_directories,
    "prepare": _prepare,
    "copy": _copy_record,
    "begin": _begin_together,
    "inject": _inject,
    "renew": _renew_lease,
    "look": _read_back,
    "effect": _measure_effect,
    "trace": _trace_calls,
    "signal": _signal_pod,
    "heal": _heal,
    "await": _await,
}


def _node_of(message: Message) -> Node:
    # its passwords are sealed for the sender's host
    return replace(undo.read_node({**message["node"], "connection": None}), _answers=message.get("answers"))


def _peers_of(message: Message) -> list[Node]:
    return [undo.read_node(peer) for peer in message.get("peers", [])]


def begin(state: Path) -> None:
    """Prepares this host, and starts a warden if faults were left behind, as after a crash during a run."""
    state.mkdir(parents=True, exist_ok=True, mode=0o700)
    if sys.platform == "linux":
        hierarchies.mount_whole()
    if undo.records(state):
        warden.ensure(state)


def serve(state: Path, max_silence: int = 0) -> None:
    """Answers the messages on the standard input, several at once, until it ends or is silent for so many seconds."""
    output = threading.Lock()

    def reply(line: str) -> None:
        message = json.loads(line)
        text = json.dumps({"n": message.get("n"), **answer(state, message)})
        with output:
            print(text, flush=True)

    if max_silence:
        signal.signal(signal.SIGALRM, lambda number, frame: sys.exit("The connection was silent."))
        signal.alarm(max_silence)
    with ThreadPoolExecutor(max_workers=MAX_PARALLEL) as pool:
        for line in sys.stdin:
            signal.alarm(max_silence)
            if line.strip():
                pool.submit(reply, line)


def stay(state: Path, seconds: float) -> None:
    """Keeps an ephemeral container running, with a warden, until it had no fault for so many seconds."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(1)
        if undo.records(state):
            warden.ensure(state)
            end = time.monotonic() + seconds


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs chaosboard's engine on another host or in a pod.")
    parser.add_argument("--state", type=Path, required=True)
    parser.add_argument(
        "--idle", type=float, help="answer nothing, and end after so many seconds without a fault"
    )
    parser.add_argument("--max-silence", type=int, default=0, help="end after so many seconds without input")
    arguments = parser.parse_args()
    state = arguments.state.expanduser().absolute()
    os.environ["CHAOSBOARD_STATE"] = str(state)
    files.keep_private(state)
    logging.basicConfig(handlers=[logging.FileHandler(state / LOG, delay=True)])
    begin(state)
    if os.environ.get(files.PART) == files.FAR:
        files.give_room(state)  # which earlier versions took
        _host_folder.prune(state.parent.resolve())
        atexit.register(_host_folder.prune, state.parent.resolve())  # what was in use at the start
    if arguments.idle:
        stay(state, arguments.idle)
    else:
        serve(state, arguments.max_silence)


if __name__ == "__main__":
    main()
