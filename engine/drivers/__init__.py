"""Drivers: how a node is reached, and by which of them a fault is carried."""

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Required, TypedDict

from engine import parameters
from engine.errors import BadInput, EngineError, Problem, Refused, raise_from_answer
from engine.json_object import Json
from engine.parameters import Privilege, build, dump, param
from engine.registry import Registry
from engine.target import Node, NodeDocument, Target
from engine.target.capabilities import WORDS, Captured, Filter, Needs, Network, ReadBack, ways_of
from engine.target.disturbances import LinkDisturbance
from engine.text import join


@dataclass(frozen=True)
class Selector(ABC):
    """Finds the nodes of a service, each with the driver that controls it."""

    @abstractmethod
    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        """All that match now, in a steady order; one that does not run is `absent`.

        `known` are those that it found last. What has no lasting name of its own keeps the one that it had there.
        Raises EngineError where that can't be found out.
        """


@dataclass(frozen=True)
class Life:
    """A node from a start to its end. `id` is "" while it does not run.

    `ended` says how the one before ended, and `age` is in seconds; both if known.
    """

    id: str
    ended: str = ""
    age: float = 0.0


@dataclass(frozen=True)
class Driver:
    """The base of all drivers.

    People choose a driver for a node where `chosen` is true. The others come with a node by themselves: by its
    address, by the kind of its service (`kinds`), or beside the driver that controls it (`beside`).
    """

    chosen: ClassVar[bool] = True
    kinds: ClassVar[tuple[str, ...]] = ()
    beside: ClassVar[tuple[str, ...]] = ()
    shows_effect: ClassVar[bool] = False  # what it reads back tells at any time whether a fault is in effect
    anywhere: ClassVar[bool] = False  # its parameters mean the same node on every host
    finder: ClassVar[type[Selector] | None] = None  # the selector of nodes that this driver controls

    def offers(self, capability: type) -> bool:
        """Whether this driver has the methods of the capability."""
        return issubclass(type(self), capability)  # Python keeps this answer, but not that of isinstance

    def others(self) -> list[tuple[str, "Driver"]]:
        """Further drivers that reach the same node, with their names."""
        return []

    def why_not_offered(self, capability: type) -> str:
        """Why an offered capability does not work on this host (no root, no engine, …); "" where it works."""
        return ""

    def privileges(self, where: str) -> list[Privilege]:
        """What the driver has chaosboard do with its own rights, on this host or another one."""
        return parameters.privileges(self, where)

    def starts(self) -> bool:
        """Whether `prepare` may start a program that people named."""
        return False

    def why_not_start(self) -> str:
        """Why that program cannot be started; "" where it can, or where only another host knows."""
        return ""

    def prepare(self, node: Node) -> bool:
        """Starts the node, or its link, where that is the driver's task; True where it started something."""
        return False

    def release(self, node: Node) -> None:
        """Ends what `prepare` started."""

    def known_at(self) -> list[str]:
        """Further addresses by which peers may know the node."""
        return []

    def why_not_inject(self, node: Node) -> str:
        """Why no fault may be injected into the node: it is protected, or not found; "" where one may."""
        return ""

    def why_not_restart(self, node: Node) -> str:
        """Why the node could not be started again if a fault ended it; "" where it could."""
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        """Why a driver of links cannot do what `how` says to the link of `node`; "" where it can."""
        return ""

    def victim(self, node: Node) -> str:
        """What a fault would hit, in words: `pid 4711, etcd --name n1`; "" where nothing is found."""
        return ""

    def life(self, node: Node, before: str) -> Life | None:
        """The present life of the node, and how the one with the id `before` ended; None where lives aren't known.

        Raises EngineError where it can't be asked now.
        """
        return None

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Whether a node that was started again works; by default, whether it runs."""
        running: Callable[..., ReadBack] = getattr(self, "running")  # noqa: B009 - of the capabilities that need this
        return running(node, captured)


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
    copy: Json | None


class RemoteAnswer(TypedDict, total=False):
    """The keys depend on the message; an error has `error`, `remedy` and `kind` instead."""

    why: str
    what: str
    started: bool
    gone: bool | None
    text: str
    unknown: bool
    untouched: bool  # as in ReadBack
    replaced: bool  # likewise
    copy: Json
    python: str
    host: str


ANSWER_TIMEOUTS = {  # seconds, by what is asked: injecting and rolling back wait for processes, looking does not
    "inject": 30.0,
    "heal": 30.0,
    "hello": 3.0,
    "refusal": 5.0,
    "victim": 5.0,
}


def answer_timeout(message: Message) -> float:
    """How many seconds another host may take to answer `message`."""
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
        """The answer of the engine on the other host, which may be an error. Raises Unreachable where none comes."""

    def ask(self, message: Message) -> RemoteAnswer:
        """As `exchange`; raises the error that the other host answered with."""
        answer = self.exchange(message)
        raise_from_answer(answer)
        return answer

    @abstractmethod
    def tell(self, message: Message) -> None:
        """Sends `message` without waiting for an answer; never raises."""

    def offers(self, capability: type) -> bool:
        name, params = next(iter(self.local.items()))
        node = Node("", "", control=name, control_params=params)
        return any(driver.offers(capability) for _, driver in drivers_of(node))

    def _there(self) -> Driver:
        """The driver that controls the node on the other host. Raises BadInput."""
        name, params = next(iter(self.local.items()))
        return build(REGISTRY.get(name, "local"), params, f"local.{name}")

    def privileges(self, where: str) -> list[Privilege]:
        (name,) = self.local
        return [*super().privileges(where), *self._there().privileges(f"{where}.local.{name}")]

    def starts(self) -> bool:
        return self._there().starts()

    def remote_node(self, node: Node) -> NodeDocument:
        return {**node.to_dict(), "driver": self.local, "upstream": "", "kind": node.kind}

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

    def prepare(self, node: Node) -> bool:
        return bool(self.ask({"do": "ready", "node": self.remote_node(node)})["started"])

    def release(self, node: Node) -> None:
        with contextlib.suppress(EngineError):  # the host is asked again at the next use
            self.ask({"do": "release", "node": self.remote_node(node)})

    def connect(self) -> None:
        """Starts the engine on the other host, where that takes longer than a lease. Raises EngineError."""

    def prepare_remote(
        self, record: Any, seconds: float, together: bool, peers: Sequence[Node] = ()
    ) -> Captured:
        """Has the other host write an undo record of the same id as `record`, the UndoRecord of this host.

        Returns what `record` is to keep.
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
        seen: list[NodeDocument] = [
            {"name": peer.name, "address": peer.upstream or peer.address} for peer in peers
        ]
        self.ask({"do": "prepare", "record": document, "node": node, "peers": seen})
        return {"prepared": "there"}

    def inject_remote(self, id: str) -> None:
        self.ask({"do": "inject", "id": id})

    def renew_remote(self, id: str) -> None:
        self.tell({"do": "renew", "id": id})

    def look_remote(self, record: Any) -> ReadBack:
        answer = self.ask({"do": "look", "id": record.id, "copy": record.captured.get("copy")})
        flags = answer.get("untouched", False), answer.get("replaced", False)
        return ReadBack(answer["gone"], answer["text"], *flags)

    def heal_remote(self, record: Any) -> ReadBack:
        """Raises Unreachable where the host does not answer; its own warden rolls the fault back then."""
        answer = self.ask({"do": "heal", "id": record.id, "copy": record.captured.get("copy")})
        if answer.get("unknown") and not record.captured:
            return ReadBack(True, "its host had not been asked to do anything yet")
        return ReadBack(answer["gone"], answer["text"])


