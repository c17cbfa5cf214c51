"""Checks ownership again during a run: a name, a port or a pid file may lead elsewhere than when it was saved."""

import threading
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from django.db import DatabaseError, connection

from apps.targets.models import Target
from apps.targets.ownership import footprints
from apps.targets.ownership.collisions import is_trespass
from apps.targets.ownership.survey import Survey, services_of_all_teams
from engine.errors import Refused
from engine.host.footprints import Footprint
from engine.host.process_tracking import host_snapshot
from engine.target import Node
from engine.target import Target as EngineTarget


class RunGuard:
    """Keeps a run away from other teams' nodes. `name` is that of the target in the run."""

    def __init__(self, target: Target, name: str) -> None:
        self._rows = services_of_all_teams()
        self._target, self._name = target, name
        self._by_name = {(row.environment.name, row.name): row for row in self._rows}
        self._by_name[target.environment.name, name] = target
        self._survey = Survey()
        self._is_foreign: dict[tuple[str, str, Footprint], bool] = {}
        self._lock = threading.Lock()
        self._thread = threading.current_thread()

    def permit_fault(self, service: EngineTarget) -> None:
        """Raises Refused if one of its nodes is another team's now."""
        with self._lock, host_snapshot.taken():
            found = self._resolve(service, service.nodes)
            self._decide_ownership(service, found)
        for node, footprint in zip(service.nodes, found, strict=True):
            self._refuse_foreign(service, node, footprint)

    def permit_reading(self, service: EngineTarget, node: Node) -> None:
        """Raises Refused if the node is another team's. It resolves the others only if the node has changed."""
        with host_snapshot.taken():
            (footprint,) = self._resolve(service, [node])
            with self._lock:
                if (service.environment, service.name, footprint) not in self._is_foreign:
                    self._decide_ownership(service, [footprint, *self._resolve(service, service.nodes)])
        self._refuse_foreign(service, node, footprint)

    def _refuse_foreign(self, service: EngineTarget, node: Node, footprint: Footprint) -> None:
        if self._is_foreign[service.environment, service.name, footprint]:
            why = f"{node.name} also belongs to another team's service."
            raise Refused(why, "Correct the node, or ask an administrator.")

    def _resolve(self, service: EngineTarget, nodes: Sequence[Node]) -> list[Footprint]:
        return footprints.footprints_of_nodes(
            replace(service, nodes=tuple(nodes)), site=""
        )  # where the run acts

    def _decide_ownership(self, service: EngineTarget, found: Sequence[Footprint]) -> None:
        self._reload()
        name = service.environment, service.name
        known = self._by_name.get(name, self._target) if service.name == self._name else self._by_name[name]
        row = next((row for row in self._rows if row == known), known)
        rivals = self._survey.claims([other for other in self._rows if other.team_id != row.team_id])
        for footprint in found:
            self._is_foreign[*name, footprint] = any(is_trespass(row, footprint, rival) for rival in rivals)

    def _reload(self) -> None:
        # A run outlives a restart of the database, with the services that it knew.
        with suppress(DatabaseError):
            self._rows = services_of_all_teams()
        if threading.current_thread() is not self._thread:
            connection.close()  # the engine's threads know nothing of Django
