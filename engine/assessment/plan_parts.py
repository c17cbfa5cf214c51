"""The plan of an assessment, and the runs that were made for it. Times are in seconds."""

from collections.abc import Collection
from dataclasses import dataclass, field, replace
from typing import Annotated, NamedTuple

from engine import faults
from engine.experiment import losses
from engine.experiment.objectives import Objectives
from engine.experiment.until import Until
from engine.faults import DataWarning, FaultTrait
from engine.formats import units
from engine.formats.json_object import Json, JsonObject
from engine.formats.text import capitalize, join
from engine.judge.result import Result
from engine.target import places
from engine.target.capabilities import Evict, Kill, Restart, Wrap, ways_of

DOWN, HANGING, SLOW, ERRORS, LOST_RESPONSE = "down", "hanging", "slow", "errors", "lost-response"
RESTART, NODE_KILLED, LEADER_KILLED = "restart", "node-killed", "leader-killed"
TIPPING_POINT = "tipping-point"
FINDINGS, DEFECTS = "findings", "defects"
FAIL_ON = (FINDINGS, DEFECTS)
PART = "#"  # in the key of a part of a step, before its questions
ALL_CALLS = "all -> "  # begins the key of a step that asks about calls at the dependency's own nodes
CHECK = "(check)"  # the key of the step that tells whether the application works
CALLS, EACH_CALL = "calls", "(calls)"  # the question that fails each call, and the key of its step
HELD_CALLS = "(timeouts)"  # the key of the step that holds one call of each arrow
OF_ALL_ARROWS = (EACH_CALL, HELD_CALLS)
EXPERIMENT = "experiment"  # stands in for the question of a step that runs a saved experiment
# What a page can offer for a fault that was not tested
CONTINUE, JOURNEY, DRIVER, DEPENDENCY, SETTINGS = "continue", "journey", "driver", "dependency", "settings"
SAFER_CLIENT = " with a safer client"  # ends the key of a step that repeats a loss with other client options
TEST_DATA = "The test data has its own prefix, and is removed afterwards."
DATA_LOSS = "Data that was there before can be lost for good."
MEMORY_LOST = "Data that is only in their memory is lost."


def ending_verb_of(kind: str) -> str:
    """Returns a verb such as `kills` for a kind of fault that may end a node, or else ""."""
    if kind not in faults.REGISTRY:
        return ""
    fault = faults.REGISTRY.get(kind)
    if fault.ending_verb:
        return fault.ending_verb
    needs = {need for way in ways_of(fault.needs) for need in way}
    if needs & {Kill, Evict}:
        return "kills"
    return "restarts" if needs & {Restart, Wrap} else ""


def store_key(service: str, question: str) -> str:
    """Returns the key of the step that asks one question of a store."""
    return f"{service} ({question})"


def question_about(place: places.Place) -> str:
    """Returns the question about the loss of this zone or host, such as `zone-lost:a`."""
    return f"{place.kind}-lost:{place.name}"


def place_lost_in(question: str) -> places.Place | None:
    """Returns the zone or host whose loss the question is about, or None for any other question."""
    kind, _, name = question.partition("-lost:")
    return places.read_place(f"{kind}:{name}") if name else None


def registered_name(question: str) -> str:
    """Returns the name under which a question is registered, such as `zone-lost` for `zone-lost:a`."""
    return question.partition(":")[0] if place_lost_in(question) else question


def active_limit(fault: Json) -> float:
    """Returns the seconds for which a planned fault can be active, without its wait for the first call."""
    until = Until.read(fault["until"]) if "until" in fault else Until()
    return (not until.healthy and until.at_most) or units.parse(fault["for"], "duration")


class Place(NamedTuple):
    """Identifies the test that asks a question. `service` is the caller, or else the same as `dependency`."""

    service: str
    dependency: str
    question: str


@dataclass(frozen=True)
class Known(JsonObject):
    """What a baseline has tested. An arrow is written as `web -> db`."""

    arrows: tuple[str, ...] = ()
    calls: Annotated[dict[str, list[str]], "by arrow, the tested faults of calls without an open defect"] = (
        field(default_factory=dict)
    )
    open_steps: Annotated[tuple[str, ...], "the keys that repeat its defects, each with its question"] = ()
    answered: Annotated[
        tuple[str, ...] | None, "the questions with a result, as `web -> db#down`; null for all"
    ] = None
    try_duration: Annotated[float, "that one fault on a single call took on average"] = 0.0


