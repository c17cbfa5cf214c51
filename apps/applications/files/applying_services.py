"""Saves the services and journeys of a file."""

from dataclasses import replace
from functools import partial

from apps.accounts.visibility import all_that_is_seen, everything
from apps.applications.files import stored
from apps.applications.files.changes import Changes
from apps.applications.files.secrets import Secrets
from apps.journeys import services as journeys
from apps.journeys.models import Journey
from apps.targets import backends, ownership
from apps.targets.applications import entries_by_service
from apps.targets.dependencies import complete, needed_by, needed_first
from apps.targets.documents.reading import read
from apps.targets.models import Environment, Target
from apps.targets.services import NodeChange, delete_target, save_target
from engine.assessment.lists import file
from engine.errors import BadInput, Problem, Refused, suggest
from engine.experiment import objectives
from engine.experiment.reader import Reader
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.target import Target as EngineTarget
from engine.target.local_paths import make_paths_absolute

ARROWS = ("depends_on", "optional")
_ALWAYS_OF_FILE = ("name", "kind", "nodes", "selector", "team", *ARROWS)  # keys that `prune` does not reset


def refuse_unless_editable(service: Target) -> None:
    if not Target.objects.filter(pk=service.pk).exists():
        why = f"You don't have permission to change {service.name} in {service.environment}."
        raise Refused(why, "Ask an administrator.")


