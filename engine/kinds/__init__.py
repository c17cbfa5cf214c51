"""Kinds of service: each file here, and each store's kind.py, holds the facts of one.

Every process may import these files, also on bare remote hosts, so they import no other library. A fact that is code of
a higher package is named as `module:attribute`, and imported by its reader.
"""

import re
import signal
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Literal, NamedTuple, TypeVar
from urllib.parse import parse_qsl, unquote

from engine.errors import suggest
from engine.formats.json_object import Json
from engine.kinds._safeguards import IN_CLIENTS as IN_CLIENTS
from engine.kinds._safeguards import NEEDLESS_FAILOVERS as NEEDLESS_FAILOVERS
from engine.kinds._safeguards import ON_NODES as ON_NODES
from engine.kinds._safeguards import PLAIN as PLAIN
from engine.kinds._safeguards import SETUP as SETUP
from engine.kinds._safeguards import SLOW_FAILOVERS as SLOW_FAILOVERS
from engine.kinds._safeguards import WAITS_FOR_REPLICA as WAITS_FOR_REPLICA
from engine.kinds._safeguards import Finding as Finding
from engine.kinds._safeguards import Safeguard as Safeguard
from engine.kinds._safeguards import Setting as Setting
from engine.registry import Registry
from engine.runtime import plugins

if TYPE_CHECKING:
    import asyncio

T = TypeVar("T")
USUAL_QUERY = {  # what the URLs of many clients call the fields of a connection
    **dict.fromkeys(("sslrootcert", "ssl_ca_certs", "ssl-ca"), "ca"),
    **dict.fromkeys(("sslcert", "ssl_certfile", "ssl-cert"), "certificate"),
    **dict.fromkeys(("sslkey", "ssl_keyfile", "ssl-key"), "certificate_key"),
    **dict.fromkeys(("dbname", "db"), "database"),
    "user": "user",
    "password": "password",
}


class Scheme(NamedTuple):
    port: int  # where the URL has none; 0 if it must have one
    tls: bool = False


class Url(NamedTuple):
    """The parts of a URL that each kind reads in its own way, still percent-encoded."""

    scheme: str
    path: str
    query: str


class Knock(NamedTuple):
    message: bytes  # a first message that changes nothing
    answer: bytes  # a pattern for the first 64 bytes of the answer


class Extra(NamedTuple):
    label: str
    module: str
    requirement: str  # as in pyproject.toml


class Remedy(NamedTuple):
    words: str
    setting: str = ""


class Ban(NamedTuple):
    """How a server blocks a host that has broken off too many handshakes."""

    greeting: bytes  # a pattern for the start of what such a server sends first, also to a blocked host
    error: str  # a pattern in the error that clients report
    headline: str  # says how to lift it


class Duty(NamedTuple):
    """What one node does for a part of the data or of the clients. A fault selects that node as `WORD:SUBJECT`."""

    title: str  # {} is the subject
    subject: str  # a pattern
    example: str  # of a subject
    usual: str = ""  # the title of the word alone, where the service has only one subject


class Failover(NamedTuple):
    seconds: float  # that may pass between a kill of the leader and the first write to its successor
    setting: str  # a phrase that names the setting which shortens it; "" if there is none

    @classmethod
    def by(cls, seconds: float, setting: str, value: float | None) -> "Failover":
        """Builds a failover whose setting is named with its value, if that was read."""
        return cls(seconds, setting if value is None else f"{setting} ({value:.10g})")


NO_FAILOVER = Failover(0.0, "")