@dataclass(frozen=True)
class Case(JsonObject):
    """One fault that showed a finding. The fields are those of a finding that only this fault showed."""

    step: str
    question: str = ""
    dependency: str = ""
    journey: str = ""
    effect: str = ""
    fault_duration: float = 0.0
    role: str = ""
    text: str = ""
    run: str = ""


@dataclass(frozen=True)
class Trial(JsonObject):
    """One run after the one that first showed a finding."""

    run: str
    is_shown: Annotated[bool, "whether it showed the finding again"] = False
    met: Annotated[int, "faults that met the finding's situation"] = 0
    has_burst: Annotated[bool, "whether extra requests were to bring that situation about"] = False


@dataclass(frozen=True)
class Verified(JsonObject):
    """The finding whose fix an assessment verifies. The fields are those of the finding."""

    kind: str
    journey: str
    effect: str
    situation: str
    cases: Annotated[tuple[Case, ...], "all faults that showed it, first the one that it quotes"] = ()
    trials: tuple[Trial, ...] = ()


@dataclass(frozen=True)
class Options(JsonObject):
    """What a person has chosen, and what guard rails allow."""

    only: Annotated[tuple[str, ...], "keys of steps, services or questions; all steps if empty"] = ()
    tipping_point: Annotated[bool, "also raise the load until the application no longer recovers"] = False
    restart: Annotated[bool, "restart a service that stays broken, instead of waiting for a person"] = False
    max_durations: Annotated[dict[str, float], "the longest fault that each service allows"] = field(
        default_factory=dict
    )
    fail_on: Annotated[str, "findings, or defects to let risks pass"] = FINDINGS
    quick: Annotated[bool, "ask only about the likeliest failures, for at most 3 minutes"] = False
    calls: Annotated[
        tuple[str, ...],
        "try only these entries of a finding's `shown_by`, on the calls of the services in `only`",
    ] = ()
    known: Annotated[Known | None, "test only what has changed since; null to test all"] = None
    budget: Annotated[float, "with `known`: seconds for faults on the calls that have not changed"] = 0.0
    has_baseline: Annotated[bool, "whether a baseline may accept the defects that are found"] = False
    verifies: Annotated[Verified | None, "the finding whose faults it repeats"] = None
    allow_data_loss: Annotated[bool, "also ask the questions that can destroy existing data"] = False
    like: Annotated[str, "an existing topic, stream, queue or index whose settings the test data gets"] = ""
    test_data: Annotated[bool, "false to write nothing to a store, which leaves only its health checks"] = (
        True
    )
    objectives: Annotated[Objectives, "of the application"] = field(default_factory=Objectives)
    locks: Annotated[bool, "also test whether a lock in a store can have two holders"] = False
    failover_command: Annotated[str, "fails a managed store over, and is then the only fault"] = ""
    also: Annotated[tuple[str, ...], "questions that run only if they are selected, beside the others"] = ()
    max_wait: Annotated[float | None, "for a person to restart a service; null for the default"] = None
    stateless: Annotated[tuple[str, ...], "services that count as stateless for one command"] = ()


