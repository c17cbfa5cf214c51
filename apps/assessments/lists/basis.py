"""What the result of a test rests on. A pass is outdated as soon as one of these parts changes.

Each part is a checksum that a rename leaves as it is.
"""

import hashlib
import json
from collections import defaultdict
from collections.abc import Collection, Iterable
from datetime import datetime
from functools import cached_property

from django.db.models import OuterRef, Subquery

from apps.accounts.visibility import everything
from apps.assessments.lists.models import ListedTest
from apps.experiments.models import ExperimentVersion
from apps.journeys.models import Journey
from apps.targets.applications import ServiceMap, objectives
from apps.targets.dependencies import needed_by
from apps.targets.models import Node, Target
from engine.assessment.plan_parts import place_lost_in
from engine.experiment.objectives import Objectives
from engine.formats.json_object import Json
from engine.target import Node as EngineNode
from engine.target import places

Basis = dict[str, str]
CHANGES = {
    "experiment": "The experiment has changed since",
    "objectives": "The objectives have changed since",
    "journeys": "A journey has changed since",
    "nodes": "Its nodes have changed since",
    "placement": "The zones or hosts of its nodes have changed since",  # only for the loss of a zone or host
}
_ONLY_WORDS = ("name", "description", "tags")  # keys of an experiment that change nothing in its runs


def checksum(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=str).encode()).hexdigest()[:16]


class Present:
    """Reads the present state of the applications with these entry services. It is the same for every reader."""

    def __init__(self, entries: Collection[int]) -> None:
        with everything():
            self._arrows = needed_by()
            self._services = {
                row["pk"]: row for row in Target.objects.values("pk", "name", "kind", "selector")
            }
            service_map = ServiceMap({key: row["kind"] for key, row in self._services.items()}, self._arrows)
            self.members = {entry: service_map.members(entry) for entry in entries}
            keys = {key for members in self.members.values() for key in members}
            self._objectives = objectives.stored_objectives()
            self._nodes: dict[int | None, list[Json]] = {}
            self._read_nodes(keys)
            self._journeys = _group_by_service(Journey.objects.filter(target__in=keys).values(*_OF_JOURNEYS))

    def _read_nodes(self, services: Iterable[int | None]) -> None:
        if unread := set(services) - self._nodes.keys():
            found = _group_by_service(Node._base_manager.filter(target__in=unread).values(*_OF_NODES))
            self._nodes |= {key: found[key] for key in unread}

    def objectives(self, entry: int) -> Objectives:
        return objectives.strictest(self._objectives, self.members[entry])

    def bases_of_tests(self, tests: Collection[ListedTest]) -> dict[ListedTest, Basis]:
        """Returns each test's basis: checksums of the experiment, objectives, journeys and nodes as they are now."""
        current = current_versions(tests)
        return {test: self.of_test(test, current.get(test.experiment_id)) for test in tests}

    def of_test(
        self, test: ListedTest, version: ExperimentVersion | None, since: datetime | None = None
    ) -> Basis:
        """Returns checksums of the experiment, objectives, journeys and nodes that the test rests on.

        `version` is that of the test's experiment. A part that has changed after `since` is left empty.
        """
        members = self.members[test.test_list.entry_id]
        services = _services_with_faults(version) if version else {test.service_id, test.dependency_id}
        listed = [key for key in services if key in self._services and not self._services[key]["selector"]]
        self._read_nodes(listed)  # an experiment may have faults outside its application
        nodes = [node for key in listed for node in self._nodes[key]]
        journeys = [journey for key in members for journey in self._journeys[key]]
        addresses = sorted((node["target"], node["address"]) for node in nodes)
        return {
            "experiment": checksum(version and _without_words(version.document_without_names)),
            "objectives": _checksum_of_objectives(self.objectives(test.test_list.entry_id)),
            "journeys": ""
            if _has_newer(journeys, "reset_at", since)
            else self._journey_checksums[test.test_list.entry_id],
            "nodes": "" if _has_newer(nodes, "addressed_at", since) else checksum(addresses),
            **self._placement_checksum(test, version, since),
        }

    def _placement_checksum(
        self, test: ListedTest, version: ExperimentVersion | None, since: datetime | None
    ) -> Basis:
        """Returns a checksum of the nodes' zones or hosts if the test loses one, or else nothing."""
        if not (kinds := _kinds_of_lost_places(test, version)):
            return {}
        nodes = [node for key in self.members[test.test_list.entry_id] for node in self._nodes[key]]
        if _has_newer(nodes, "placed_at", since):
            return {"placement": ""}
        placed = (
            (
                node["target"],
                "" if self._services[node["target"]]["selector"] else node["address"],
                place.word,
            )
            for node in nodes
            for place in _places_of(node)
            if place.kind in kinds
        )
        return {"placement": checksum(sorted(placed))}

    def map_checksum(self, entry: int) -> str:
        """Returns a checksum of all that decides which tests chaosboard can propose for the application."""
        services = [
            (
                self._services[key],
                sorted(self._arrows.get(key, ())),
                [(n["control"], _places_of(n)) for n in self._nodes[key]],
            )
            for key in sorted(self.members[entry])
        ]
        return checksum([services, self._journey_checksums[entry]])

    @cached_property
    def _journey_checksums(self) -> dict[int, str]:
        return {
            entry: checksum(
                sorted(_without_names(journey) for key in members for journey in self._journeys[key])
            )
            for entry, members in self.members.items()
        }