class Services:
    """Saves a file's services. `rows` has the stored ones by name, and `lacking` those not in the file."""

    def __init__(self, changes: Changes) -> None:
        self._changes, self._file = changes, changes.file
        given = {str(each["name"]).strip(): each for each in self._file.data["targets"]}
        self._given = {name: each | {"name": name} for name, each in given.items()}
        self._places = {name: f"targets.{i}" for i, name in enumerate(given)}
        with all_that_is_seen():
            rows = complete().filter(environment__name=self._file.environment, name__in=given)
            self.rows: dict[str, Target] = {row.name: row for row in rows}
        members = stored.services_of(self.entry) if self._file.entry in self.rows else []
        self.lacking = [row for row in members if row.name not in given]
        with everything():
            self._entries = entries_by_service(needed_by()) if self.lacking else {}
        self.node_changes: list[tuple[str, NodeChange]] = []  # each with its place in the file
        self._new_nodes: list[EngineTarget] = []  # the saved services, with only their new nodes and entry

    @property
    def entry(self) -> Target:
        return self.rows[self._file.entry]

    def save(self) -> None:
        """Saves all services. Those in a cycle are saved twice, first without the missing dependencies."""
        ordered = needed_first(list(self._given.values()))
        unfinished = [given for given in ordered if not self._save(given)]
        for given in unfinished:
            self._save(given)

    def _save(self, given: Json) -> bool:
        """Saves one service, and returns whether all of its dependencies exist yet."""
        with self._changes.locate_errors(self._places[given["name"]]):
            row = self.rows.get(given["name"])
            data = self._document_to_save(given, stored.service_document(row) if row else {})
            missing = set(data["depends_on"]) & (self._given.keys() - self.rows.keys())
            self._save_service(data | {key: sorted(set(data[key]) - missing) for key in ARROWS}, row)
        return not missing

    def _save_service(self, data: Json, row: Target | None) -> None:
        name, before = data["name"], stored.service_document(row) if row else None
        if row and not _would_change(data, row):
            return
        if row:
            refuse_unless_editable(row)
        former, postponed = row.to_engine() if row else EngineTarget("", ()), list[NodeChange]()

        def save() -> Json:
            own = _with_dependencies_to_keep(data, row) if row else data
            self.rows[name] = save_target(own, instance=row, by=self._changes.by, postponed=postponed)
            return stored.service_document(self.rows[name])

        if self._changes.save("service", name, before, save):
            self.node_changes.append((self._places[name], postponed[0]))
            now = postponed[0].described
            nodes = tuple(node for node in now.nodes if node not in former.nodes)
            self._new_nodes.append(
                replace(now, nodes=nodes, entry="" if now.entry == former.entry else now.entry)
            )

    def _document_to_save(self, given: Json, before: Json) -> Json:
        """Returns the document to save: the `given` service, completed from its stored document `before`."""
        if given.get("environment") not in (None, own := file.own_environment(self._file.data)):
            why = (
                f"The file describes {own}, and a service can't be in another environment. Remove this line."
            )
            raise BadInput([Problem("environment", why)])
        data = {key: value for key, value in given.items() if key not in ("journeys", *objectives.KEYS)}
        data |= objectives.read(given)
        if given["name"] == self._file.entry:
            data |= objectives.read(self._file.data.get("objectives") or {})
            if shared := self._file.data.get("connection"):
                data["connection"] = _merge_mappings(data.get("connection"), shared)
        data = make_paths_absolute(Secrets(before, given["name"]).restore(data))
        has_urls = "://" in str(data.get("nodes"))
        named = {*data, *_ALWAYS_OF_FILE, *(["connection"] if has_urls else [])}
        kept = {key: value for key, value in before.items() if key not in named}
        data = (stored.service_defaults() if self._changes.prune else kept) | data
        self._keep_stored_dependencies(data, before)
        if "host_login" in before.get("connection", ()):  # chaosboard turns it on for a new service
            data["connection"] = _merge_mappings(
                {"host_login": before["connection"]["host_login"]}, data.get("connection")
            )
        unnamed = [key for key, value in kept.items() if key != "connection" or set(value) != {"host_login"}]
        if unnamed and not self._changes.prune:
            self._changes.note_kept(f"{join([f'`{key}`' for key in unnamed])} of {given['name']}")
        if "team" in before and data.get("team") == before["team"]:
            del data["team"]  # naming a team needs a role in it
        return {**data, "environment": self._file.environment}

    def _keep_stored_dependencies(self, data: Json, before: Json) -> None:
        """Adds the stored dependencies that the file lacks, unless they are pruned. Raises BadInput."""
        reader = Reader({})
        needed, optional = ([str(name) for _, name in reader.items(data.get(key), key)] for key in ARROWS)
        known = [*self._given, *(row.name for row in self.lacking), *before.get("depends_on", ())]
        for key, names in zip(ARROWS, (needed, optional), strict=True):
            for name in (name for name in names if name not in known):
                reader.bad(key, f"{name!r} is not described under `targets`; {suggest(name, self._given)}")
        if reader.problems:
            raise BadInput(reader.problems)
        lacking = [name for name in before.get("depends_on", ()) if name not in (*needed, *optional)]
        if lacking and not self._changes.prune:
            self._changes.note_kept(f"the dependency of {data['name']} on {join(lacking)}")
            needed += lacking
            optional += [name for name in lacking if name in before.get("optional", ())]
        data["depends_on"], data["optional"] = sorted({*needed, *optional}), sorted(set(optional))

    def save_journeys(self) -> None:
        """Saves the file's journeys. Call it after `save`, since they may name any service."""
        reader, own = Reader(self._file.lines), {name: dict[str, tuple[str, Json]]() for name in self._given}
        holders = [(f"{self._places[name]}.journeys", given, name) for name, given in self._given.items()]
        for place, holder, usual in [*holders, ("journeys", self._file.data, "")]:
            for where, raw in reader.items(holder.get("journeys"), place):
                data = reader.mapping(raw, where, ())
                name = " ".join(str(data.get("name") or "").split())
                service = usual or str(data.get("service") or self._file.entry)
                if service not in own:
                    reader.bad(f"{where}.service", f"{service!r} is not described under `targets`")
                elif own[service].setdefault(name, (where, data))[0] != where:
                    reader.bad(f"{where}.name", "Two journeys have this name. Choose another one.")
        if reader.problems:
            raise BadInput(reader.problems)
        for service, listed in own.items():
            self._save_journeys_of(self.rows[service], listed)

    def _save_journeys_of(self, service: Target, listed: dict[str, tuple[str, Json]]) -> None:
        known = stored.journeys_of(service)
        for name, (where, data) in listed.items():
            row = next((row for row in known if row.name == name), None)
            with self._changes.locate_errors(where):
                self._save_journey(data, service, row, known.pop(row) if row else None)
        names = [*self.rows, *(row.name for row in self.lacking)]
        for row, document in known.items():
            if stored.is_journey_within(document, names) or row.problem:
                self._changes.remove("journey", str(row), partial(_delete_journey, row))

    def _save_journey(self, data: Json, service: Target, row: Journey | None, before: Json | None) -> None:
        name = f"{service.name} {row.name if row else ''}"
        data = Secrets(before or {}, name, is_journey=True).restore(data)
        if before and file.MONITOR in before.keys() - data.keys() and not self._changes.prune:
            self._changes.note_kept(f"`{file.MONITOR}` of the journey {row}")
            data[file.MONITOR] = before[file.MONITOR]
        with all_that_is_seen():
            if data == before or (checked := journeys.check(data, service, "")).document() == before:
                return
        if foreign := [other for other in checked.others if other.environment_id != service.environment_id]:
            raise Refused(f"{foreign[0].name} is in another environment.", "Describe it under `targets`.")
        refuse_unless_editable(service)

        def save() -> Json:
            return journeys.documents([journeys.save(data, service, self._changes.by, row)])[0]

        self._changes.save("journey", f"{service.name}/{data['name']}", before, save)

    def remove_lacking(self) -> None:
        """Deletes the services that the file lacks, unless another application has them."""
        own = {self.entry.pk}
        for row in self.lacking:
            if self._entries.get(row.pk, own) == own and Target.objects.filter(pk=row.pk).exists():
                postponed = list[NodeChange]()
                self._changes.remove(
                    "service", row.name, partial(delete_target, row, self._changes.by, postponed)
                )
                self.node_changes += [("targets", nodes) for nodes in postponed]

    def refuse_nodes_of_other_environments(self) -> None:
        """Raises BadInput if a new node leads to a server or process that a service of another environment has."""
        others = set(Environment.objects.exclude(name=self._file.environment).values_list("pk", flat=True))
        for service, node, other, _ in ownership.overlaps(self._new_nodes if others else [], guarded=others):
            if other.environment_id in others:
                with all_that_is_seen():
                    name = other.name if Target.objects.filter(pk=other.pk).exists() else "a service"
                what = f"Node {node.name}" if node else "The entry address"
                with self._changes.locate_errors(self._places[service.name]):
                    raise Refused(
                        f"{what} belongs to {name} in {other.environment}.",
                        f"Enter the addresses and drivers of {self._file.environment}.",
                    )