@dataclass(frozen=True)
class Step(JsonObject):
    """One experiment. Each of its faults asks one question, and begins when the one before it has left no trace."""

    key: Annotated[str, "the same in each plan"]
    service: Annotated[str, "the target of the experiment"]
    dependency: Annotated[str, "what fails: the far side of the calls, or `service` itself"]
    questions: Annotated[dict[str, str], "by the id of each fault, such as f0"]
    document: Annotated[Json, "the experiment, without `targets`"]
    duration: Annotated[float, "that it usually takes"]
    title: str = ""
    callers: Annotated[tuple[str, ...], "the services whose calls to `dependency` it tests"] = ()
    warning: Annotated[str, "what it kills, stops, restarts or changes; empty if it only disturbs calls"] = ""
    journeys: Annotated[dict[str, str], "the plan's names by those in its runs, where these differ"] = field(
        default_factory=dict
    )
    longest: Annotated[float, "that it takes if each fault reaches its limit"] = 0.0
    max_duration: Annotated[
        float | None, "to which a lower load may lengthen a fault; null without a limit"
    ] = 0.0
    only_after: Annotated[tuple[str, ...], "for a repair, the steps that it may follow; empty for all"] = ()
    deletes_pods_of: Annotated[tuple[str, ...], "services whose pods a kill can only delete gracefully"] = ()
    writes_data: Annotated[bool, "whether a workload writes test data to its service"] = False
    may_lose_data: Annotated[bool, "whether it can destroy data that was there before"] = False
    risks_data_of: Annotated[tuple[str, ...], "the services whose data that is"] = ()
    notes: Annotated[
        tuple[str, ...], "what its faults take, such as the data directories of a power failure"
    ] = ()
    version: Annotated[int, "of a saved experiment in the dashboard: the id of the version that runs"] = 0

    @property
    def is_experiment(self) -> bool:
        """Returns whether the step runs a saved experiment. Its `document` then only names the faults."""
        return self.asked == (EXPERIMENT,)

    @property
    def lost_place(self) -> places.Place | None:
        """Returns the zone or host whose loss the step tests, or None."""
        return place_lost_in(next(iter(self.questions.values()), ""))

    @property
    def faults(self) -> list[Json]:
        """Returns the document's faults, with a lost zone or host split into one fault for each service."""
        entries: list[Json] = self.document.get("faults", [])
        return losses.split_entries(entries, self.service) if self.lost_place else entries

    @property
    def is_repeat(self) -> bool:
        """Returns whether the step repeats a loss with other client options."""
        return self.writes_data and self.key.endswith(SAFER_CLIENT)

    @property
    def repeats(self) -> str:
        """Returns the key of the step whose loss this one repeats."""
        return self.key.removesuffix(SAFER_CLIENT)

    def question(self, fault: str) -> str:
        """Returns the question of the fault with this id, or "". A pulse, such as f0.2, counts as its fault."""
        return self.questions.get(fault.partition(".")[0], "")

    @property
    def asked(self) -> tuple[str, ...]:
        """Returns the step's questions in order, each once, although several faults may ask the same."""
        return tuple(dict.fromkeys(self.questions.values()))

    @property
    def whole(self) -> str:
        """Returns the key of the planned step of which this one is a part, or else its own key."""
        key, _, questions = self.key.rpartition(PART)
        return key if key and questions == ",".join(self.asked) else self.key

    def only(self, questions: Collection[str]) -> "Step":
        """Returns the part of the step that asks these questions, with its faults numbered anew."""
        if all(question in questions for question in self.asked):
            return self
        if not self.document["faults"]:
            return replace(self, questions={})
        asked = zip(self.questions.values(), self.faults, strict=True)
        kept = [(question, fault) for question, fault in asked if question in questions]
        dropped = (fault for fault in self.document["faults"] if all(fault is not own for _, own in kept))
        return replace(
            self,
            longest=max(0.0, self.longest - sum(map(active_limit, dropped))),
            key=f"{self.whole}{PART}{','.join(name for name in self.asked if name in questions)}",
            questions={f"f{i}": question for i, (question, _) in enumerate(kept)},
            document={**self.document, "faults": [fault for _, fault in kept]},
            duration=round(self.duration * (len(kept) + 1) / (len(self.questions) + 1), 1),
        ).with_warning()

    @property
    def endings(self) -> list[tuple[str, str, str]]:
        """Returns the question, verb and service of each fault that kills, stops or restarts nodes."""
        return [
            (self.question(f"f{i}"), verb, fault.get("service", self.service))
            for i, fault in enumerate(self.faults)
            for verb in filter(None, map(ending_verb_of, fault))
        ]

    @property
    def node_actions(self) -> list[tuple[str, str]]:
        """Returns the verb and service of each fault that ends nodes, such as ("kills", "db"), for warnings."""
        return [
            ("deletes" if verb == "kills" and service in self.deletes_pods_of else verb, service)
            for _, verb, service in self.endings
        ]

    @property
    def changes(self) -> list[tuple[str, str, str]]:
        """Returns the question, action and service of each fault that changes a store or fails a disk."""
        return [
            (self.question(f"f{i}"), warning.action, fault.get("service", self.service))
            for i, fault in enumerate(self.document.get("faults", ()))
            for key in fault
            if (warning := faults.find_fault_class(key).data_warning)
        ]

    @property
    def data_warnings(self) -> list[tuple[str, DataWarning, str]]:
        """Returns the kind, warning and service of each fault that changes a store or fails a disk."""
        return [
            (key, warning, fault.get("service", self.service))
            for fault in self.document.get("faults", ())
            for key in fault
            if (warning := faults.find_fault_class(key).data_warning)
        ]

    @property
    def reach(self) -> str:
        """Returns a warning if a step about calls pauses or stops the dependency for all callers, or ""."""
        if not self.key.startswith(ALL_CALLS):
            return ""
        kinds = [faults.find_fault_class(key) for fault in self.document.get("faults", ()) for key in fault]
        verbs = []
        if any(FaultTrait.FREEZES in kind.traits for kind in kinds):
            verbs.append("pauses")
        if any(kind.ending_verb == "stops" for kind in kinds):
            verbs.append("stops")
        return f"{capitalize(join(verbs))} {self.dependency} itself, for all its callers." if verbs else ""

    def with_warning(self) -> "Step":
        """Returns the step with a `warning` that says what its faults kill, restart or change."""
        verbs: dict[str, dict[str, None]] = {}  # by service, in order
        for verb, service in self.node_actions:
            verbs.setdefault(service, {})[verb] = None
        sentences = [f"{capitalize(join(list(own)))} nodes of {name}." for name, own in verbs.items()]
        if verbs:
            sentences.append(MEMORY_LOST)
        for _, warning, service in self.data_warnings:
            sentences.append(f"{capitalize(warning.action)} {service}. {warning.consequence}")
        if self.writes_data:
            sentences.append(f"Writes test data to {self.service}.")
        if self.may_lose_data:
            sentences.append(DATA_LOSS)
        return replace(self, warning=" ".join(sentences))


