"""Faults are recorded before they are injected, and healed by a process that never injected.

When the lease or the record's own end has passed, the warden heals the fault.
"""

import contextlib
import logging
import time
import uuid
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field, replace
from pathlib import Path

from engine import state as files
from engine.drivers import Driver, RemoteDriver, control, driver_for
from engine.drivers.local import with_manager
from engine.errors import EngineError, Refused
from engine.faults import REGISTRY as FAULTS
from engine.faults import Fault, FaultTrait, ends_node
from engine.faults.shared import remote_nodes
from engine.host import reserves
from engine.host.process_tracking import watchdog
from engine.parameters import dump
from engine.runtime import clock
from engine.runtime.installation import ENGINE
from engine.target import Node
from engine.target.capabilities import Captured, Delayed, Pause, ways_of
from engine.undo import _beneath, _doubt, _held_pods, _second_leaders, foreign, revival, store
from engine.undo.recorded_fault import (
    STANDING,
    effect,
    heal_and_read_back,
    hurried,
    is_out_of_reach,
    is_remote,
    parts,
    read_back,
    read_node,
)
from engine.undo.store import (
    LEASE,
    RETENTION,
    UndoRecord,
    exists,
    expired,
    folder,
    is_clean,
    lease_of,
    prune,
    recent,
    record_of,
    records,
    remaining,
)

__all__ = [
    "LEASE",
    "RETENTION",
    "Healed",
    "UndoRecord",
    "acknowledge",
    "begin_together",
    "capture",
    "discard",
    "effect",
    "excludes",
    "exists",
    "expired",
    "extend",
    "folder",
    "heal",
    "heal_again",
    "heal_all",
    "heal_and_wait",
    "hurried",
    "inject",
    "is_clean",
    "is_remote",
    "lease_of",
    "parts",
    "prepare",
    "prune",
    "read_back",
    "read_node",
    "recent",
    "record_of",
    "records",
    "remaining",
    "renew",
    "shorten",
    "why_not_extend",
    "worst_state",
]

MAX_PARALLEL = 16  # records healed at the same time
READ_BACK_TIMEOUT = 10.0  # seconds in which a healed fault must be read back as gone
RETURN_TIMEOUT = 120.0  # the same for a run, where a node is starting: see `ReadBack.returning`
TEXT_ROOM = 4096  # bytes that a record may grow by its states and what is read back


@dataclass(frozen=True)
class Healed:
    """What became of a record: its new `state`, and in `text` what the system showed; `at` is in monotonic ns."""

    record: UndoRecord
    state: str
    text: str
    returning: bool = False  # as in ReadBack
    at: int = field(default_factory=clock.now_ns)
    own_wait: float = 0.0  # as in ReadBack
    lifted_at: int | None = None  # likewise
    restarted_at: int | None = None  # when the rollback itself had started the node, in monotonic ns


