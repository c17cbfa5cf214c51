"""Registering, changing, deleting and checking services."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace
from itertools import product
from typing import NamedTuple, cast

from django.db import IntegrityError, models, transaction
from django.utils import timezone

from apps import rights
from apps.audit import versions
from apps.rights import By
from apps.targets import backends, guard_rails, uses
from apps.targets.dependencies import all_named as all_named
from apps.targets.dependencies import cache_lookups as cache_lookups
from apps.targets.dependencies import complete as complete
from apps.targets.dependencies import dependent_keys as dependent_keys
from apps.targets.dependencies import dependents as dependents
from apps.targets.dependencies import needed_by as needed_by
from apps.targets.dependencies import needed_first
from apps.targets.dependencies import service_named as service_named
from apps.targets.dependencies import watched_by as watched_by
from apps.targets.documents import placement
from apps.targets.documents.reading import KEYS as KEYS
from apps.targets.documents.reading import MAX_THRESHOLD as MAX_THRESHOLD
from apps.targets.documents.reading import name_taken, node_count, read
from apps.targets.documents.storing import store, store_found
from apps.targets.models import Target
from apps.targets.node_checks import results
from apps.targets.node_checks.check import examine, examine_entry, release, start
from engine import drivers, inspection
from engine.drivers import privileges_of
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.inspection import Check
from engine.inspection.placement import add_reported_zones
from engine.parameters import Privilege, dump, privileges
from engine.runtime import extras
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget
from engine.target import host_logins, why_too_many_nodes
from engine.target.connection import Connection
from engine.target.entry import entry_connection


class Change(NamedTuple):
    """A service that was saved again or deleted."""

    key: int
    former_name: str
    name: str  # "" after a deletion
    by: str


class NodeChange(NamedTuple):
    """What saving or deleting a service does outside the database. `known` are its former nodes by their names."""

    described: EngineTarget = EngineTarget("", ())
    known: Mapping[str, EngineNode] = {}
    has_new_entry: bool = False

    @contextmanager
    def examined(self, *, force: bool) -> Iterator[None]:
        """Checks the new nodes before the body, and releases the former ones if it succeeds. Raises BadInput."""
        with examine(self.described, known=self.known, force=force):
            if self.has_new_entry and not force:
                examine_entry(self.described)
            yield
        release(self.known.values(), keeping=self.described.nodes)


ON_CHANGE: list[Callable[[Change], None]] = []  # other apps add what follows, in the same transaction
BEFORE_DELETION: list[Callable[[Target], None]] = []  # other apps add what must end with a service
# stores the `journeys` of a document; the last argument says whether the service keeps no others
WITH_JOURNEYS: list[Callable[[Target, Sequence[Json], By, bool], None]] = []


def save_target(
    data: object,
    *,
    instance: Target | None = None,
    force: bool = False,
    by: By = "",
    from_form: bool = False,
    former_names: Mapping[str, str] | None = None,
    may_break: bool = True,
    version: int | None = None,
    postponed: list[NodeChange] | None = None,
) -> Target:
    """Stores the service described by `data` in one transaction.

    `data`: the document of `engine.target.Target.from_dict`, with `description` and `look_every`.
    New and changed nodes are checked first; a command that chaosboard is to start is started when all else is
    accepted. Raises BadInput if `data` is invalid, a driver refuses a node or, without `force`, an address does not
    answer; raises Refused during a run, or if `version` is stale. Without `may_break`, it raises `uses.WouldBreak`
    if the change would break what depends on the service.
    `former_names` are those of renamed nodes, by their new names.
    With `postponed`, no node is checked, started or released. That work is added to the list.
    """
    if instance is not None:
        refuse_during_run(instance)
    versions.refuse_stale(instance, version)  # before the nodes are checked, and again when it is stored
    described, own = read(data, instance)
    described = backends.for_saving(described, instance, from_form=from_form)
    extras.install(described.plug_ins)
    described = _find(described, instance, by)
    if instance is None and rights.may_use_host(by):
        described = _turn_on_host_login(described)
    if described.selector and (why := why_too_many_nodes(described.nodes, node_count(instance))):
        raise BadInput([Problem("selector", why)])
    problems = rights.problems(_privileges(described, instance), by)
    # The guard rails ask the drivers of the nodes, which takes those privileges.
    if problems := problems or guard_rails.problems_of_service(described, instance, by):
        raise BadInput(problems)
    known = {node.name: node.to_engine() for node in instance.nodes.all()} if instance else {}
    if instance and dump(described.connection) != instance.connection:
        known = {}  # every node is reached in another way now
    nodes = NodeChange(described, known, instance is None or not known or described.entry != instance.entry)
    if postponed is not None:
        postponed.append(nodes)
        nodes = NodeChange()
    with nodes.examined(force=force):
        try:
            with versions.lock_unless_stale(instance, version):
                former_name = _stored_name(instance)
                with nullcontext() if may_break or not instance else uses.refusing_breaks(instance):
                    target = store(described, own, instance, str(by), former_names or {})
                    if instance:
                        _announce(Change(target.pk, former_name, target.name, str(by)))
                for save_journeys in WITH_JOURNEYS if data.get("journeys") is not None else ():
                    save_journeys(target, described.journeys, by, True)
                start(nodes.described, nodes.known)
        except IntegrityError:  # another request took the name in the meantime
            raise BadInput([Problem("name", name_taken(described.name))]) from None
    return target


def _stored_name(target: Target | None) -> str:
    return str(Target._base_manager.values_list("name", flat=True).get(pk=target.pk)) if target else ""


def _announce(change: Change) -> None:
    for follow in ON_CHANGE:
        follow(change)


def update_backend(target: Target, shown: str, by: By) -> None:
    """Moves the service to the Docker engine or cluster that its page has `shown`. Raises as `save_target`."""
    update = backends.offered_update(target)
    if update is None or not shown or update.destination != shown:
        raise Refused(
            "The Docker or Kubernetes context has changed since the page was loaded.",
            "Check it, and try again.",
        )
    change_target(target, update.service.to_dict(), by)


def change_target(target: Target, document: Mapping[str, object], by: By, *, force: bool = False) -> None:
    """Saves a changed document of the engine's service, and keeps what only the board knows. Raises as `save_target`."""
    unchanged = dict.fromkeys(("max_down", "depends_on", "optional"))
    save_target(
        {**document, **unchanged, "description": target.description}, instance=target, force=force, by=by
    )