@dataclass(frozen=True)
class NotTested(JsonObject):
    """A question without an answer."""

    service: Annotated[str, "the caller; the same as `dependency` for a fault on its own nodes"]
    dependency: str
    question: Annotated[str, "such as hanging; empty for all"]
    reason: str
    remedy: str = ""
    action: Annotated[
        str, "the remedy as a word, such as continue, journey, driver, dependency or settings; may be empty"
    ] = field(default="", compare=False)
    unmarked: Annotated[str, "the service that must be marked as stateless for this test; may be empty"] = ""
    experiment: Annotated[str, "the name of the saved experiment that can't run; empty for a question"] = ""


@dataclass(frozen=True)
class Service(JsonObject):
    """A service of the application."""

    name: str
    kind: str
    nodes: Annotated[int, "how many it has"]
    depends_on: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    health_page: Annotated[str, "the path that its probe asks; empty where none is known"] = ""
    failover: Annotated[float, "how long one may take by its settings; 0 where that is not known"] = 0.0
    failover_setting: Annotated[str, "the setting that shortens it"] = ""
    has_driver: Annotated[bool, "whether a driver controls its nodes, and so sees their exits"] = True
    has_socket: Annotated[bool, "whether it also listens on a Unix socket"] = False
    port_only: Annotated[bool, "whether its checks only connect"] = False
    has_backend: Annotated[bool, "whether a Docker engine or a Kubernetes cluster runs its nodes"] = False
    places: Annotated[
        dict[str, list[str]],
        "of each node, as `zone:a`; empty unless the application has several zones or hosts",
    ] = field(default_factory=dict)
    voters: Annotated[tuple[str, ...], "with `places`: the nodes that count toward its quorum"] = ()
    quorum_size: Annotated[int, "all voters, of which a majority must run"] = 0


@dataclass(frozen=True)
class Journey(JsonObject):
    """A journey that each run performs."""

    name: Annotated[str, "as in the results of the runs"]
    service: str
    rate: Annotated[float, "passes per second"]
    timeout: Annotated[float, "of each request"]
    effects: Annotated[tuple[str, ...], "their names"] = ()
    logs_in: Annotated[bool, "whether it has a `setup`"] = False
    polls: Annotated[bool, "whether a step has a `poll`"] = False
    reads_back: Annotated[bool, "whether a step reads after one that writes"] = False


@dataclass(frozen=True)
class StoreSetup(JsonObject):
    """How the entry service is tested if it is a store or a cluster."""

    client: Annotated[str, "the options of the workload's clients, in words"] = ""
    has_leader: bool = False
    max_lost_writes: Annotated[int, "that its objective allows in one failure"] = 0
    connection: Annotated[str, "how the test clients connect, in sentences"] = ""
    has_stop_hook: Annotated[bool, "whether its pods run a `preStop` hook when they are deleted"] = False
    coordinator: Annotated[str, "the service that decides on its leader, if a step hits that"] = ""
    members_beside: Annotated[
        dict[str, int], "how many nodes of that service fail with the host of each node"
    ] = field(default_factory=dict)


