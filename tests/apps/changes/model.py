"""What the users believe the dashboard holds. Its objects refer to each other directly, so a rename changes one name."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import ClassVar

ADMINISTRATOR, OWNERS = "ada", ("olga", "paul")
MAX_DOWN = {"staging": 1.0, "production": 0.75}
NEEDS_APPROVAL = "production"
COMMENT = "# why: OPS-42"
LIST = "list of tests"  # as the audit log calls it


@dataclass(eq=False, repr=False, kw_only=True)
class Thing:
    """Something with a form. `saved_by` has the user of each edit."""

    kind: ClassVar[str]  # as the audit log calls it
    page: ClassVar[str]
    path: ClassVar[str] = ""  # in the API

    name: str
    key: int = 0
    exists: bool = True
    saved_by: list[str] = field(default_factory=list)

    def __repr__(self) -> str:
        return f"<{self.kind} {self.name}>"

    @property
    def is_broken(self) -> bool:
        return False

    def uses(self, service: "Service") -> bool:
        return False


@dataclass(eq=False)
class Node:
    name: str
    address: str


@dataclass(eq=False, repr=False, kw_only=True)
class Service(Thing):
    kind, page, path = "service", "/services/{}/edit/", "services/{}"

    environment: str
    nodes: tuple[Node, ...]
    description: str = ""
    login: str = ""


@dataclass(frozen=True)
class Plan:
    """What an experiment does: it pauses `node`, and then a node of `second`."""

    target: Service
    node: Node
    watched: Service | None = None
    second: Service | None = None
    seconds: int = 2

    @property
    def faulted(self) -> list[Service]:
        return [self.target, *filter(None, [self.second])]

    @property
    def named(self) -> list[Service]:
        return [*self.faulted, *filter(None, [self.watched])]

    @property
    def is_broken(self) -> bool:
        is_apart = any(service.environment != self.target.environment for service in self.faulted)
        is_gone = any(not service.exists for service in self.named)
        return is_apart or is_gone or self.node not in self.target.nodes

    def to_yaml(self, name: str, target: str = "") -> str:
        """`target` is another spelling of its service's name."""
        second = (
            self.second and f"  - {{at: 9s, for: 1s, service: {self.second.name}, pause: {{nodes: one}}}}"
        )
        lines = [
            COMMENT,
            f"name: {name}",
            f"target: {target or self.target.name}",
            "steady_state:",
            "  - probe: {http: {path: /stock, contains: fine}}",
            f"watch: [{self.watched.name if self.watched else ''}]",
            "baseline: 3s",
            "faults:",
            f"  - {{for: {self.seconds}s, pause: {{nodes: {self.node.name}}}}}",
            second,
            "stored_journeys: no",
            "abort_when:",
            '  - {probe: http, tolerance: {availability: "< 20%"}, over: 6s}',
            "expect: {recover_within: 7s}",
        ]
        return "".join(f"{line}\n" for line in lines if line)


@dataclass(eq=False, repr=False, kw_only=True)
class Experiment(Thing):
    """`lists` says whether it is on the list of each service that it has had. `passed_as` is of `describe_test`."""

    kind, page, path = "experiment", "/experiments/{}/edit/", "experiments/{}"

    plan: Plan
    lists: dict[Service, bool] = field(default_factory=dict)
    passed_as: object = None

    @property
    def environment(self) -> str:
        return self.plan.target.environment

    @property
    def is_listed(self) -> bool:
        return self.lists.get(self.plan.target, False)

    @property
    def is_broken(self) -> bool:
        return self.plan.is_broken

    def uses(self, service: Service) -> bool:
        return service in self.plan.named


@dataclass(eq=False, repr=False, kw_only=True)
class Schedule(Thing):
    """It fires each hour, and catches up."""

    kind, page, path = "schedule", "/schedules/{}/edit/", "schedules/{}"

    experiment: Experiment
    minute: int
    responsible: str
    enabled: bool = True

    @property
    def is_broken(self) -> bool:
        return self.experiment.is_broken


@dataclass(eq=False, repr=False, kw_only=True)
class ListSchedule(Thing):
    """It runs the list of `service` at half past each hour, and catches up. Each service is its own application."""

    kind, page, path = Schedule.kind, Schedule.page, Schedule.path

    service: Service
    responsible: str
    enabled: bool = True


@dataclass(eq=False, repr=False, kw_only=True)
class Journey(Thing):
    kind, page = "journey", "/services/journeys/{}/edit/"

    target: Service
    called: Service

    @property
    def is_broken(self) -> bool:
        return not self.called.exists

    def uses(self, service: Service) -> bool:
        return service is self.called


@dataclass(eq=False, repr=False, kw_only=True)
class OfOneService(Thing):
    service: Service

    def uses(self, service: Service) -> bool:
        return service is self.service


class Destination(OfOneService):
    kind, page = "notification route", "/notifications/{}/edit/"


class StatusPage(OfOneService):
    kind, page = "status page", "/services/status-pages/{}/edit/"


class Team(Thing):
    kind, page = "team", "/people/teams/"


