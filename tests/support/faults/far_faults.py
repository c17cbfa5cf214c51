"""Faults on one node of another host, injected as a run injects them, with their leases kept."""

import itertools
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from engine import undo
from engine.undo.remote import LEASE
from tests.support.hosts.remote_end import FarEnd

_IDS = (f"c{i}" for i in itertools.count())


@dataclass
class FarFaults:
    far: FarEnd
    node: Any  # its document

    def prepare(self, id: str, fault: str, **params: Any) -> dict[str, Any]:
        record = {"id": id, "run": "r", "step": id, "fault": fault, "params": params, "seconds": 600}
        return self.far.ask("prepare", record={**record, "together": True}, node={"kind": "", **self.node})

    def inject(self, fault: str, **params: Any) -> str:
        """Returns the mark."""
        id = next(_IDS)
        assert self.prepare(id, fault, **params) == {}
        assert self.far.ask("inject", id=id) == {}
        return id

    def stand(self, to: str, *hows: Any) -> str:
        """What a run does before its baseline."""
        return self.inject("standing-calls", to=to, hows=dict(enumerate(hows)))

    def effect(self, id: str) -> dict[str, Any]:
        return dict(self.far.ask("effect", id=id)["effect"])

    def heal(self, id: str) -> None:
        answer = self.far.ask("heal", id=id)
        assert answer["gone"], answer

    @contextmanager
    def during(self, fault: str, **params: Any) -> Iterator[str]:
        id = self.inject(fault, **params)
        try:
            yield id
        finally:
            self.heal(id)


@contextmanager
def far_faults(far: FarEnd, node: Any) -> Iterator[FarFaults]:
    """Rolls back what is left at the end."""
    faults, ended = FarFaults(far, node), threading.Event()

    def renew() -> None:
        while not ended.wait(0.5):
            for record in undo.records(far.state):
                undo.renew(far.state, record, LEASE)

    heartbeat = threading.Thread(target=renew, daemon=True)
    heartbeat.start()
    try:
        yield faults
    finally:
        ended.set()
        heartbeat.join()
        for record in undo.records(far.state):
            faults.heal(record.id)
