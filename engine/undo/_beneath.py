"""A fault that keeps a node on other disks for a whole run restarts the node when it is rolled back."""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from engine.errors import EngineError
from engine.faults import own_disks
from engine.undo import _second_leaders
from engine.undo.recorded_fault import is_remote, parts, read_node
from engine.undo.store import UndoRecord, exists, expired, lease_of, record_of, records

POLL_INTERVAL = 1.0  # seconds


def faults_above(state: Path, id: str) -> list[str]:
    """Returns the ids of the run's other faults on the node if record `id` keeps it on other disks. They are rolled back
    first, since they may start it too.
    """
    record = record_of(state, id)
    if record is None or record.fault != own_disks.NAME:
        return []
    same = (other for other in records(state) if other.run == record.run and other.id != id)
    return [other.id for other in same if other.node == record.node and other.fault != own_disks.NAME]


@contextmanager
def in_turn(state: Path, id: str) -> Iterator[None]:
    """Delays the rollback of a move to other disks, so that the nodes on other hosts restart one at a time.

    The run's host has a lock for that. A host that has lost the run waits for its `delay`, while its node works.
    """
    record = record_of(state, id)
    if record is None or record.fault != own_disks.NAME or not exists(state, id):
        yield
    elif is_remote(record):
        with own_disks.lock_disks("run", record.run):
            yield
    else:
        with suppress(EngineError):  # the rollback says why
            fault, driver, node = parts(record)
            if isinstance(fault, own_disks.MoveToDisks) and fault.delay and expired(state, record):
                end = min(lease_of(state, record), time.monotonic()) + fault.delay
                while time.monotonic() < end and driver.running(node, record.captured).gone:
                    time.sleep(POLL_INTERVAL)
        yield


def with_fresh_capture(record: UndoRecord) -> UndoRecord:
    """Returns the record with a new capture of a node on other disks, whose process and role may have changed. If the
    node does not work, the old capture stays.
    """
    if record.fault == own_disks.NAME and not is_remote(record):
        with suppress(EngineError):
            fault, driver, node = parts(record)
            if driver.works(node, record.captured).gone:
                login = {key: record.node[key] for key in ("kind", "connection")}
                # A peer is stored without the kind and connection of its service. mypy can't follow the merge.
                peers = [read_node({**peer, **login}) for peer in record.captured["peers"]]  # type: ignore[typeddict-item]
                captured = fault.capture_among(driver, node, peers)
                if not captured.get("why_not_restart"):
                    captured |= driver.capture_followers(node, peers, captured)
                    return replace(record, captured=captured | _second_leaders.capture(node, peers))
    return record
