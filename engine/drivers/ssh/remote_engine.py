"""The messages to the engine on another host, and the base of the drivers that send them."""

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, fields
from typing import Any, ClassVar, Required, TypedDict

from engine import stores
from engine.drivers.shared.base import REGISTRY, Driver, drivers_of
from engine.errors import EngineError, raise_from_answer
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.footprints import Footprint
from engine.host.resources import Counters, Source
from engine.parameters import Privilege, build, param
from engine.records.causes import Cause
from engine.secrets import reveal_command
from engine.target import Node, NodeDocument, map_commands
from engine.target.capabilities import Captured, Delayed, Effect, Needs, ReadBack, ways_of


class RemoteRecord(TypedDict):
    """What another host needs to write an undo record of its own."""

    id: str
    run: str
    step: str
    fault: str
    params: Json
    seconds: float
    together: bool


class Message(TypedDict, total=False):
    """What the engine on another host is to `do`, with the keys that go with it: see `engine.undo.remote`."""

    do: Required[str]
    id: str
    node: NodeDocument
    record: RemoteRecord
    peers: list[NodeDocument]
    answers: Json  # of the store, which only the sender can log in to
    fault: dict[str, Json]  # the name of one fault, with its parameters
    promoted: str  # the address of the follower that has replaced the node
    doubt: str  # why a follower may have done so unseen
    copy: Json | None
    signal: str
    timed: bool
    seconds: float | None
    lasts: float | None
    last: bool
    containers: list[str]
    order: Json  # a TraceOrder, or the arguments of a survey of the disks
    patient: bool


class RemoteAnswer(TypedDict, total=False):
    """The keys depend on the message; an error has `error`, `remedy` and `kind` instead."""

    cause: str  # of an error
    remedy: str  # likewise
    why: str
    what: str
    started: bool
    gone: bool | None
    text: str
    unknown: bool
    untouched: bool  # as in ReadBack
    replaced: bool  # likewise
    returning: bool  # likewise
    own_wait: float  # likewise
    effect: Json  # the fields of Effect
    delay: float  # the seconds of Delayed
    note: str  # of an injection
    electors: list[Json]  # that a partition blocks
    messages: list[str]  # that the engine knows
    guards_data: bool  # it refuses project folders, and leaves a former leader down in doubt
    copy: Json
    watch: Json  # the life and the exits of a node
    counters: Json | None  # the CPU time and memory of a node
    calls: dict[str, list[str]]  # by the id of a container
    stacks: Json  # of the threads of a node
    location: Json  # what serves the address of a node
    footprint: dict[str, list[str]]
    exchanges: list[Json]
    now: int  # monotonic ns
    clock: str  # the same for all hosts whose `now` agrees
    directories: list[str]
    restored: bool  # the node got its files from before the run
    busy: str
    python: str
    host: str


ANSWER_TIMEOUTS = {  # seconds, by what is asked: injecting and rolling back wait for processes, looking does not
    "prepare": 30.0,  # starts the warden there, and looks up the names of a destination
    "rehearse": 30.0,
    "inject": 30.0,
    "heal": 30.0,
    "await": 30.0,
    "disks": 30.0,  # reads the whole directory
    "hello": 3.0,
    "refusal": 5.0,
    "victim": 5.0,
    "footprint": 5.0,
    "runs": 5.0,
    "exits": 5.0,
    "resources": 5.0,
    "calls": 3.0,
    "trace": 5.0,
}


def answer_timeout(message: Message) -> float:
    """Returns the seconds that another host may take to answer `message`."""
    return ANSWER_TIMEOUTS.get(message["do"], 10.0)