def refuse_during_run(target: Target) -> None:
    own, others = (
        target.runs.filter(state="running"),
        target.faulted_by.filter(version__runs__state="running"),
    )
    if own.exists() or others.exists():
        raise Refused(
            f"{target.name} has an active run, so it can't be changed now.", "Wait until the run ends."
        )


def _find(described: EngineTarget, instance: Target | None, by: By) -> EngineTarget:
    """The service with the nodes that its selector finds now. Raises BadInput."""
    if (selector := drivers.selector_of(described)) is None:
        return described
    name = next(iter(described.selector))
    known: list[EngineNode] = []
    if instance and instance.selector == {name: dump(selector)}:
        known = [node for node in instance.to_engine().nodes if not node.absent]
    elif problems := rights.problems(privileges(selector, f"selector.{name}"), by):
        raise BadInput(problems)
    try:
        return drivers.find(replace(described, nodes=tuple(known)))
    except BadInput:
        raise
    except EngineError as error:
        raise BadInput([Problem("selector", str(error))]) from None


def _turn_on_host_login(described: EngineTarget) -> EngineTarget:
    """Lets a new service use a login of the host that it lacks itself, as in the terminal."""
    connection = described.connection
    if connection.host_login is None and host_logins.would_use(described.kind, connection):
        return replace(described, connection=replace(connection, host_login=True))
    return described


def _has_new_destination(described: EngineTarget, instance: Target) -> bool:
    """Returns whether the service's login would be sent to a server that did not get it before."""
    if described.selector != instance.selector or described.entry not in ("", instance.entry):
        return True
    known = {(node.address, node.upstream) for node in instance.nodes.all()}
    return not described.selector and any((n.address, n.upstream) not in known for n in described.nodes)


def _privileges(described: EngineTarget, instance: Target | None) -> list[Privilege]:
    """What the new and changed drivers, a new connection and new log files have chaosboard do with its own rights.

    `_find` has asked for those of a selector.
    """
    known = [(node.control, node.control_params) for node in instance.nodes.all()] if instance else []
    taken = []
    for i, node in enumerate(() if described.selector else described.nodes):
        if (node.control, node.control_params) not in known:
            with suppress(BadInput):  # `examine` says what is wrong with a driver
                taken += privileges_of(node, f"nodes.{i}.driver")
    if (
        instance is None
        or dump(described.connection) != instance.connection
        or _has_new_destination(described, instance)
    ):
        taken += privileges(described.connection, "connection")
    if described.entry and (instance is None or described.entry != instance.entry):
        own = privileges(entry_connection(described.entry, Connection()))
        taken += [replace(privilege, where="entry") for privilege in own]
    if instance:  # unlike a secret, the stored CA file is sent nowhere, so it may stay when the rest changes
        taken = [p for p in taken if (p.kind, p.name) != ("ca", instance.connection.get("ca"))]
    allowed = instance.log_files if instance else []
    return taken + [Privilege("logs", "secret", path) for path in described.log_files if path not in allowed]