REGISTRY: Registry[Driver] = Registry(__name__, Driver, "driver")


def control(node: Node) -> Driver | None:
    """The driver that controls `node`; None where it can only be looked at. Raises BadInput."""
    if not node.control:
        return None
    cls, place = REGISTRY.get(node.control, "driver"), f"driver.{node.control}"
    if cls.beside:
        why = f"is not named: it comes by itself with a node that one of these controls: {join(cls.beside)}"
        raise BadInput([Problem(place, why)])
    return build(cls, node.control_params, place)


def privileges_of(node: Node, where: str) -> list[Privilege]:
    """What the driver of `node` has chaosboard do with its own rights. Raises BadInput."""
    own = control(node)
    return own.privileges(f"{where}.{node.control}") if own else []


def is_local(node: Node) -> bool:
    """Whether `node` is named relative to one host, as by a pid or a link: another host would hit something else."""
    if node.upstream or node.address.startswith(("127.", "localhost:", "[::1]")):
        return True
    return node.control in REGISTRY and not REGISTRY.get(node.control).anywhere


def addresses(node: Node) -> list[str]:
    """All addresses by which the members of a service may know `node`."""
    try:
        own = control(node)
    except BadInput:
        own = None
    known = [node.address, node.upstream, *node.aliases, *(own.known_at() if own else ())]
    return [address.replace("localhost:", "127.0.0.1:") for address in known if address]