@dataclass(eq=False, repr=False)
class Request:
    """A run that was asked for. `surroundings` are those of `describe_surroundings` at that time."""

    experiment: Experiment
    plan: Plan
    user: str
    schedule: Schedule | ListSchedule | None
    surroundings: object
    at: datetime
    approval: int | None = None
    approver: str = ""
    run: int | None = None
    ran_as: str = ""  # the YAML of its run, once that has ended

    def __repr__(self) -> str:
        return f"<{self.user}'s request for {self.experiment.name}>"


def describe_surroundings(plan: Plan) -> object:
    """Returns what an approval covers beside the faults: the nodes themselves, whatever their names."""
    return [(service.environment, service.nodes, service.login) for service in plan.faulted]


@dataclass(frozen=True)
class Change:
    subject: object
    attribute: str
    value: object

    def apply(self) -> "Change":
        """Returns the change that takes it back."""
        before = getattr(self.subject, self.attribute)
        setattr(self.subject, self.attribute, self.value)
        return Change(self.subject, self.attribute, before)


@dataclass
class Model:
    addresses: list[str]  # that no node has yet
    users: list[str] = field(default_factory=lambda: [*OWNERS, ADMINISTRATOR])  # the active ones
    things: list[Thing] = field(default_factory=list)  # with the deleted ones
    requests: list[Request] = field(default_factory=list)
    freezes: list[tuple[str, datetime, datetime]] = field(default_factory=list)
    names_given: int = 0

    def all(self, kind: type | tuple[type, ...] = Thing) -> list:
        return [thing for thing in self.things if isinstance(thing, kind) and thing.exists]

    def sound(self, kind: type | tuple[type, ...]) -> list:
        return [thing for thing in self.all(kind) if not thing.is_broken]

    def broken(self) -> list[Thing]:
        return [thing for thing in self.all() if thing.is_broken]

    def broken_by(self, change: Change) -> list[Thing]:
        before, back = self.broken(), change.apply()
        after = self.broken()
        back.apply()
        return [thing for thing in after if thing not in before]

    def has_clash(self, *more: Thing) -> bool:
        """Returns whether an environment would use two services, or have two experiments, of one name."""
        things = [*self.all(), *more]
        experiments = [one for one in things if isinstance(one, Experiment)]
        for environment in MAX_DOWN:
            own = [one for one in experiments if one.environment == environment]
            used = {one for one in things if isinstance(one, Service) and one.environment == environment}
            used |= {service for one in own for service in one.plan.named}
            used |= {one.called for one in things if isinstance(one, Journey) and one.target in used}
            for names in ([one.name for one in own], [one.name for one in used if one.exists]):
                if len(set(names)) < len(names):
                    return True
        return False

    def clashes_by(self, change: Change) -> bool:
        back = change.apply()
        has_clash = self.has_clash()
        back.apply()
        return has_clash

    def spell(self, thing: Service | Experiment) -> str:
        """Returns its name, with its environment if it has a namesake."""
        has_namesake = any(one.name == thing.name for one in self.all(type(thing)) if one is not thing)
        return f"{thing.environment}/{thing.name}" if has_namesake else thing.name

    def list_of(self, service: Service) -> list[Experiment]:
        return [one for one in self.all(Experiment) if one.lists.get(service)]

    def schedule_of_list(self, service: Service) -> ListSchedule | None:
        return next((one for one in self.all(ListSchedule) if one.service is service), None)

    def describe_test(self, plan: Plan) -> object:
        """Returns what a pass rests on. No name is part of it."""
        journeys = [one for one in self.all(Journey) if one.target is plan.target]
        return plan, [service.nodes for service in plan.faulted], journeys

    def schedules_of(self, experiment: Experiment) -> list[Schedule]:
        return [schedule for schedule in self.all(Schedule) if schedule.experiment is experiment]

    def queued(self) -> list[Request]:
        return [request for request in self.requests if request.run and not request.ran_as]

    def waiting(self) -> list[Request]:
        return [one for one in self.requests if one.approval and not one.run and one.experiment.exists]

    def new_name(self, word: str) -> str:
        """Returns a name that is no part of any other."""
        self.names_given += 1
        return f"{word}-{self.names_given:02}"

    def is_frozen(self, plan: Plan, moment: datetime) -> bool:
        environments = ("", plan.target.environment)
        return any(where in environments and start <= moment < end for where, start, end in self.freezes)

    def reasons_against(self, request: Request, now: datetime) -> Iterator[str]:
        """Yields why the request must not inject a fault at this moment."""
        plan, schedule = request.plan, request.schedule
        if request.user not in self.users:
            yield "its user is deactivated"
        if plan.is_broken:
            yield "its experiment is invalid"
        if request.run and now - request.at > timedelta(hours=1):
            yield "it has waited for more than an hour"
        if schedule and not (schedule.exists and schedule.enabled):
            yield "its schedule is off"
        if schedule and self.is_frozen(plan, now):
            yield "it is a freeze period"
        if plan.target.environment == NEEDS_APPROVAL:
            if request.approver in ("", request.user):
                yield "no second person has approved it"
            if [nodes for _, nodes, _ in request.surroundings] != [one.nodes for one in plan.faulted]:
                yield "the approval was for other nodes"

    def is_as_requested(self, request: Request) -> bool:
        """Returns whether nothing that the request is about has changed, apart from names."""
        experiment, plan = request.experiment, request.plan
        is_same = experiment.exists and experiment.plan == plan
        return is_same and describe_surroundings(plan) == request.surroundings