def register(
    documents: Iterable[object], by: By = "", *, may_break: bool = True, environment: str = ""
) -> list[Target]:
    """Adds services, or changes those whose names exist in their environment; those that others depend on first.

    `environment` replaces that of each document. No service is ever moved.
    Their journeys are added or changed last, since they may name each other. Raises BadInput at the first invalid one.
    """
    saved, journeys = [], []
    for document in needed_first(list(documents)):
        known = listed = None
        if isinstance(document, Mapping):
            document = {**document, "environment": environment} if environment else document
            known, listed = _find_registered(document), document.get("journeys")
        if isinstance(listed, list) and all(isinstance(journey, Mapping) for journey in listed):
            saved.append(
                save_target({**document, "journeys": None}, instance=known, by=by, may_break=may_break)
            )
            journeys.append((saved[-1], listed))
        else:
            saved.append(save_target(document, instance=known, by=by, may_break=may_break))
    for (target, listed), save_journeys in product(journeys, WITH_JOURNEYS):
        save_journeys(target, listed, by, False)
    return saved


def _find_registered(document: Json) -> Target | None:
    """A document without an environment means the only service of its name."""
    name, environment = (
        str(document.get(key) or "").replace("\0", "").strip() for key in ("name", "environment")
    )
    same = Target.objects.filter(name=name)
    found: list[Target] = list(same.filter(environment__name=environment) if environment else same)
    if len(found) > 1:
        raise BadInput([Problem("environment", f"“{name}” exists in several environments. Say which one.")])
    return found[0] if found else None


def delete_target(target: Target, by: By = "", postponed: list[NodeChange] | None = None) -> None:
    """Deletes the service with its archived experiments. Raises Refused while it has other experiments, or runs."""
    refuse_deletion(target)
    remove_target(target, by, postponed)


def remove_target(target: Target, by: By = "", postponed: list[NodeChange] | None = None) -> None:
    """Deletes the service even if experiments on other services have faults on it. Those become invalid."""
    nodes = [node.to_engine() for node in target.nodes.all()]
    change = Change(target.pk, target.name, "", str(by))
    try:
        with transaction.atomic():
            for end in BEFORE_DELETION:
                end(target)
            target.delete()
            _announce(change)
    except models.ProtectedError:  # a run or an experiment was added in the meantime
        raise Refused(f"{target.name} is in use, so it can't be deleted.", "Try again.") from None
    if postponed is None:
        release(nodes)
    else:
        postponed.append(NodeChange(known={node.name: node for node in nodes}))


def refuse_deletion(target: Target) -> None:
    """Raises Refused with all that a user must do before the service can be deleted."""
    refuse_during_run(target)
    usage, runs = uses.uses_of(target), target.runs.listed().count()
    # An experiment that the user can't change does not keep the service. It becomes invalid instead.
    keeping = (use for use in usage.listed if use.keeps_service)
    needed = [use for use in keeping if type(use.row).objects.filter(pk=use.row.pk).exists()]
    if needed or runs:
        kinds = Counter(use.noun for use in needed) + Counter(run=runs)
        nouns = join([f"{noun}s" if number > 1 else noun for noun, number in kinds.items()])
        counts = join([count(number, noun) for noun, number in kinds.items()])
        raise uses.InUse(
            f"{target.name} is in use by {counts}, so it can't be deleted.",
            f"Delete the {nouns} first.",
            usage,
        )


def check_target(target: Target) -> Json:
    """Checks every node now, stores the results and returns them (`Inspection.to_dict()`), with what is `not_tested`."""
    extras.install((described := target.to_engine()).plug_ins)
    found = add_reported_zones(placement.find_nodes(described))
    store_found(target, found.nodes)
    seen = inspection.check(found).to_dict()
    results.store([(target.pk, timezone.now(), cast("Check", seen))])
    return {**seen, "not_tested": inspection.untested_settings(found)}


def why_incomplete(target: Target) -> str:
    """Which names in the selector of a service match none of its nodes; "" where all match."""
    described = target.to_engine()
    selector = drivers.selector_of(described)
    return selector.why_incomplete(described.nodes) if selector else ""


def follow_selectors() -> None:
    """Stores where the nodes of monitored services are now; those whose selector can't be asked stay as they are."""
    for target in complete().exclude(selector={}).exclude(paused=True):
        with suppress(EngineError):
            store_found(target, placement.find_nodes(target.to_engine()).nodes)
