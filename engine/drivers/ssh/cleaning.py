"""The command `clean-hosts`, which removes chaosboard's files and processes from SSH hosts."""

import asyncio
import getpass
import json
import sys
from dataclasses import replace
from typing import Any

from engine.drivers.ssh import connections, engine_copy
from engine.drivers.ssh.host import connect
from engine.drivers.ssh.place import Place, import_asyncssh, place_at
from engine.errors import EngineError, Refused, Unreachable, raise_from_answer
from engine.formats.text import join
from engine.records.causes import Cause, cause_of


def clean_hosts(arguments: Any) -> int:
    connections.close_all()  # or else this process would count as a user of the hosts
    status = 0
    for host in dict.fromkeys(arguments.hosts):
        try:
            print(f"{host}: {asyncio.run(_clean(place_at(host, arguments.ssh, folder=arguments.folder)))}")
        except (EngineError, OSError, import_asyncssh().Error) as error:
            print(f"{host}: not cleaned. {error}", file=sys.stderr)
            status = 1
    return status


async def _clean(place: Place) -> str:
    """Rolls back all faults on the host, removes chaosboard's files there, and returns a summary."""
    async with await connect(place) as connection:
        host = await engine_copy.describe(connection, replace(place, sudo=True))
        kept = host["kept"]
        if not any(name in ("state", "root") or name.lstrip(".").startswith("engine-") for name in kept):
            return "nothing to remove."
        copy = await _install(connection, replace(place, sudo="root" in kept), host)
        if "root" in kept and "state" in kept:
            await _run_cleanup(connection, place, replace(copy, sudo=[], password=""), "state")
        removed = await _run_cleanup(
            connection, place, copy, "root" if "root" in kept else "state", "--remove"
        )
    uploaded = set() if copy.name in kept else {f"{host['folder']}/{copy.name}"}
    if not (paths := [path for path in removed if path not in uploaded]):
        return "nothing to remove."
    return f"removed {join(paths)} ({sum(removed[path] for path in paths) / 2**20:.1f} MiB)."


async def _install(connection: Any, place: Place, host: engine_copy.HostFacts) -> engine_copy.Copy:
    """Copies the engine to the host. In a terminal, it asks for sudo's password if one is needed."""
    try:
        return await engine_copy.install(connection, place, host)
    except Refused as error:
        if cause_of(error.message) is not Cause.SUDO_PASSWORD or not sys.stdin.isatty():
            raise
    password = await asyncio.to_thread(getpass.getpass, f"Password for sudo on {place}: ")
    return await engine_copy.install(connection, replace(place, password=password), host)


async def _run_cleanup(
    connection: Any, place: Place, copy: engine_copy.Copy, *arguments: str
) -> dict[str, int]:
    """Prints the faults that were rolled back, and returns the sizes of the removed paths."""
    done = await (await copy.start(connection, "engine.undo._host_folder", *arguments)).wait()
    if done.exit_status != 0:
        raise Unreachable(f"chaosboard's engine failed there: `{engine_copy.last_line(done.stderr)}`.")
    answer = json.loads(engine_copy.last_line(done.stdout))
    for fault in answer.get("faults", ()):
        print(f"{place}: {fault}")
    raise_from_answer(answer)
    return dict(answer["removed"])