@dataclass(frozen=True)
class Kind:
    """A service that chaosboard knows nothing special about. A subclass sets the facts that differ."""

    label: ClassVar[str] = ""  # the name of the product
    aliases: ClassVar[tuple[str, ...]] = ()  # other names that people may write for the kind

    # The connection
    schemes: ClassVar[Mapping[str, Scheme]] = {}
    query_fields: ClassVar[Mapping[str, str]] = USUAL_QUERY  # the connection's field for each key of a query
    options: ClassVar[tuple[str, ...]] = ()  # keys of the connection's `options`, and of a URL's query
    # Keys of the connection's `url_options`, by their names in the Python library that the test clients use.
    _library_options: ClassVar[tuple[str, ...]] = ()
    # The variables and files of chaosboard's own account in which the client finds a login by itself.
    _host_passwords: ClassVar[tuple[str, ...]] = ()
    _host_certificates: ClassVar[tuple[str, ...]] = ()
    has_users: ClassVar[bool] = False  # a password always belongs to a user
    has_databases: ClassVar[bool] = False  # a login may fail for the wrong database
    extra: ClassVar[Extra | None] = None  # a client that an installation may lack
    ban: ClassVar[Ban | None] = None  # checks without a login then call `end_handshake`

    # Discovery
    ports: ClassVar[tuple[int, ...]] = ()  # where its servers usually listen
    programs: ClassVar[tuple[str, ...]] = ()  # programs or Java classes in the command lines of its servers
    images: ClassVar[tuple[str, ...]] = ()  # names of container images, without registry and tag
    tools: ClassVar[tuple[str, ...]] = ()  # programs that people use by hand, and that are no workers
    # A pattern in the names of variables and properties whose value lists its servers as `host:port`.
    address_settings: ClassVar[str] = ""
    greeting: ClassVar[bytes] = b""  # a pattern for the first 64 bytes of a server that speaks first
    knock: ClassVar[Knock | None] = None  # for a server that waits for its client, and speaks no HTTP
    front_page: ClassVar[bytes] = b""  # a pattern in the head or body of its answer to `GET /`
    admin_page: ClassVar[bytes] = b""  # a pattern in the body of `GET /`, on a port that is not for clients
    # Its nodes send clients to the addresses of all nodes, which `Session.advertised` reads.
    advertises: ClassVar[bool] = False
    meshed: ClassVar[bool] = False  # servers that are connected to each other are nodes of one service
    # A pattern in the command line of the process that connects a replica to its primary.
    replicator: ClassVar[str] = ""
    # Names the async function that reads a node's role and members: see `engine.probes.membership`.
    # The key is a word in the name of the image or program, or "" for any software.
    membership: ClassVar[Mapping[str, str]] = {}
    members_at_api: ClassVar[str] = ""  # likewise, for a web server that may be an API of this kind
    # Names an async function of the kind's name and all ports that were found, which returns these ports changed.
    regroup: ClassVar[str] = ""
    # By the program of a pooler: names the function that reads its configuration.
    # See `engine.inspection.configuration.balancers`.
    poolers: ClassVar[Mapping[str, str]] = {}
    _pooler_advice: ClassVar[
        Mapping[str, str]
    ] = {}  # by pooler: what to check if it reaches a new leader late
    # Ports that are not for clients, by a word in the name of the image or program; under "" for any software.
    auxiliary_ports: ClassVar[Mapping[str, tuple[int, ...]]] = {}
    # By field of the connection, the variables of a server's environment that give it. Never a password.
    logins: ClassVar[Mapping[str, tuple[str, ...]]] = {}
    # The variables with that user's password. They are read only from a Compose file that a user pastes.
    password_variables: ClassVar[tuple[str, ...]] = ()
    # Whom the probe tries without a user. If that is refused, it checks less, and discovery asks for a login.
    default_user: ClassVar[str] = ""

    # Faults
    shutdown_signal: ClassVar[signal.Signals] = signal.SIGTERM  # shuts one of `programs` down gracefully
    # When the working directory of a server counts as its data directory, and not the folder of its open files.
    works_in_data: ClassVar[Literal["never", "idle", "always"]] = "never"
    data_lock: ClassVar[str] = ""  # the name of a lock file that a server keeps open in its data directory
    data_files: ClassVar[tuple[str, ...]] = ()  # patterns of open files, whose folders are data directories
    # Patterns for the names of options, variables or settings whose values are data directories.
    data_settings: ClassVar[tuple[str, ...]] = ()
    data_links: ClassVar[
        tuple[str, ...]
    ] = ()  # entries of a data directory that may be links to further ones
    data_folder: ClassVar[str] = ""  # the folder that has all data, within the directory of its settings
    # The setting and the value without which a server starts empty. The next two facts are for containers.
    _persistence: ClassVar[tuple[str, str] | None] = None
    _image_settings: ClassVar[tuple[str, ...]] = ()  # as `data_settings`, which count without these
    _image_directories: ClassVar[tuple[str, ...]] = ()  # where the usual images keep their data by default
    launched: ClassVar[tuple[str, ...]] = ()  # arguments of a server that only its own launcher can start
    roles: ClassVar[str] = ""  # names a subclass of `engine.drivers.Roles`, which finds a promoted follower
    leader_remedy: ClassVar[str] = ""  # how to reveal a leader that is not found, as the start of a sentence
    duties: ClassVar[Mapping[str, Duty]] = {}  # by their words
    duty_reader: ClassVar[str] = ""  # names the async function behind `engine.inspection.duties.holders`
    may_lack_leader: ClassVar[bool] = False  # in some of its setups, all nodes take writes
    # A pattern for the option or variable that names a file, with which a server ignores all its other settings.
    _only_file: ClassVar[str] = ""
    stays_leader: ClassVar[bool] = False  # nothing demotes a former leader that is started again
    _starters: ClassVar[str] = ""  # names the function that lists the managers which start its servers
    coordinated: ClassVar[bool] = False  # something beside the nodes, such as etcd, may decide on the leader
    _keeps_leader_locks: ClassVar[bool] = False  # the failover manager of another service may use it for that
    coordinator: ClassVar[str] = ""  # what plans and reports call that, unless `engine.managers` has it
    # If it calls the nodes: names the function that lists its parts. See `engine.managers.Elector`.
    electors: ClassVar[str] = ""
    # A pattern for a whole option, variable or line of configuration with which a node founds a new cluster.
    bootstrap: ClassVar[str] = ""
    # If a restarted node needs more than its command: names a subclass of `engine.drivers.shared.rejoining.Rejoin`.
    rejoin: ClassVar[str] = ""
    promoting_faults: ClassVar[tuple[str, ...]] = ()  # these make a replica call itself a leader, harmlessly
    _read_only_error: ClassVar[str] = ""  # with which a follower refuses a write
    has_pub_sub: ClassVar[bool] = False  # it may drop the messages for a subscriber that is not connected
    is_broker: ClassVar[bool] = False  # its callers may send and consume in the background
    redelivery: ClassVar[float] = 0.0  # seconds that stock clients may wait for the work of a dead consumer
    held_jobs: ClassVar[str] = ""  # names a function for `engine.journeys.held_jobs`
    has_heartbeats: ClassVar[bool] = False  # its clients notice a dead connection, but may take minutes
    # Its own election with stock settings. See `engine.managers.stock_failover` and `Session.failover`.
    failover: ClassVar[Failover] = NO_FAILOVER

    # Placement: see `engine.inspection.placement`
    zone_setting: ClassVar[str] = ""  # the one of `settings` with which a node names its zone
    needs_majority: ClassVar[bool] = False  # a cluster takes no writes without most of its voting nodes
    quorum_reader: ClassVar[str] = ""  # names the function that finds the voters in its `settings` instead
    voter: ClassVar[str] = "voting node"  # what its users call one

    # Experiments and reports
    client_like: ClassVar[str] = ""  # another kind, whose clients log the same errors as its own
    templates: ClassVar[tuple[str, ...]] = ()  # those that fit, among the templates that need a listed kind
    workload: ClassVar[str] = "set"  # the one with which templates look for lost writes
    durable: ClassVar[bool] = False  # with stock settings, a write is on disk before it is acknowledged
    in_memory: ClassVar[bool] = False  # with stock settings, a crash of the leader can empty all nodes
    # The only settings that a run stores of those from `Session.read_settings`. Never list a secret.
    settings: ClassVar[tuple[str, ...]] = ()
    safeguards: ClassVar[tuple[Safeguard, ...]] = ()  # against each finding, the first missing one is advised
    # What to check for a finding without a safeguard.
    advice: ClassVar[Mapping[Finding, Remedy]] = {}
    # Replaces parts of `advice` where the version of the nodes has this word.
    advice_with: ClassVar[Mapping[str, Mapping[Finding, Remedy]]] = {}
    # By the key of an effect, such as `sql`: names the function that reads one node. See `engine.journeys.stores`.
    stores: ClassVar[Mapping[str, str]] = {}

    def __init_subclass__(cls) -> None:
        facts = [name for name in vars(Kind) if not name.startswith("_")]
        for name in vars(cls):
            if not name.startswith("_") and name not in facts:
                raise TypeError(f"{name} is not a fact of a kind; {suggest(name, facts)}")

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Returns the connection's fields in the URL, and the rest of the query. Raises ValueError."""
        query = dict(parse_qsl(url.query))
        given: Json = {"database": unquote(url.path.strip("/"))}
        given |= {field: query.pop(key) for key, field in self.query_fields.items() if key in query}
        given["options"] = {name: query.pop(name) for name in self.options if name in query}
        if "ca" in given or "certificate" in given:
            given["tls"] = True
        return given, query

    def _setup_of(self, requests: Json) -> str:
        """Returns the setup that the requests of a workload reveal, or ""."""
        return ""

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        """Exchanges what the protocol needs before the TLS handshake."""

    async def end_handshake(
        self, greeting: bytes, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter"
    ) -> str:
        """Ends a new connection so that it does not count toward a `ban`. Returns the error if the host is blocked.

        `greeting` is what was read so far, and empty after `start_tls`. Raises OSError or EOFError.
        """
        return ""