def prepare(
    state: Path,
    run: str,
    step: str,
    kind: str,
    fault: Fault,
    node: Node,
    seconds: float,
    *,
    id: str = "",
    together: bool = False,
    peers: Sequence[Node] = (),
    lease: float = LEASE,
) -> UndoRecord:
    """Writes the undo record of a fault that is about to be injected for `seconds`. `peers` is as in `NodeFault`.

    It is healed earlier if no `renew` comes for `lease` seconds.

    A node that has a fault already is refused; with `together`, only if the fault is another run's.
    Raises Refused or Unreachable, and then no record is left, with one exception: if it is unknown whether
    a remote host has prepared the fault, the record stays and is healed.
    """
    name, driver = driver_for(node, fault.required())
    is_pod = isinstance(driver, RemoteDriver) and name != node.control
    pod_life: Captured = {}
    if is_pod:  # its agent acts
        if own := control(node):
            if why := own.why_not_inject(node):
                raise Refused(why)
            pinned = own.pinned(node)
            name, driver = driver_for(pinned, fault.required())
            pod_life = _held_pods.capture(fault, driver, pinned)
        node = replace(node, control=name, control_params=dump(driver))
    if name != "link" and (why := driver.why_not_inject(node)):
        raise Refused(why)
    _refuse_second_fault(state, node, fault, run, step, together)
    captured, answers = pod_life, {}
    if isinstance(driver, RemoteDriver):
        driver.connect()
        answers = fault._ask_store(node) if is_pod else remote_nodes.ask_store(fault, driver, node, peers)
    else:
        foreign.require(state, kind, node.kind)
        others = [(other.state, other.captured) for other in records(state) if other.fault == kind]
        captured = capture(fault, driver, node, peers, others)
        if not ends_node(fault.required(), driver) and "life" not in captured:
            captured = {**captured, **revival.capture(node, peers)}
    if FaultTrait.ENDS_NODE in fault.traits or ends_node(fault.required(), driver):
        captured = {**captured, **_second_leaders.capture(node, peers)}
    now = time.time()  # only now: the capture may have taken long
    record = UndoRecord(
        id=id or uuid.uuid4().hex,
        run=run,
        step=step,
        fault=kind,
        params=dump(fault),
        node={**node.to_dict(), "kind": node.kind, "connection": dump(node.connection)},
        driver=name,
        captured=captured,
        line=fault.line_among(node, peers),
        state="injecting",
        injected_at=now,
        expires_at=now + seconds,
        ends=time.monotonic() + seconds,
    )
    if isinstance(driver, RemoteDriver):
        _create_record_files(
            state, replace(record, captured={}), lease
        )  # empty until its host has prepared the fault
        return _prepare_remote(state, record, driver, together, peers, answers, lease=lease)
    _create_record_files(state, record, lease)
    return record


def capture(
    fault: Fault,
    driver: Driver,
    node: Node,
    peers: Sequence[Node],
    others: Sequence[tuple[str, Captured]] = (),
) -> Captured:
    """Returns what the fault's rollback will need. `others` is as in `Fault.capture_beside`. Raises Refused or
    Unreachable.
    """
    captured = fault.capture_beside(driver, node, peers, others)
    if ends_node(fault.required(), driver) or any(Pause in way for way in ways_of(fault.required())):
        watchdog.refuse_users(node.name, (process["pid"] for process in captured.get("family", ())))
    if ends_node(fault.required(), driver):
        if why := captured.get("why_not_restart"):
            raise Refused(why)
        captured |= with_manager.driver_for_capture(driver, captured).capture_followers(node, peers, captured)
    return captured


def _create_record_files(state: Path, record: UndoRecord, lease: float) -> None:
    """Writes all files that the rollback will change, with room for that: it must succeed on a full disk."""
    if full := reserves.why_state_disk_full(state):
        raise Refused(full, "Free up disk space.")
    try:
        files.prepare_halt(state)
        files.keep_room(state)
        store.write_lease(state, record.id, lease, room=16)
        with store.lock(state, record.id):
            store.write(state, record, room=TEXT_ROOM)
    except OSError as error:
        store.forget(state, record.id)
        raise EngineError(
            f"No fault injected: can't store its rollback ({error.strerror}).", f"See {state}."
        ) from None


def _prepare_remote(
    state: Path,
    record: UndoRecord,
    driver: RemoteDriver,
    together: bool,
    peers: Sequence[Node],
    answers: Captured,
    *,
    lease: float,
) -> UndoRecord:
    """Has the remote host write its own record, and stores its answer in `captured`.

    That may take longer than the lease, and the caller can't renew a record that it does not have yet.
    """
    seconds = record.expires_at - record.injected_at
    with ThreadPoolExecutor(1, "prepare") as pool:
        asked = pool.submit(
            driver.prepare_remote, replace(record, captured=answers), seconds, together, peers
        )
        while wait([asked], LEASE / 6).not_done:
            if exists(state, record.id):
                with contextlib.suppress(OSError):  # the run notices a full disk by itself
                    store.write_lease(state, record.id, lease)
    try:
        captured = asked.result()
    except Refused:
        store.forget(state, record.id)  # the host has done nothing
        raise
    led = {"led": answers["led"]} if "led" in answers else {}
    prepared = replace(record, captured=record.captured | led | captured)
    store.write(state, prepared)
    return prepared


