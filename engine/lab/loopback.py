"""Labs on this machine's loopback network, for machines without namespaces; optionally behind link proxies."""

import os
import signal
import time
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from engine import proxy, state
from engine.errors import EngineError, Refused, Unreachable
from engine.formats import document
from engine.formats.json_object import Json
from engine.host import marked, processes
from engine.lab import records
from engine.lab.cluster import STOP_GRACE, Cluster, servers_in
from engine.lab.links import end_proxy
from engine.lab.systems import REGISTRY, System
from engine.parameters import build
from engine.runtime.installation import ENGINE

IDLE_SLEEP = 1.0  # seconds; the command only waits to be interrupted
STOP_TIMEOUT = 20.0  # seconds for the command of a lab to stop its servers and end
FILE = "loopback.json"  # in the folder of the lab, as long as it exists


@dataclass(frozen=True)
class LoopbackLab:
    """A lab as FILE keeps it: `command` is the process that started it and waits for Ctrl-C.

    `links` are the addresses of its link proxies; `proxy` tells whether the process of these was started for it.
    """

    name: str
    system: str
    directory: str
    linked: bool
    command: processes.Identity
    proxy: bool = False
    links: tuple[str, ...] = ()

    @property
    def alive(self) -> bool:
        """Returns whether the `lab up` process that keeps this lab still runs."""
        return processes.status(self.command) != "gone"


def up(root: Path, name: str, kind: str, params: Json, *, linked: bool) -> None:
    """Starts a system, prints where it is, and keeps it until this process is interrupted; raises EngineError."""
    system: System = build(REGISTRY.get(kind, "system"), params, "system")
    folder = records.folder(root) / name
    if any(lab.name == name for lab in all_of(root)) or (folder / records.FILE).exists():
        raise Refused(f"A lab called {name} already exists.", f"End it: {ENGINE} lab down {name}")
    cluster = Cluster(system, folder / "loopback", root, name=name, linked=linked)
    for number in (signal.SIGINT, signal.SIGTERM):  # a shell lets background processes ignore SIGINT
        signal.signal(number, _raise_keyboard_interrupt)
    lab = LoopbackLab(name, kind, str(cluster.directory), linked, processes.identity(os.getpid()))
    state.write(folder / FILE, asdict(lab))
    try:
        cluster.start()
        if links := cluster.site.links:
            lab = replace(lab, links=tuple(door.listen for door in links.doors), proxy=links.started)
            state.write(folder / FILE, asdict(lab))
        _print_cluster(cluster)
        while True:
            time.sleep(IDLE_SLEEP)
    except KeyboardInterrupt:
        print("Stopping it.", flush=True)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        with suppress(KeyboardInterrupt):
            cluster.stop()
        (folder / FILE).unlink(missing_ok=True)


def _raise_keyboard_interrupt(*_: Any) -> None:
    raise KeyboardInterrupt


def all_of(root: Path) -> list[LoopbackLab]:
    """The labs on loopback, also those whose command was killed."""
    documents = (state.read(path) for path in sorted(records.folder(root).glob(f"*/{FILE}")))
    return [LoopbackLab(**document) for document in documents if document]


def down(root: Path, lab: LoopbackLab) -> None:
    """Ends a lab through its command, or, where that was killed, by the marks of its servers. Raises EngineError."""
    if lab.alive:
        with suppress(ProcessLookupError):
            os.kill(lab.command["pid"], signal.SIGTERM)
    end = time.monotonic() + STOP_TIMEOUT
    while lab.alive:
        if time.monotonic() > end:
            raise EngineError(f"The process that runs the lab {lab.name} did not exit.", "End it by hand.")
        time.sleep(0.02)
    marked.stop_all(lambda: servers_in(Path(lab.directory)), STOP_GRACE)
    _close_links(root, lab)
    (records.folder(root) / lab.name / FILE).unlink(missing_ok=True)


def _close_links(root: Path, lab: LoopbackLab) -> None:
    """Closes the lab's links, and ends the link proxy if it was started for them and has no others."""
    try:
        for listen in lab.links:
            with suppress(EngineError):
                proxy.call(root, {"do": "close", "listen": listen})
        if lab.proxy and not proxy.call(root, {"do": "hello"})["links"]:
            end_proxy(root)
    except Unreachable:
        return  # no proxy, no links


def _print_cluster(cluster: Cluster) -> None:
    print(f"{cluster.name} is up on loopback.")
    width = max(10, *(len(server.name) + 2 for server in cluster.servers))
    for server in cluster.servers:
        behind = f" before {server.behind}" if server.behind not in ("", server.address) else ""
        print(f"  {server.name:<{width}}{server.address or 'no port'}{behind}, pid {server.pid}")
    if cluster.site.links:
        print(f"Link proxies are between {cluster.system.linked}.")
    file = cluster.directory / "targets.yaml"
    file.write_text(document.dump({"targets": cluster.documents()}))
    print(f"Services saved in {file}, for experiments and chaosboard. Runs until Ctrl-C.", flush=True)


def describe_systems() -> str:
    """All systems, each with the programs that this machine has or lacks for it, as text."""
    lines = []
    for name, cls in REGISTRY:
        lines.append(f"{name:<12}{(cls.__doc__ or '').strip()}")
        if missing := cls.missing():
            lines += [f"{'':<12}not on this machine: {program.name}; {program.remedy}" for program in missing]
        else:
            programs = ", ".join(filter(None, (program.find() for program in cls.needs)))
            lines.append(f"{'':<12}here: {programs or 'all that it needs'}")
        lines.append(f"{'':<12}link proxies, without namespaces: between {cls.linked}")
    return "\n".join(lines)