@dataclass(frozen=True)
class RemoteDriver(Driver, ABC):
    """Reaches another host on which the same engine acts, with its own undo records, leases and warden.

    `local` names the driver that controls the node there. What is asked of a fault here is asked there,
    under the same record id; `engine.undo.remote` answers.
    """

    local: dict[str, Json] = param(help="Driver on that host, for example {process: {pid_file: …}}.")
    anywhere: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if len(self.local) != 1:
            raise ValueError("local must name one driver, as in {process: {pid_file: /run/it.pid}}")

    @abstractmethod
    def exchange(self, message: Message) -> RemoteAnswer:
        """Sends a message and returns the raw answer, which may be an error. Raises Unreachable without one."""

    def ask(self, message: Message) -> RemoteAnswer:
        """Sends a message to the other host and returns its answer. Raises the error that it reports."""
        answer = self.exchange(message)
        while "busy" in answer:
            answer = self.exchange({"do": "await", "id": answer["busy"]})
        if answer.get("cause") in (Cause.NEEDS_ROOT, Cause.OTHER_USER) and (remedy := self._root_remedy()):
            answer["remedy"] = remedy
        raise_from_answer(answer)
        return answer

    @classmethod
    def _can_send(cls) -> bool:
        """Returns whether this process has a way to send messages to other hosts at all."""
        return True

    def _root_remedy(self) -> str:
        """Returns advice on how to run the engine on the other host as root, or ""."""
        return ""

    @abstractmethod
    def tell(self, message: Message) -> None:
        """Sends `message` without waiting for an answer; never raises."""

    def offers(self, capability: type) -> bool:
        return any(driver.offers(capability) for driver in self._drivers_there())

    def acting(self, needs: Needs) -> Driver:
        """Returns the driver that injects a fault with these needs on the other host."""
        able = (d for way in ways_of(needs) for d in self._drivers_there() if all(map(d.offers, way)))
        return next(able, self)

    def _drivers_there(self) -> list[Driver]:
        name, params = next(iter(self.local.items()))
        return [driver for _, driver in drivers_of(Node("", "", control=name, control_params=params))]

    def _local_driver(self) -> Driver:
        """The driver that controls the node on the other host. Raises BadInput."""
        name, params = next(iter(self.local.items()))
        return build(REGISTRY.get(name, "local"), params, f"local.{name}")

    def privileges(self, where: str) -> list[Privilege]:
        (name,) = self.local
        return [*super().privileges(where), *self._local_driver().privileges(f"{where}.local.{name}")]

    def starts(self) -> bool:
        return self._local_driver().starts()

    def remote_node(self, node: Node) -> NodeDocument:
        """Returns the node as the other host sees it, with commands in plain text, since it has no key."""
        driver = map_commands(self.local, reveal_command)
        return {**node.to_dict(), "driver": driver, "upstream": "", "kind": node.kind}

    def ask_arguments(self, node: Node) -> Captured:
        """Asks the server for its arguments, which some hide by overwriting their command line."""
        store = stores.load_part(node.kind, "command_line")
        if not (store and "process" in self.local and node.connection.password):
            return {}
        return {"arguments": store.ask_remote_server(node.own_endpoint, node.connection.login())}

    def capture_message(
        self, do: str, node: NodeDocument, peers: Sequence[Node], answers: Captured
    ) -> Message:
        """Returns a message with all that a capture on the other host needs. It contains no login."""
        if "led" in answers:
            answers = {**answers, "led": {**answers["led"], "connection": None}}
        seen = list(map(_peer_document, peers))
        return {"do": do, "node": {**node, "connection": None}, "peers": seen, "answers": answers}

    def why_not_inject(self, node: Node) -> str:
        try:
            return str(self.ask({"do": "refusal", "node": self.remote_node(node)})["why"])
        except EngineError as error:
            return str(error)

    def victim(self, node: Node) -> str:
        try:
            return str(self.ask({"do": "victim", "node": self.remote_node(node)})["what"])
        except EngineError:
            return ""

    def footprint(self, node: Node) -> Footprint:
        return Footprint.from_dict(self.ask({"do": "footprint", "node": self.remote_node(node)})["footprint"])

    def _resource_source(self, node: Node) -> Source | None:
        def read() -> Counters | None:
            told = self.ask({"do": "resources", "node": self.remote_node(node)})["counters"]
            return Counters(**{one.name: told[one.name] for one in fields(Counters)}) if told else None

        return Source(read, pause=1.0)

    def why_not_running(self, node: Node) -> str:
        return str(self.ask({"do": "runs", "node": self.remote_node(node)})["why"])

    def prepare(self, node: Node) -> bool:
        return bool(self.ask({"do": "ready", "node": self.remote_node(node)})["started"])

    def release(self, node: Node) -> None:
        with contextlib.suppress(EngineError):  # the host is asked again at the next use
            self.ask({"do": "release", "node": self.remote_node(node)})

    def connect(self) -> None:
        """Starts the engine on the other host ahead of time, if that may outlast a lease. Raises EngineError."""

    def prepare_remote(
        self, record: Any, seconds: float, together: bool, peers: Sequence[Node] = ()
    ) -> Captured:
        """Has the other host write its own undo record, with the id of this host's `record`.

        It also sends the store's answers from `record.captured`, and returns what `record` must keep.
        """
        document: RemoteRecord = {
            "id": record.id,
            "run": record.run,
            "step": record.step,
            "fault": record.fault,
            "params": record.params,
            "seconds": seconds,
            "together": together,
        }
        _, params = next(iter(record.node["driver"].items()))
        source: NodeDocument = record.node
        node: NodeDocument = {**source, "driver": params["local"], "upstream": ""}
        answer = self.ask(
            {**self.capture_message("prepare", node, peers, record.captured), "record": document}
        )
        blocked = {"packets": {"electors": answer["electors"]}} if "electors" in answer else {}
        return {"prepared": "there", **blocked}

    def inject_remote(self, id: str, seconds: float | None = None, lasts: float | None = None) -> str | None:
        """Injects a prepared fault remotely. It ends in `seconds`, or `lasts` seconds after it takes effect if sooner."""
        answer = self.ask(
            {"do": "inject", "id": id, "timed": True, "patient": True, "seconds": seconds, "lasts": lasts}
        )
        note = answer.get("note")
        return Delayed.by(answer["delay"], note or "") if "delay" in answer else note

    def renew_remote(self, id: str) -> None:
        self.tell({"do": "renew", "id": id})

    def look_remote(self, record: Any) -> ReadBack:
        answer = self.ask({"do": "look", "id": record.id, "copy": record.captured.get("copy")})
        flags = answer.get("untouched", False), answer.get("replaced", False)
        return ReadBack(answer["gone"], answer["text"], *flags)

    def effect_remote(self, record: Any) -> Effect:
        """Returns the effect that the other host measures. Raises EngineError, also if its engine is too old."""
        answer = self.ask({"do": "effect", "id": record.id, "copy": record.captured.get("copy")})
        known = {field.name for field in fields(Effect)}  # a newer engine may send more
        return Effect(**{name: value for name, value in answer["effect"].items() if name in known})

    def heal_remote(self, record: Any) -> ReadBack:
        """Rolls back on the other host. Raises Unreachable without an answer: its warden then rolls back."""
        message: Message = {"do": "heal", "id": record.id, "copy": record.captured.get("copy")}
        if "promoted" in record.captured:
            message["promoted"] = record.captured["promoted"]
            message["doubt"] = record.captured.get("doubt", "")
        answer = self.ask({**message, "patient": True})
        if answer.get("restored"):
            record.captured["restored"] = True
        if answer.get("unknown") and not record.captured:
            return ReadBack(True, "its host had not been asked to do anything yet")
        returning, own_wait = answer.get("returning", False), answer.get("own_wait", 0.0)
        return ReadBack(answer["gone"], answer["text"], returning=returning, own_wait=own_wait)


def _peer_document(peer: Node) -> NodeDocument:
    """Describes a peer for another host. A local peer gets no zone, since probes share its address."""
    document: NodeDocument = {"name": peer.name, "address": peer.upstream or peer.address}
    if (peer.zone or peer.runs_on or peer.tags) and not (peer.portless or processes.is_local(peer.host)):
        document |= {"zone": peer.zone, "host": peer.runs_on, "tags": list(peer.tags)}
    return document