def _refuse_second_fault(state: Path, node: Node, fault: Fault, run: str, step: str, together: bool) -> None:
    """Raises Refused if the node already has a fault.

    Allowed are the other parts of the same step, the run's standing faults, and with `together` all faults of the same
    run.
    """
    for other in records(state):
        same_step = other.step == step and other.params != dump(fault)
        if run and other.run == run and (together or same_step or other.fault in STANDING):
            continue
        if excludes(other, node, fault):
            raise Refused(
                f"{node.name} already has an active fault: {other.line}.",
                f"Wait for the rollback, or run `{ENGINE} heal --all`.",
            )


def excludes(record: UndoRecord, node: Node, fault: Fault) -> bool:
    """Returns whether the active fault of `record` forbids `fault` on this node. A link takes one fault of each kind."""
    same_kind = record.fault == FAULTS.name_of(type(fault))
    return read_node({**record.node, "connection": None}).key == node.key and (
        record.driver != "link" or same_kind
    )


def begin_together(fault: Fault, prepared: Sequence[UndoRecord]) -> None:
    """Calls `Fault.begin_together` on the hosts of all prepared records at the same time."""
    if type(fault).begin_together is Fault.begin_together:
        return
    remote = [record for record in prepared if is_remote(record)]
    with ThreadPoolExecutor(len(remote) or 1, "begin") as pool:
        asked = [pool.submit(parts(record)[1].ask, {"do": "begin", "id": record.id}) for record in remote]
        fault.begin_together([record.captured for record in prepared if record not in remote])
    for answer in asked:
        answer.result()


def inject(state: Path, record: UndoRecord, seconds: float | None = None) -> UndoRecord:
    """Injects the fault that `prepare` recorded. After an error it is rolled back, since it may be active all the same.

    With `seconds`, the record ends that long after the fault has taken effect, however slow the injection was.
    """
    fault, driver, node = parts(record)
    try:
        _doubt.note_before_injection(state, record)
        began = time.monotonic()
        lasts = remaining(record) if seconds is None else min(remaining(record), seconds + fault.setup)
        if isinstance(driver, RemoteDriver):
            note = driver.inject_remote(record.id, remaining(record), seconds)
        else:
            note = fault.inject(driver, node, record.captured, record.id, time.time() + lasts)
        active = replace(record, state="active", injected_at=time.time(), text="" if note is None else note)
        if seconds is not None:
            spent = time.monotonic() - _duration_start(fault, began, note)
            active = _with_earlier_end(active, max(seconds - spent, min(seconds, LEASE)))
            would_end_early = began + lasts < time.monotonic() + remaining(active) - LEASE / 2
            if would_end_early and not why_not_extend(active):
                fault.prolong(driver, node, record.captured, record.id, active.expires_at)
    except Exception as error:
        if heal(state, record.id) is None:  # healed meanwhile, perhaps before the injection was complete
            heal_and_read_back(record, READ_BACK_TIMEOUT)
        if isinstance(error, EngineError | OSError):
            raise
        logging.getLogger(__name__).exception("Can't inject %s", record.line)
        raise EngineError(
            f"Can't inject {record.line}: the fault's code failed.", "Report this with chaosboard's log."
        ) from error
    with store.lock(state, record.id):
        if is_clean(state, record):  # healed meanwhile, by the warden or a halt: it must not come back
            heal_and_read_back(active, READ_BACK_TIMEOUT)
            raise EngineError(f"{record.line}: rolled back before the injection was complete.")
        store.write(state, active)
    return active


def _duration_start(fault: Fault, began: float, note: str | None) -> float:
    """Returns the monotonic time from which a fault's duration counts. Call it right after the injection."""
    if fault.takes_effect_last or fault.setup:
        return time.monotonic()
    return began + (note.seconds if isinstance(note, Delayed) else 0.0)


