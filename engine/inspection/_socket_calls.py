"""Which processes call each other over Unix sockets, by open connections and by the configuration of web servers."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from engine.errors import EngineError
from engine.host import processes
from engine.host.network import listening
from engine.host.network.listening import Server
from engine.host.sockets import socket_owners, unix_sockets
from engine.inspection.dependency_settings import web_backends
from engine.inspection.endpoint import Endpoint


def find_calls(
    servers: Sequence[Server], workers: Sequence[Server], is_offered: Callable[[Server], bool]
) -> dict[int, set[int]]:
    """Returns the main processes that each server or worker calls over Unix sockets, by pid. Those found are followed
    too.
    """
    sockets = unix_sockets.here()
    listeners = {each.key: each for each in sockets if each.listens}
    called = {each.peer: listeners[each.key] for each in sockets if each.peer and each.key in listeners}
    holders: dict[int, list[int]] = {}
    calls: dict[int, set[int]] = {}
    waiting = [each.pid for each in (*servers, *workers) if each.pid]
    for pid in waiting:
        family = [pid]
        with suppress(EngineError):
            family += processes.descendants(pid)
        held = (inode for member in family for inode in socket_owners.sockets_of(member))
        reached = {called[inode] for inode in held if inode in called}
        for path in web_backends.sockets_of(pid):
            reached |= {
                each for each in listeners.values() if web_backends.is_same_socket(pid, path, each.path)
            }
        if reached and not holders:
            holders = socket_owners.holders(socket_owners.pids())
        mains = {_eldest(holders.get(each.inode, [])) for each in reached} - {0, *family}
        calls[pid] = {
            main
            for main in mains
            if is_offered(listening.of_process(main))
            and not listening.is_protected(main, processes.holders())
        }
        waiting += sorted(calls[pid] - set(waiting))
    return calls


def _eldest(pids: Sequence[int]) -> int:
    """Returns the pid with the fewest ancestors, or 0. It skips pid 1, since systemd also holds an activated socket."""
    return min(
        (pid for pid in pids if pid > 1), key=lambda pid: (len(processes.ancestors(pid)), pid), default=0
    )


def add_calls(endpoint: Endpoint, calls: Mapping[int, set[int]]) -> Endpoint:
    """Returns the endpoint with these calls, and with the name by which others call it."""
    pid = int(endpoint.member) if endpoint.noun == "pid" else 0
    is_called = any(pid in called for called in calls.values())
    return replace(
        endpoint,
        calls=endpoint.calls | {f"pid {other}" for other in calls.get(pid, ())},
        known_at=(*endpoint.known_at, *[f"pid {pid}"] * is_called),
    )