_OF_NODES = ("target", "address", "control", "control_params", "zone", "host", "addressed_at", "placed_at")
_OF_JOURNEYS = ("target", "document", "services", "reset_at")


def current_versions(tests: Iterable[ListedTest]) -> dict[int | None, ExperimentVersion]:
    own = ExperimentVersion._base_manager.filter(experiment=OuterRef("experiment")).order_by("-number")
    rows = ExperimentVersion._base_manager.filter(
        experiment__in=[test.experiment_id for test in tests if test.experiment_id],
        pk=Subquery(own.values("pk")[:1]),
    )
    return {version.experiment_id: version for version in rows.defer("text")}


def first_change(then: Basis, now: Basis) -> str:
    """Returns a phrase that names the first part in which two bases differ, or "" if none does."""
    return next((words for part, words in CHANGES.items() if then.get(part) != now.get(part)), "")


def _checksum_of_objectives(limits: Objectives) -> str:
    """Returns a checksum that includes the RPO only if it is set, so that older results stay valid."""
    return checksum([limits.rto, limits.max_lost_writes, *([] if limits.rpo is None else [limits.rpo])])


def _kinds_of_lost_places(test: ListedTest, version: ExperimentVersion | None) -> set[str]:
    if version is None:
        return {place.kind for place in filter(None, [place_lost_in(test.question)])}
    losses = [fault.get("lose") or {} for fault in version.document.get("faults", ())]
    return {kind for kind in places.KINDS if any(loss.get(kind) for loss in losses)}


def _places_of(node: Json) -> list[places.Place]:
    driver = {"control": node["control"], "control_params": node["control_params"]}
    return places.places_of(EngineNode("", "", zone=node["zone"], machine=node["host"], **driver))


def _group_by_service(rows: Iterable[Json]) -> dict[int | None, list[Json]]:
    found = defaultdict(list)
    for row in rows:
        found[row["target"]].append(row)
    return found


def _has_newer(rows: Iterable[Json], column: str, since: datetime | None) -> bool:
    return since is not None and any(row[column] and row[column] > since for row in rows)


@everything()  # type: ignore[untyped-decorator]  # its module is exempt from types
def _services_with_faults(version: ExperimentVersion) -> set[int | None]:
    keys = version.service_keys
    return {keys.get(name) for name in (version.document["target"], *version.fault_names)}


def _without_words(document: Json) -> Json:
    return {key: value for key, value in document.items() if key not in _ONLY_WORDS}


def _without_names(journey: Json) -> str:
    """Returns the journey as JSON, with the key of each service in place of its name."""
    text = json.dumps(_without_words(journey["document"]), sort_keys=True)
    for name, key in journey["services"].items():
        text = text.replace(json.dumps(name), str(key))
    return text