def _with_earlier_end(record: UndoRecord, seconds: float) -> UndoRecord:
    """Returns the record with an end that is at most `seconds` from now."""
    if seconds >= remaining(record):
        return record
    return replace(record, expires_at=time.time() + seconds, ends=time.monotonic() + seconds)


def discard(state: Path, record: UndoRecord) -> None:
    """Removes a record whose fault was never injected. No rollback runs, except on a remote host, which has a copy."""
    if is_remote(record):
        heal(state, record.id)
    else:
        with store.lock(state, record.id):
            store.forget(state, record.id)


def shorten(state: Path, record: UndoRecord, seconds: float) -> UndoRecord:
    """Moves the end of a prepared, not yet injected fault forward to at most `seconds` from now."""
    with store.lock(state, record.id):
        if seconds < remaining(record) and not is_clean(state, record):
            record = _with_earlier_end(record, seconds)
            store.write(state, record)
    return record


def extend(state: Path, record: UndoRecord, seconds: float) -> UndoRecord:
    """Moves the end of an active fault by `seconds`: on disk, then in the fault itself, then its lease.

    Raises Refused where that is impossible, and then nothing has changed.
    """
    if why := why_not_extend(record):
        raise Refused(f"{record.line} cannot be extended: {why}")
    fault, driver, node = parts(record)
    with store.lock(state, record.id):
        current = store.read(state, folder(state) / f"{record.id}.json")
        if current is None or current.state != "active" or expired(state, current):
            raise Refused(f"{record.line} is already being rolled back.")
        ends = time.monotonic() + remaining(current) + seconds
        until = clock.wall(ends)
        extended = replace(current, expires_at=until, ends=ends)
        store.write(state, extended)
        fault.prolong(driver, node, extended.captured, extended.id, until)
        store.write_lease(state, extended.id)
    return extended


def why_not_extend(record: UndoRecord) -> str:
    """Returns why the fault's end can't be moved, or "" if it can."""
    fault, driver, _ = parts(record)
    if isinstance(driver, RemoteDriver):
        return "it runs on another host, where its end time is fixed."
    return fault.why_not_extend(record.captured)


def renew(state: Path, record: UndoRecord, lease: float = LEASE) -> None:
    """Renews the run's lease, so that its fault is kept for `lease` more seconds."""
    store.write_lease(state, record.id, lease)
    if is_remote(record):
        _, driver, _ = parts(record)
        driver.renew_remote(record.id)


def heal(
    state: Path, id: str, *, patience: float = READ_BACK_TIMEOUT, succession: Captured | None = None
) -> Healed | None:
    """Rolls back one fault, and waits up to `patience` seconds to see it gone. Returns None if it was clean already.

    Where the disk fails, the fault is healed all the same. Its record then stays, and the warden heals it again.
    On a remote host, `succession` tells whether a follower has replaced the node.
    """
    for above in _beneath.faults_above(state, id):
        heal(state, above, patience=patience)
    with _beneath.in_turn(state, id), store.lock(state, id):
        record = store.read(state, folder(state) / f"{id}.json")
        if record is None:
            return None
        record = _beneath.with_fresh_capture(record)
        with contextlib.suppress(OSError):  # the fault goes first
            # Otherwise it stays stuck or unverified during each long attempt.
            if "stay_up" not in record.captured and record.state != "unverified":
                store.write(state, replace(record, state="healing"))
        record.captured.pop("restarted_at", None)  # by the injection
        _doubt.note_before_rollback(state, record, succession)
        lifted = heal_and_read_back(record, patience)
        read_back = _held_pods.wait_until_ready(
            record, revival.after(state, record, lifted, patience), patience
        )
        back_at = clock.now_ns()  # the wait for a manager belongs to the recovery
        read_back = _second_leaders.wait_for_demotion(record, read_back)
        result = {True: "clean", False: "stuck", None: "unverified"}[read_back.gone]
        healed = replace(record, state=result, text=read_back.text, healed_at=time.time())
        with contextlib.suppress(OSError):
            if result != "clean":
                _store_failure(state, healed)
            elif exists(state, id):  # after a long wait, the text of the first process to close it stays
                store.close(state, healed)
        return Healed(
            healed,
            result,
            read_back.text,
            read_back.returning,
            at=back_at,
            own_wait=read_back.own_wait,
            lifted_at=lifted.lifted_at,
            restarted_at=record.captured.get("restarted_at"),
        )