@dataclass(frozen=True)
class FullPlan(JsonObject):
    """The plan from which a quick assessment or a selection was taken. None of it runs unless a person continues."""

    steps: tuple[Step, ...]
    not_tested: tuple[NotTested, ...]
    repairs: tuple[Step, ...]


@dataclass(frozen=True)
class Plan(JsonObject):
    """What an assessment will do, and what it can't test."""

    entry: Annotated[str, "the service that users call"]
    steps: tuple[Step, ...] = ()
    not_tested: tuple[NotTested, ...] = ()
    duration: Annotated[float, "that the steps usually take"] = 0.0
    services: tuple[Service, ...] = ()
    journeys: tuple[Journey, ...] = ()
    repairs: Annotated[
        tuple[Step, ...],
        "run only while the application is broken: a check, and the restarts that are allowed. They ask nothing",
    ] = ()
    fail_on: Annotated[str, "findings, or defects to let risks pass"] = FINDINGS
    shortest: Annotated[float, "that the assessment takes"] = 0.0
    longest: Annotated[float, "that it takes with a weak application, without waiting for a person"] = 0.0
    time_limit: Annotated[float, "of a quick one: no run begins that would end later"] = 0.0
    unlisted: Annotated[
        tuple[NotTested, ...], "those of `not_tested` that were seen in traffic, but are not on the map"
    ] = ()
    full: Annotated[FullPlan | None, "null where `quick` and `only` have left nothing out"] = None
    restarts: Annotated[bool, "whether it restarts each service that stays broken, without asking"] = False
    refused_restarts: Annotated[tuple[NotTested, ...], "why `repairs` can have no restart of a caller"] = ()
    widest_first: Annotated[
        bool, "whether hangs come before their steps; false in plans of release 0.3.0"
    ] = False
    fallbacks: Annotated[
        tuple[str, ...], "keys of the hangs that run only if `timeouts` leaves their arrow open"
    ] = ()
    budget: Annotated[float | None, "with --changed: the seconds planned for unchanged calls, at most"] = None
    has_baseline: Annotated[bool, "whether it may pass with known defects, and so tries all single calls"] = (
        False
    )
    verifies: Annotated[Verified | None, "its faults are repeated until luck is ruled out"] = None
    store: Annotated[StoreSetup | None, "null unless a workload can run on this type of entry service"] = None
    is_list: Annotated[bool, "whether it runs tests of an application's list, which must all pass"] = False
    experiments: Annotated[
        tuple[Step, ...], "the saved experiments of that list. They run after `steps`"
    ] = ()
    objectives: Annotated[Objectives, "that its questions must meet"] = field(default_factory=Objectives)

    def __post_init__(self) -> None:
        """Moves the limit for lost writes to `objectives`. Plans of earlier releases have it in `store`."""
        if not self.objectives and self.store and self.store.max_lost_writes:
            object.__setattr__(self, "objectives", Objectives(max_lost_writes=self.store.max_lost_writes))

    @property
    def all_steps(self) -> tuple[Step, ...]:
        """Returns the steps that ask questions, and then those that run saved experiments."""
        return *self.steps, *self.experiments

    @property
    def is_only_of_store(self) -> bool:
        """Returns whether all steps run under a workload on the entry service."""
        return bool(self.steps) and all(step.writes_data for step in self.steps)

    @property
    def unasked_repairs(self) -> list[Step]:
        """Returns the repairs that may run without a further request from a person."""
        return [step for step in self.repairs if self.restarts or step.only_after]

    def step(self, key: str) -> Step:
        """Returns the step, or the part of a step, with this key. Raises KeyError."""
        steps = {step.key: step for step in (*self.all_steps, *self.repairs)}
        if key in steps:
            return steps[key]
        if (lossy := steps.get(key.removesuffix(SAFER_CLIENT))) and lossy.writes_data:
            return replace(lossy, key=key, title=f"{lossy.title}, with a safer client")
        whole, _, questions = key.rpartition(PART)
        for step in self.steps:
            if (
                step.whole == whole
                and ",".join((part := step.only(questions.split(","))).asked) == questions != ""
            ):
                return part
        raise KeyError(key)


@dataclass(frozen=True)
class Try:
    """A run that has ended. `step` is a key that `Plan.step` knows, and `run` the id of the run."""

    step: str
    run: str
    result: Result
    took: float = field(default=0.0, compare=False)  # with its start and its analysis; 0 if unknown
