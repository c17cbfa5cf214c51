"""The calls that were seen behind a service, as its column `seen_calls` stores them and as a reader may know them.

Each end of a call is the `key` of a service, or the `document` of one that could be added.
"""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from django.db import transaction

from apps.accounts.visibility import all_that_is_seen, everything
from apps.targets import discovery
from apps.targets.models import Target
from apps.targets.names import distinct_names
from engine.drivers.shared import backends
from engine.formats.json_object import Json
from engine.inspection.dependencies import call_learning
from engine.inspection.discovery import free_name
from engine.target import Target as EngineTarget
from engine.target import normalize_address, split_address

KEPT = 30 * 86400  # seconds after a call was last seen
MAX_CALLS = 200
FOREIGN = "a service of another team"


@dataclass(frozen=True)
class End:
    """One end of a call: a visible service (`row`), one to add (`document`), or else another team's."""

    id: str
    name: str = FOREIGN
    row: Target | None = None
    document: Json | None = None
    about: str = ""

    @property
    def is_foreign(self) -> bool:
        return not (self.row or self.document)

    @property
    def is_found(self) -> bool:
        """Returns whether discovery has found this end's process or container."""
        return bool(self.about)


@dataclass(frozen=True)
class Call:
    caller: End
    called: End
    address: str
    over_socket: bool
    is_worker: bool

    @property
    def id(self) -> str:
        return f"{self.caller.id} > {self.called.id}"

    @property
    def is_listed(self) -> bool:
        return bool(self.caller.row and self.called.row in self.caller.row.depends_on.all())

    @property
    def is_on_this_host(self) -> bool:
        """Returns whether both ends are known to run here. A plain address never is: it may be a tunnel."""
        return all(end.is_found or (end.row and end.row.local) for end in (self.caller, self.called))

    @property
    def added_as(self) -> str:
        if not (document := self.called.document or self.caller.document):
            return "Link to a known service"
        driver = next(iter(document["nodes"][0].get("driver", ())), "")
        return f"New service, {driver} driver" if driver else "Host and port"

    def to_engine(self) -> call_learning.Dependency:
        names = self.caller.name, self.called.name
        return call_learning.Dependency(
            *names, self.address, self.over_socket, self.is_listed, is_worker=self.is_worker
        )


@transaction.atomic
@everything()  # type: ignore[untyped-decorator]  # it returns Any
def store(target: Target, learnt: call_learning.Learnt) -> None:
    """Adds the calls that were just seen to the service's earlier ones, since other traffic shows other calls."""
    keys = {name: key for key, name in distinct_names(target.environment.name).items()}
    found = {one.service.name: one for one in learnt.found}

    def describe_end(name: str) -> Json:
        if one := found.get(name):
            return {"document": {**one.document(), "depends_on": []}, "about": one.about}
        return {"key": keys[name]} if name in keys else {"document": _document_for_address(name)}

    def exists(name: str) -> bool:
        """Returns whether the name still means a service or an address, after any deletion or rename."""
        try:
            return name in found or name in keys or bool(split_address(name))
        except ValueError:
            return False

    now = time.time()
    new = [
        {
            "caller": describe_end(d.caller),
            "called": describe_end(d.name),
            "address": d.address,
            "over_socket": d.over_socket,
            "is_worker": d.is_worker,
            "at": now,
        }
        for d in learnt.dependencies
        if exists(d.caller) and exists(d.name)
    ]
    rows = Target.objects.filter(pk=target.pk)
    stored = rows.select_for_update().values_list("seen_calls", flat=True).first() or {}
    owners = discovery.service_ids_by_identity()
    calls = {_end_ids(call, owners): call for call in (*_recent_calls(stored), *new)}
    target.seen_calls = {"calls": list(calls.values())[-MAX_CALLS:], "notes": list(learnt.notes), "at": now}
    rows.update(seen_calls=target.seen_calls)


def forget_unlisted(target: Target) -> None:
    """Forgets the seen calls that are not on the map. Those on it stay, as they tell which use a Unix socket."""
    listed = {(call.caller.id, call.called.id) for call in calls(target) if call.is_listed}
    owners = discovery.service_ids_by_identity()
    kept = [call for call in _recent_calls(target.seen_calls) if _end_ids(call, owners) in listed]
    target.seen_calls |= {"calls": kept}
    Target.objects.filter(pk=target.pk).update(seen_calls=target.seen_calls)


def _document_for_address(address: str) -> Json:
    """Returns a service for a plain address. It may be a third party's, so monitoring seldom connects."""
    host, port = split_address(address)
    is_named = host[-1].isalpha() and ":" not in host
    return {
        "name": (host if is_named else f"{host.replace(':', '-')}-{port}")[:90],
        "kind": "http" if port == 80 else "tcp",
        "nodes": [{"name": "node", "address": address}],
        "connection": {"tls": True} if port == 443 else {},
        "look_every": "1m",
    }


def _recent_calls(stored: Json) -> list[Json]:
    return [call for call in stored.get("calls", ()) if call["at"] > time.time() - KEPT]


def _end_ids(call: Json, owners: dict[str, int]) -> tuple[str, str]:
    return _end_id(call["caller"], owners), _end_id(call["called"], owners)


def _end_id(end: Json, owners: dict[str, int]) -> str:
    """Returns the key of the end's service, even if that was added meanwhile, or else its first node's identity."""
    if "key" in end:
        return str(end["key"])
    service = EngineTarget.from_dict({name: end["document"][name] for name in ("name", "kind", "nodes")})
    keys = [normalize_address(backends.node_key(node)) for node in service.nodes]
    return next((str(owners[key]) for key in keys if key in owners), keys[0])


def calls(target: Target) -> list[Call]:
    """Returns the calls seen behind the service, the nearest first. They stop at other teams' services."""
    if not (stored := _recent_calls(target.seen_calls)):
        return []
    owners = discovery.service_ids_by_identity()
    named = [(*_end_ids(call, owners), call) for call in stored]
    stored_ends = {a: call["caller"] for a, _, call in named} | {b: call["called"] for _, b, call in named}
    ends = dict(_resolve_ends(stored_ends))
    found: dict[str, Call] = {}
    reached = [str(target.pk)]
    for id in reached:
        for caller, called, call in named:
            is_next = caller == id or (call["is_worker"] and called == id)
            if (
                is_next
                and caller != called
                and {caller, called} <= ends.keys()
                and not ends[caller].is_foreign
            ):
                address = "" if ends[called].is_foreign else call["address"]
                one = Call(ends[caller], ends[called], address, call["over_socket"], call["is_worker"])
                found[one.id] = one
                reached += [
                    each for each in (caller, called) if each not in reached and not ends[each].is_foreign
                ]
    return list(found.values())


def _resolve_ends(stored: dict[str, Json]) -> Iterator[tuple[str, End]]:
    existing = dict(Target._base_manager.values_list("pk", "name"))
    with all_that_is_seen():
        rows = Target.objects.prefetch_related("depends_on").in_bulk(
            [int(id) for id in stored if id.isdecimal()]
        )
    taken = set(existing.values())
    for id, end in stored.items():
        if not id.isdecimal():
            taken.add(name := free_name(end["document"]["name"], taken))
            shown = name if "about" in end else end["document"]["nodes"][0]["address"]
            yield id, End(id, shown, document=end["document"] | {"name": name}, about=end.get("about", ""))
        elif row := rows.get(int(id)):
            yield id, End(id, row.name, row)
        elif int(id) in existing:
            yield id, End(id)


def calls_of_services(targets: Sequence[Target]) -> list[Call]:
    return list({call.id: call for target in targets for call in calls(target)}.values())
