"""Keeps chaosboard from starting a former leader as a writable one after a follower was promoted in its place.

In doubt the node stays down: if a follower does not answer, or if its host has not been told what they answered.
Under a manager that demotes former leaders, the node starts unchanged: see `engine.managers.Demoter`.
A remote host can't log in to the store. It reads the node's `_answers`, and is told which follower was `promoted`.
"""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from engine import kinds, managers
from engine.drivers.shared.roles import Roles, ask_or_none, roles_of
from engine.errors import EngineError, Refused
from engine.formats.text import count, join
from engine.host import local_servers, processes
from engine.host.local_servers import LocalServer
from engine.target import Node, normalize_address, split_address
from engine.target.capabilities import Captured, ReadBack

__all__ = [
    "ask_for_remote",
    "ask_succession",
    "awaits_answer",
    "demote_started",
    "note_succession",
    "read_back_remote",
]

NO_CONTACT = "Its host has lost contact with chaosboard, and can't tell whether a follower was promoted."


def capture(node: Node, peers: Sequence[Node], pid: int) -> Captured:
    """Records what a safe restart needs: the node's data directory and, for a leader, its followers."""
    captured: Captured = {}
    if server := local_servers.of_process(pid):
        relatives = [str(other.data) for other in server.find_relatives()]
        captured = {"data_directory": str(server.data), "relatives": relatives}
    if node._answers is None:
        return captured | _ask_followers(node, peers)
    return captured | ({"led": {**node._answers["led"], "is_told": True}} if "led" in node._answers else {})


def ask_for_remote(node: Node, peers: Sequence[Node]) -> Captured:
    """Returns the answers that `capture` and `refuse_unseen_standbys` need on the node's host."""
    answers = {} if node.connection.manager else _ask_followers(node, peers)
    if "led" in answers and (cls := roles_of(node.kind)):
        answers["standbys"] = cls(node.connection).count_standbys(node.own_address)
    return answers


def _ask_followers(node: Node, peers: Sequence[Node]) -> Captured:
    """Returns the node's followers under `led` if it leads and no manager would demote it, or else {}."""
    if cls := roles_of(node.kind):
        roles, names = cls(node.connection), {peer.own_address: peer.name for peer in peers}
        with contextlib.suppress(EngineError, ImportError):
            if roles.leads(node.own_address) and not managers.would_demote(node, peers):
                followers = roles.followers(node.own_address, list(names))
                called = {address: names.get(address, address) for address in followers}
                return {"led": {"kind": node.kind, "followers": called, **roles.captured}}
    return {}


def refuse_unseen_standbys(node: Node, pid: int, captured: Captured) -> None:
    """Raises Refused for a primary with a standby whose promotion would go unnoticed."""
    if unseen := captured.get("led", {}).get("unseen"):
        raise _unchecked_standbys_error(node, unseen)
    server = local_servers.of_process(pid)
    if server is None or server.is_standby():
        return
    standbys = server.count_senders(pid)
    if not standbys:
        return
    told = node._answers
    counted = _count_standbys(node, server) if told is None else told.get("standbys")
    if counted is not None:
        standbys = counted
    seen = {other.read_port() for other in server.find_relatives() if other.is_standby()}
    for address in captured.get("led", {}).get("followers", ()):
        host, port = split_address(address)
        seen.add(str(port) if processes.is_local(host) else address)
    if standbys > len(seen):
        raise _unchecked_standbys_error(node, standbys - len(seen))


def _count_standbys(node: Node, server: LocalServer) -> int | None:
    """Counts the standbys in the running server's own protocol, as the service's type may be plain TCP."""
    cls = roles_of(server.kind)
    return cls(node.connection).count_standbys(node.own_address) if cls else None


def _unchecked_standbys_error(node: Node, standbys: int) -> Refused:
    return Refused(
        f"{node.name} could come back as a second primary: {count(standbys, 'standby')} can't be checked.",
        "Add all standbys to the service, or set restart_command.",
    )


def safe_start_command(captured: Captured, argv: list[str] | None) -> list[str] | None:
    """Returns a start command that makes no second leader. `argv` is None if it can't be changed.

    Raises Refused where the node must stay down.
    """
    led, server = captured.get("led"), _find_server(captured)
    if server and server.is_standby():
        return argv
    if led:
        cls = roles_of(led["kind"])
        if cls is None:
            raise Refused(
                f"Can't check the node's followers: the service type {led['kind']} is unknown.",
                "Install its plug-in.",
            )
        argv = _adapt_to_successor(captured, cls.of(led), led["followers"], argv)
    if server and (promoted := server.find_successor(captured.get("relatives", ()))):
        raise _second_primary_error(f"the server of {promoted.data}")
    return argv


