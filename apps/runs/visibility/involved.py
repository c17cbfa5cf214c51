"""Finds the services that a run names, and the words that name them. `veil` hides those of other teams."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NotRequired, TypedDict

from apps.accounts.models import Team
from apps.accounts.visibility import everything
from apps.journeys.services import definition_of
from apps.targets.models import Target
from apps.targets.names import services_in
from engine.errors import BadInput
from engine.formats.json_object import Json
from engine.journeys import Journey
from engine.state import read
from engine.target import TargetDocument
from engine.target.entry import split_entry

UNKNOWN_TEAM = 0  # of a service that is no longer registered under its name: no team has this key


class Involved(TypedDict):
    """The target, a watched service, or one that these depend on. `key` is None where it is not registered."""

    name: str
    key: int | None
    team: int | None
    probes: list[str]
    nodes: list[str]
    addresses: list[str]
    requests: list[str]
    journeys: NotRequired[list[str]]  # the names of those that are stored with it
    effects: NotRequired[list[str]]
    experiments: NotRequired[list[str]]  # in the run of a list: the names of its saved ones
    former_names: NotRequired[list[str]]  # in a finding, whose sentences keep them


@everything()  # type: ignore[untyped-decorator]  # its module is exempt from types
def involved_in_run(
    target: TargetDocument, summary: Json, directory: Path, watched: Iterable[str] = ()
) -> list[Involved]:
    """Returns the services that a run names, the target first, or none if it names only the target.

    `summary` is the event with which the run began. `watched` are the names of all services that the run was given.
    """
    documents = [target, *summary.get("watched", ()), *({"name": name} for name in watched)]
    needed = [name for document in documents for name in document.get("depends_on", ())]
    names = list(dict.fromkeys([*(document.get("name", "") for document in documents), *needed]))
    if len(names) == 1:
        return []
    recorded = [target, *(read(directory / "watched.json") or ())]
    by_name = {document["name"]: document for document in recorded}
    involved: list[Involved] = of_services(
        names, by_name, summary.get("probes", ()), environment=target.get("environment", "")
    )
    return involved


@everything()  # type: ignore[untyped-decorator]  # its module is exempt from types
def of_services(
    names: Sequence[str],
    recorded: Mapping[str, Json] | None = None,
    all_probes: Sequence[Json] = (),
    *,
    environment: str = "",
) -> list[Involved]:
    """Returns each service's key and team, with all words that could reveal it. The first is the target.

    `recorded` has the documents of those that may have changed since. Without `environment`, a name that several services
    have means none of them.
    """
    rows = services_in(environment, names, Target.objects.prefetch_related("nodes", "journeys"))
    unknown_team = UNKNOWN_TEAM if len(rows) < len(names) and Team.objects.exists() else None
    involved: list[Involved] = []
    for name in names:
        row, own = rows.get(name), "" if name == names[0] else name
        nodes = (recorded or {}).get(name, {}).get("nodes") or [
            n.to_engine().to_dict() for n in (row.nodes.all() if row else ())
        ]
        addresses = [
            address for node in nodes for address in (node["address"], node.get("upstream")) if address
        ]
        probes = [probe for probe in all_probes if probe.get("service", "") == own]
        entries = (recorded or {}).get(name, {}).get("entry"), row and row.entry
        addresses += [split_entry(entry)[0] for entry in entries if entry]
        journeys = list(_valid_journeys(row)) if row else []
        effects = [effect for journey in journeys for effect in journey.effects]
        lines = [request.line for journey in journeys for request in journey.requests]
        lines += [effect.line for effect in effects]
        involved.append(
            {
                "name": name,
                "key": row.pk if row else None,
                "team": row.team_id if row else unknown_team,
                "probes": [probe["name"] for probe in probes],
                "nodes": [node["name"] for node in nodes],
                "addresses": [*addresses, *(address.rpartition(":")[0] for address in addresses)],
                "requests": [*(probe["request"] for probe in probes if probe.get("request")), *lines],
                "journeys": [journey.name for journey in journeys],
                "effects": [effect.name for effect in effects],
            }
        )
    return involved


def _valid_journeys(service: Target) -> Iterator[Journey]:
    for row in service.journeys.all():
        with suppress(BadInput):  # the run says what is wrong with it
            yield definition_of(row.document)