def selectors() -> dict[str, type[Selector]]:
    """The selectors by the names of their drivers."""
    return {name: cls.finder for name, cls in REGISTRY if cls.finder}


def selector_of(target: Target) -> Selector | None:
    """The selector that finds the nodes of the service; None where they are listed. Raises BadInput."""
    if not target.selector:
        return None
    name, params = next(iter(target.selector.items()))
    if not (selector := REGISTRY.get(name, "selector").finder):
        why = f"{name} finds no nodes. Use one of {', '.join(selectors())}, or list the nodes."
        raise BadInput([Problem("selector", why)])
    return build(selector, params, f"selector.{name}")


def find(target: Target) -> Target:
    """The service with the nodes that its selector finds now; as it is where it has none.

    If nothing matches any more, the known nodes stay, without addresses. Raises BadInput for a wrong selector,
    EngineError where it can't be asked, and Refused where nothing has ever matched.
    """
    if (selector := selector_of(target)) is None:
        return target
    found = selector.nodes(target.nodes)
    if not found and not target.nodes:
        raise Refused("The selector matches nothing.", "Start the service, or change the selector.")
    nodes = found or tuple(node.gone() for node in target.nodes)
    return replace(target, nodes=nodes, selector={next(iter(target.selector)): dump(selector)})


def follow(target: Target) -> Target:
    """The same nodes of the service, each at the address that it has now. Raises as `find`."""
    now = {node.name: node for node in find(target).nodes}
    return replace(target, nodes=tuple(now.get(node.name) or node.gone() for node in target.nodes))


def drivers_of(node: Node) -> list[tuple[str, Driver]]:
    """All drivers that act on `node`: the one that controls it, those of its kind, the proxy on its link."""
    drivers: list[tuple[str, Driver]] = []
    if (own := control(node)) is not None:
        drivers += [(node.control, own), *own.others()]
    drivers += [(name, cls()) for name, cls in REGISTRY if node.kind in cls.kinds and name != node.control]
    drivers += [(name, cls()) for name, cls in REGISTRY if node.control in cls.beside]
    if node.upstream and node.control != "link":
        drivers.append(("link", REGISTRY.get("link")()))
    return drivers


def driver_for(node: Node, needs: Needs) -> tuple[str, Driver]:
    """The driver of `node` that offers all of `needs`, with its name; raises Refused saying why none does."""
    why = ""
    for wanted in ways_of(needs):
        for name, driver in drivers_of(node):
            if all(driver.offers(capability) for capability in wanted):
                why = next(filter(None, map(driver.why_not_offered, wanted)), "")
                if not why:
                    return name, driver
    raise Refused(*((f"{node.name}: {why}", "") if why else _why_not(node, ways_of(needs)[0])))


def why_not_supported(node: Node, needs: Needs) -> str:
    """Why no driver of `node` offers `needs`; "" where one does."""
    try:
        driver_for(node, needs)
    except (BadInput, EngineError) as error:
        return str(error)
    return ""


def _why_not(node: Node, wanted: tuple[type, ...]) -> tuple[str, str]:
    if wanted == (Network,):
        return (
            f"{node.name} has no link that could be disturbed.",
            "Give it an upstream address: chaosboard then listens on its address and forwards.",
        )
    if wanted == (Filter,):
        return (
            f"Single ports of {node.name} are cut, and what is cut is answered, only by the kernel of its host: "
            "a link proxy and the switch of a lab know no ports.",
            "Choose a driver that knows its processes, such as process, or leave out ports and answer.",
        )
    kinds = sorted({kind for name in offering(wanted) for kind in REGISTRY.get(name).kinds})
    if kinds:
        return f"{node.name} has no command for it.", f"It is there for services of kind {join(kinds)}."
    if not node.control:
        return f"Nothing controls {node.name}.", "Choose a driver for it, such as process with a pid file."
    what = join([WORDS.get(capability, "do this to") for capability in wanted])
    return f"The {node.control} driver of {node.name} cannot {what} it.", ""


def offering(needs: Needs) -> list[str]:
    """The names of the drivers that offer all of `needs`, on some machine."""
    ways = [
        [name for capability in wanted for name in vars(capability) if not name.startswith("_")]
        for wanted in ways_of(needs)
    ]
    return [
        name for name, cls in REGISTRY if any(all(hasattr(cls, method) for method in way) for way in ways)
    ]