def _adapt_to_successor(
    captured: Captured, roles: Roles, followers: dict[str, str], argv: list[str] | None
) -> list[str] | None:
    """Returns the command that follows a promoted follower, if any. Raises Refused if the node must stay down."""
    if roles.rejoins:
        return argv
    succession = captured if "is_told" in captured["led"] else ask_succession(captured)
    if succession.get("doubt") and not captured.get("still_runs"):
        raise Refused(
            succession["doubt"],
            "The rollback continues once the followers can be asked. If none was promoted, you can start the node by hand.",
        )
    leader = succession.get("promoted", "")
    changed = roles.arguments(argv, leader) if argv else None
    if leader and changed is None and kinds.facts_of(captured["led"]["kind"]).stays_leader:
        raise _second_primary_error(followers[leader])
    captured["follows"] = followers[leader] if leader and changed else ""
    captured["to_demote_for"] = leader if changed is None and "is_told" not in captured["led"] else ""
    return changed


def ask_succession(captured: Captured) -> Captured:
    """Asks who took over. Returns the `promoted` follower's address, and a `doubt` if some are silent."""
    led, silent = captured["led"], []
    if (cls := roles_of(led["kind"])) and not (roles := cls.of(led)).rejoins:
        held = [normalize_address(address) for address in captured.get("held", ())]
        for address, name in led["followers"].items():
            if leads := ask_or_none(roles.leads, address):
                return {"promoted": address, "doubt": ""}
            if leads is None and normalize_address(address) not in held:
                silent.append(name)
    verb = "does" if len(silent) == 1 else "do"
    doubt = f"{join(silent)} {verb} not answer, and may have been promoted." if silent else ""
    return {"promoted": "", "doubt": doubt}


def note_succession(captured: Captured, succession: Captured | None) -> None:
    """Stores which follower was promoted, for one rollback attempt on a remote host. Answers go stale."""
    led = captured["led"]
    if "is_told" in led and led["followers"]:
        captured |= succession or {"doubt": NO_CONTACT}


def awaits_answer(captured: Captured) -> bool:
    """Returns whether a remote host keeps its node down until it learns if a follower was promoted."""
    return bool(captured.get("doubt")) and "left_down" in captured


def demote_started(captured: Captured, node: Node, started: ReadBack) -> ReadBack:
    """Makes a restarted former leader follow its successor, if its start command could not do that."""
    leader = captured.get("to_demote_for")
    return _demote(captured["led"], leader, node, started) if leader and started.gone else started


def read_back_remote(captured: Captured, node: Node, started: ReadBack) -> ReadBack:
    """Checks that a node which runs on its host is not a second leader, and demotes it where that is possible.

    A supervisor or a person may have started it, or that host could not change the node's command.
    """
    if started.gone and captured["promoted"]:
        return _demote(captured["led"], captured["promoted"], node, started)
    return read_back(captured, started)


def _demote(led: Captured, leader: str, node: Node, started: ReadBack) -> ReadBack:
    """Makes a restarted node follow `leader` if it still leads, and adds the result to the rollback check."""
    if (cls := roles_of(led["kind"])) is None:
        return started
    roles, name = cls.of(led), led["followers"][leader]
    try:
        if not roles.leads(node.own_address):
            return started
        if roles.make_follow(node.own_address, leader):
            return replace(started, text=f"{started.text}; chaosboard made it a replica of {name}")
    except EngineError as error:
        if kinds.facts_of(
            led["kind"]
        ).stays_leader:  # its host starts it only as a follower, or through a manager
            return started
        return ReadBack(False, f"{started.text}, but may be a second primary. {error}", returning=True)
    return ReadBack(False, f"{started.text}, but is a second primary beside {name}. Rejoin it as a standby.")


def read_back(captured: Captured, node: ReadBack) -> ReadBack:
    """Extends a restarted leader's rollback check: it is back only once it has rejoined its cluster."""
    led = captured.get("led")
    cls = roles_of(led["kind"]) if led and "is_told" not in led and node.gone and not node.untouched else None
    if cls is None or not (roles := cls.of(captured["led"])).rejoins:
        return node
    try:
        member = roles.rejoined()
    except EngineError as error:
        member = ReadBack(False, str(error).rstrip("."), returning=True)
    text = f"{node.text}, {'and' if member.gone else 'but'} {member.text}"
    return replace(node, gone=member.gone, text=text, returning=member.returning)


def _find_server(captured: Captured) -> LocalServer | None:
    folder = captured.get("data_directory") or (captured.get("how") or {}).get("cwd")
    return local_servers.of_data(Path(folder)) if folder else None


def _second_primary_error(leader: str) -> Refused:
    return Refused(
        f"{leader} was promoted, so this node would be a second primary.",
        "Rejoin it as a standby.",
    )