def _would_change(data: Json, row: Target) -> bool:
    """Returns whether saving `data` would change the service. Raises BadInput.

    This needs no right to change the service, and works during its run.
    """
    before = stored.service_document(row)
    if any(data[key] != sorted(before.get(key, ())) for key in ARROWS):
        return True
    described, own = read(data | dict.fromkeys(ARROWS), row)
    described = backends.for_saving(described, row, from_form=False)
    fields = {key: value for key, value in own.items() if key in file.BOARD_KEYS and value is not None}
    if any(getattr(row, key) != value for key, value in (fields | own["objectives"]).items()):
        return True
    read_zones = {node.name: node.read_zone for node in row.nodes.all()}
    nodes = tuple(replace(node, zone=node.zone or read_zones.get(node.name, "")) for node in described.nodes)
    return stored.engine_part(replace(described, nodes=nodes)) != stored.engine_part(row.to_engine())


def _with_dependencies_to_keep(data: Json, row: Target) -> Json:
    """Returns the document with the dependencies in other environments, and without those that the user can't change."""
    with all_that_is_seen():
        seen = list(Target.objects.filter(needed_by=row))
    editable = set(Target.objects.filter(needed_by=row))
    elsewhere = [other for other in editable if other.environment_id != row.environment_id]
    fixed = {other.name for other in seen if other not in editable}
    kept = {"depends_on": elsewhere, "optional": [other for other in elsewhere if other.pk in row.optional]}
    return data | {key: sorted({*data[key], *(other.name for other in kept[key])} - fixed) for key in ARROWS}


def _merge_mappings(first: object, second: object) -> object:
    """Merges two mappings. If either is not a mapping, returns that value, so that saving refuses it."""
    first, second = first or {}, second or {}
    if isinstance(first, dict) and isinstance(second, dict):
        return first | second
    return second if isinstance(first, dict) else first


def _delete_journey(row: Journey) -> None:
    refuse_unless_editable(row.target)
    journeys.delete(row)