REGISTRY: Registry[Kind] = Registry("engine.kinds", Kind, "kind", family="kinds")


def facts_of(name: str) -> Kind:
    """Returns the facts of a kind of service, or the defaults for an unknown name, such as a plug-in's probe."""
    return REGISTRY.get(name)() if name in REGISTRY else Kind()


def built_in() -> Iterator[tuple[str, Kind]]:
    """Yields the name and facts of each built-in kind, and runs no code of another package."""
    return ((name, facts_of(name)) for name in REGISTRY.built_in())


def every() -> Iterator[tuple[str, Kind]]:
    """Yields all kinds, built-in ones first. The others are imported only if the caller reads on."""
    yield from built_in()
    yield from ((name, cls()) for name, cls in sorted(REGISTRY.foreign.all().items()))


def find_by_program(program: str, expected: str = "") -> Kind:
    """Returns the facts of the kind whose server is `program`: the `expected` one, or a built-in one."""
    candidates = (facts_of(expected), *(facts for _, facts in built_in()))
    return next((facts for facts in candidates if program in facts.programs), Kind())


def find_banning_kind(greeting: bytes) -> Kind | None:
    """Returns the kind that greets like this and blocks hosts after broken handshakes, or None."""
    candidates = every() if greeting else ()
    return next(
        (facts for _, facts in candidates if facts.ban and re.match(facts.ban.greeting, greeting)), None
    )


def canonical(name: str) -> str:
    """Returns the kind that has `name` as an alias, or else `name`. A plug-in of that name keeps it."""
    if name in REGISTRY.built_in() or any(entry.name == name for entry in plugins.declared()):
        return name
    return next((kind for kind, facts in every() if name in facts.aliases), name)


class Table(Mapping[str, T]):
    """The entries of `first`, then those that `part` makes of each kind. Of two with one key, the earlier counts."""

    def __init__(
        self, part: Callable[[str, Kind], Mapping[str, T]], first: Mapping[str, T] | None = None
    ) -> None:
        self._part = part
        self._first = first or {}

    def _mappings_in_order(self) -> Iterator[Mapping[str, T]]:
        yield self._first
        yield from (self._part(name, facts) for name, facts in every())

    def __getitem__(self, key: str) -> T:
        for entries in self._mappings_in_order():
            if key in entries:
                return entries[key]
        raise KeyError(key)

    def __iter__(self) -> Iterator[str]:
        return iter(dict.fromkeys(key for entries in self._mappings_in_order() for key in entries))

    def __len__(self) -> int:
        return sum(1 for _ in self)
