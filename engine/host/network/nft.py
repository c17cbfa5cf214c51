"""nftables, by libnftables: a command takes a third of a millisecond, where the program nft takes three.

Each disturbance has a table of its own, `chaosboard_<mark>`, whose comment names chaosboard, the mark and the id of
the state directory. It is made and deleted as a whole. A table of that name without that comment is foreign.
"""

import contextlib
import ctypes
import ctypes.util
import functools
import os
import re
import subprocess
import sys
import threading

from engine import state
from engine.errors import EngineError, Refused
from engine.host.network import nft_tables

_GONE = "No such file or directory"
_OURS = "chaosboard"
_ONE_AT_A_TIME = threading.Lock()  # libxtables, which prints the rule of a packet queue, is not thread-safe
# Matches every packet while the lease lasts. The key is no protocol: after a set of those, nftables 1.1 refuses `ip` and `tcp`.
LEASED = "meta mark & 0 @live"
_TRIAL_TIMEOUT = 5.0  # seconds; a crash comes in the first reading
_TRIAL = (  # a program that ends with a signal where libnftables crashes on the rules of this namespace
    "import ctypes; nft = ctypes.CDLL('libnftables.so.1'); nft.nft_ctx_new.restype = ctypes.c_void_p;"
    "nft.nft_run_cmd_from_buffer(ctypes.c_void_p(nft.nft_ctx_new(0)), b'list tables')"
)


def why_not_available() -> str:
    """Why there is no nftables here; "" where there is."""
    try:
        _library()
    except EngineError as error:
        return str(error)
    return ""


def _library() -> ctypes.CDLL:
    try:
        library = ctypes.CDLL("libnftables.so.1")
    except OSError:
        raise EngineError(
            "libnftables is missing on this host.",
            "Install it: the package is called libnftables1 on Debian.",
        ) from None
    library.nft_ctx_new.restype = ctypes.c_void_p
    for name in ("nft_ctx_get_output_buffer", "nft_ctx_get_error_buffer"):
        getattr(library, name).restype = ctypes.c_char_p
    return library


class Session:
    """A connection to nftables in the network namespace of this thread."""

    def __init__(self) -> None:
        self._library = _library()
        self._context = ctypes.c_void_p(self._library.nft_ctx_new(0))
        if not self._context:
            raise EngineError(
                "nftables cannot be reached.",
                "Check that the host has free memory and allows netlink sockets.",
            )
        self._library.nft_ctx_buffer_output(self._context)
        self._library.nft_ctx_buffer_error(self._context)

    def order(self, text: str) -> str:
        """Runs a command of nftables and returns its output. Raises EngineError."""
        library, context = self._library, self._context
        with _ONE_AT_A_TIME:
            failed = library.nft_run_cmd_from_buffer(context, text.encode())
        if failed:
            message = (library.nft_ctx_get_error_buffer(context) or b"").decode(errors="replace").strip()
            raise EngineError(f"nftables refused a command: {message or 'no reason given'}")
        return (library.nft_ctx_get_output_buffer(context) or b"").decode(errors="replace")

    def close(self) -> None:
        self._library.nft_ctx_free(self._context)


def order(text: str) -> str:
    """Runs an nftables command atomically in this thread's network namespace, and returns its output. Raises EngineError."""
    with contextlib.closing(Session()) as session:
        return session.order(text)


class OwnTable:
    """The inet table of `mark`, which the kernel deletes when this process ends. Raises EngineError.

    Before Linux 5.12 it is an ordinary table, whose rules end with their lease.
    """

    def __init__(self, mark: str, body: str) -> None:
        refuse_foreign(mark)
        self._mark = mark
        self._session = Session()
        try:
            try:
                self._session.order(_table_definition("inet", mark, f" flags owner\n{body}"))
            except EngineError:
                self._session.order(_table_definition("inet", mark, body))
        except EngineError:
            self._session.close()
            raise

    def renew(self, seconds: float) -> None:
        self._session.order(renewal_command(self._mark, seconds))

    def close(self) -> None:
        with contextlib.suppress(EngineError), contextlib.closing(self._session):
            self._session.order(f"delete table inet {table_of(self._mark)}")


def table_of(mark: str) -> str:
    return f"{_OURS}_{mark}"


def table_comment(mark: str) -> str:
    return f"{_OURS} {mark} {state.state_id(state.root())}"


FAMILIES = ("inet", "netdev")


def read(mark: str) -> list[str]:
    """The tables of `mark`, as `nft list table` prints them: at most one of each family."""
    tables = []
    for family in FAMILIES:
        try:
            tables.append(order(f"list table {family} {table_of(mark)}"))
        except EngineError as error:
            if _GONE not in str(error):
                raise
    return tables


def marks() -> dict[str, str | None]:
    """Returns the marks of this namespace's tables, each with the id of its state directory, or None for a foreign table.
    Raises EngineError.
    """
    try:
        tables = nft_tables.tables()
    except OSError as error:
        raise EngineError(f"Can't list the tables of nftables: {error.strerror}.") from None
    named = ((table.name.removeprefix(f"{_OURS}_"), table) for table in tables if table.family)
    return {mark: _owner(table.comment, mark) for mark, table in named if mark != table.name}


