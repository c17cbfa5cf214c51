"""Resolves many stored services at once, so that a host that does not answer holds up no page and no fault."""

import logging
from collections.abc import Iterable, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextvars import copy_context
from typing import NamedTuple

from apps.accounts.visibility import everything
from apps.targets.dependencies import complete
from apps.targets.models import Target
from apps.targets.ownership import footprints
from engine import drivers
from engine.host import processes
from engine.host.footprints import Footprint
from engine.target import Target as EngineTarget

PATIENCE = 3.0  # seconds without any answer, after which the remaining services count as they are spelled
THREADS = 32

log = logging.getLogger(__name__)


class Claim(NamedTuple):
    """What a stored service resolves to."""

    row: Target
    nodes: list[Footprint]
    entry: Footprint


def services_of_all_teams() -> list[Target]:
    with everything():
        return list(complete().select_related("team"))


class Survey:
    """Waits for a slow service only once. Later calls use its latest answer, and ask again in the background."""

    def __init__(self) -> None:
        self._slow: dict[int, Future[Claim]] = {}
        self._late: dict[int, Claim] = {}

    def claims(self, rows: Sequence[Target]) -> list[Claim]:
        """Returns the sockets, processes and containers of each service. Call it in a snapshot of the host."""
        with everything():
            services = {row: row.to_engine() for row in rows}
        processes.holders()  # else each thread would read all processes
        pool, asked = ThreadPoolExecutor(THREADS, "ownership"), {}
        for row in sorted(rows, key=lambda row: (row.pk in self._slow, _is_remote(services[row]))):
            if earlier := self._slow.get(row.pk):
                if not earlier.done():
                    continue
                self._late[row.pk] = earlier.result()
            asked[row.pk] = pool.submit(copy_context().run, _resolve, row, services[row])
        pool.shutdown(wait=False)
        _wait_while_answering(future for key, future in asked.items() if key not in self._slow)
        self._slow |= {key: future for key, future in asked.items() if key in self._slow or not future.done()}
        known = self._late | {key: future.result() for key, future in asked.items() if future.done()}
        return [
            known[r.pk]._replace(row=r) if r.pk in known else _claim_as_spelled(r, services[r]) for r in rows
        ]


def _wait_while_answering(futures: Iterable[Future[Claim]]) -> None:
    pending = set(futures)
    while done := wait(pending, PATIENCE, FIRST_COMPLETED).done:
        pending -= done


def _is_remote(service: EngineTarget) -> bool:
    return not all(map(drivers.is_local, service.nodes))


def _resolve(row: Target, service: EngineTarget) -> Claim:
    try:
        return Claim(
            row,
            footprints.footprints_of_nodes(service, row.site, find=True),
            footprints.footprint_of_entry(service),
        )
    except Exception:  # a strange answer to one team's driver must not stop the runs of all others
        log.exception("the nodes of %s could not be resolved", row.name)
        return _claim_as_spelled(row, service)


def _claim_as_spelled(row: Target, service: EngineTarget) -> Claim:
    nodes = [footprints.footprint_as_spelled(node, row.site) for node in service.nodes]
    return Claim(row, nodes, footprints.footprint_of_entry(service, look_up=False))