def _store_failure(state: Path, record: UndoRecord) -> None:
    """Stores a record whose rollback failed, unless this process can't reach its host or a person has resolved it."""
    stored = record_of(state, record.id)
    if not (is_out_of_reach(record) or (stored and stored.state == "acknowledged")):
        store.write(state, record)


def heal_and_wait(state: Path, id: str) -> Healed | None:
    """Rolls back one fault as `heal` does, and repeats that while its node is still starting."""
    end = time.monotonic() + RETURN_TIMEOUT
    healed = heal(state, id)
    if healed:
        captured = healed.record.captured
        end += captured.get(_held_pods.KEY, captured).get("return_delay", 0.0)
    while healed and healed.returning and time.monotonic() < end:
        again = heal(state, id) or _read_closed(state, healed.record)
        healed = replace(
            again,
            own_wait=max(healed.own_wait, again.own_wait),
            lifted_at=healed.lifted_at,
            restarted_at=again.restarted_at or healed.restarted_at,
        )
    return healed


def _read_closed(state: Path, record: UndoRecord) -> Healed:
    """Returns the result of a rollback that the warden or a person has completed meanwhile."""
    closed = record_of(state, record.id) or record
    return Healed(replace(closed, captured=record.captured), closed.state, closed.text)


def heal_again(state: Path, record: UndoRecord, stay_up: float) -> Healed | None:
    """Repeats the rollback of a node that has exited again, until it has run for `stay_up` seconds.

    `record` is as it was before the rollback, with what was captured.
    """
    _, driver, _ = parts(record)
    captured = {**record.captured, "stay_up": stay_up}
    driver.let_restart(captured)  # a supervisor gets its time once more
    with store.lock(state, record.id):
        store.write_lease(state, record.id)  # so that the warden does not begin at the same moment
        store.write(state, replace(record, state="healing", captured=captured, ends=time.monotonic() + LEASE))
    return heal_and_wait(state, record.id)


def acknowledge(state: Path, id: str, by: str) -> UndoRecord | None:
    """Marks a stuck or unverified fault as resolved, because the user `by` has checked the system.

    None where it is closed already. Raises Refused while the fault is not healed.
    """
    with store.lock(state, id):
        record = store.read(state, folder(state) / f"{id}.json")
        if record is None:
            return None
        if record.state not in ("unverified", "stuck"):
            raise Refused(f"Can't resolve {record.line}: only unverified faults can be resolved manually.")
        text = f"{record.text}; {by} checked it and marked it as resolved while it was {record.state}"
        return store.close(state, replace(record, state="acknowledged", text=text))


def heal_all(state: Path, *, run: str | None = None, expired_only: bool = False) -> list[Healed]:
    """Rolls back all faults, or those of one run, in parallel. The result omits those that were clean already."""
    chosen = [
        r.id
        for r in records(state)
        if (run is None or r.run == run) and (not expired_only or expired(state, r))
    ]
    with ThreadPoolExecutor(max_workers=MAX_PARALLEL, thread_name_prefix="heal") as pool:
        return [healed for healed in pool.map(lambda id: heal(state, id), chosen) if healed]


def worst_state(states: Iterable[str]) -> str:
    """Returns the overall state of a fault on several nodes: clean, unverified or stuck."""
    different = set(states)
    return "stuck" if "stuck" in different else "clean" if different == {"clean"} else "unverified"