def redirects() -> list[tuple[str, int, int]]:
    """Returns (mark, port, link proxy's port) for each redirection that chaosboard made in this thread's network."""
    unreadable = _unreadable_tables()
    readable = (mark for mark in marks() if table_of(mark) not in unreadable)
    rules = ((mark, re.search(r"dport (\d+) redirect to :(\d+)", "".join(read(mark)))) for mark in readable)
    return [(mark, int(rule[1]), int(rule[2])) for mark, rule in rules if rule]


def is_live(table: str) -> bool:
    """Whether the lease of a table, as `read` returns it, has not expired."""
    return bool(re.search(r"set live \{[^}]*elements = \{", table))


def packet_count(table: str) -> int:
    """The packets that the counters of a table have seen."""
    return sum(map(int, re.findall(r"\bcounter packets (\d+)", table)))


def is_ours(table: str, mark: str) -> bool:
    return owner(table, mark) is not None


def owner(table: str, mark: str) -> str | None:
    """The id of the state directory for which a table was made; None for a foreign one."""
    head = "\n".join(table.splitlines()[:4])
    comment = re.search(r'^\s*comment "(.*)"$', head, re.MULTILINE)
    return _owner(comment[1], mark) if comment else None


def _owner(comment: str, mark: str) -> str | None:
    ours = re.fullmatch(rf"{_OURS} {re.escape(mark)}(?: (\w+))?", comment)
    return (ours[1] or "") if ours else None


def make(mark: str, bodies: dict[str, str]) -> None:
    """Makes the tables of `mark`, by family, in place of existing ones.

    Raises Refused where one is foreign.
    """
    refuse_foreign(mark)
    name = table_of(mark)
    anew = "".join(f"delete table {_family(table)} {name}\n" for table in read(mark))
    order(anew + "".join(_table_definition(family, mark, body) for family, body in bodies.items()))


def _table_definition(family: str, mark: str, body: str) -> str:
    return f'table {family} {table_of(mark)} {{\n comment "{table_comment(mark)}"\n{body}\n}}\n'


def lease(seconds: float) -> str:
    """Returns the definition of the set `live`, whose expiry after `seconds` turns off the rules that use LEASED."""
    return f" set live {{ type mark; flags timeout; elements = {_element_with_timeout(seconds)} }}"


def renew(mark: str, seconds: float) -> None:
    """Extends the lease of the table of `mark` to `seconds` from now. Raises EngineError if the table is gone."""
    order(renewal_command(mark, seconds))


def renewal_command(mark: str, seconds: float) -> str:
    live = f"inet {table_of(mark)} live"
    return f"flush set {live}\nadd element {live} {_element_with_timeout(seconds)}"


def _element_with_timeout(seconds: float) -> str:
    whole, milliseconds = divmod(max(1, round(seconds * 1000)), 1000)
    return f"{{ 0 timeout {whole}s{milliseconds}ms }}"


def refuse_unreadable() -> None:
    """Raises Refused where libnftables would crash on a set in the namespace of this thread; see `nft_tables`."""
    if names := _unreadable_tables():
        raise Refused(
            f"libnftables of this host can't read the rules that a newer nftables wrote: {', '.join(sorted(names))}.",
            "Upgrade libnftables to version 1.1, or use the link proxy.",
        )


def _unreadable_tables() -> frozenset[str]:
    """Returns the names of other programs' tables with sets if libnftables crashes on them, or else none."""
    with contextlib.suppress(OSError, EngineError):
        with_sets = nft_tables.with_sets()  # first, since other faults make and delete their tables meanwhile
        ours = state.state_id(state.root())
        others = frozenset(
            table.name
            for table in nft_tables.tables()
            if table.name in with_sets and _owner(table.comment, table.name.removeprefix(f"{_OURS}_")) != ours
        )
        if others and _does_library_crash(os.stat("/proc/thread-self/ns/net").st_ino, others):
            return others
    return frozenset()


@functools.lru_cache(maxsize=256)
def _does_library_crash(namespace: int, tables: frozenset[str]) -> bool:
    """Returns whether libnftables crashes on these tables. A child process tries it once for each namespace and its
    tables.

    libnftables reads all rules again after any change, so it never ends while many faults renew their leases.
    """
    command = [sys.executable, "-I", "-S", "-c", _TRIAL]
    try:
        return subprocess.run(command, capture_output=True, timeout=_TRIAL_TIMEOUT).returncode < 0
    except subprocess.TimeoutExpired:
        return False


def refuse_foreign(mark: str) -> None:
    refuse_unreadable()
    if not all(is_ours(table, mark) for table in read(mark)):
        raise Refused(
            f"There is a table {table_of(mark)} in nftables that chaosboard did not make.",
            "See `nft list tables`.",
        )


def _family(table: str) -> str:
    return table.split()[1]


def drop(mark: str) -> None:
    """Deletes the tables of `mark`, but no foreign ones. Idempotent."""
    for table in read(mark):
        if not is_ours(table, mark) or "flags owner" in table:  # that one ends with its process
            continue
        try:
            nft_tables.delete(_family(table), table_of(mark))
        except OSError as error:
            raise EngineError(f"Can't delete the table {table_of(mark)}: {error.strerror}.") from None
