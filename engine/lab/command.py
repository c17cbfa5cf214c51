"""`python -m engine lab up|list|down|enter`: real systems on a network of their own, as targets for faults."""

import argparse
import json
import os
import sys
from functools import partial
from pathlib import Path
from typing import Any

from engine.errors import BadInput, EngineError, Problem
from engine.formats import document
from engine.formats.json_object import Json
from engine.lab import CannotRun, fetching, labs, loopback, programs, records
from engine.lab.records import Record
from engine.lab.segment import CLIENTS
from engine.lab.spaces import space
from engine.parameters import build
from engine.runtime.installation import ENGINE

EMPTY = "empty"


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(do=lambda options: options.lab(options))
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    _add_subcommands(commands)
    for command in commands.choices.values():
        command.add_argument("--state", type=Path, default=argparse.SUPPRESS, help="the state directory")


def _add_subcommands(commands: Any) -> None:
    command = commands.add_parser(
        "up", help="start a system, by default with a network namespace for each node"
    )
    command.add_argument("system", help=f"etcd, valkey, …, or {EMPTY}: nodes without servers")
    command.add_argument("--name", help="name of the lab; default: the system's name")
    command.add_argument("--nodes", type=int, help="number of nodes; default: depends on the system")
    command.add_argument("--without-root", action="store_true", help="use a user namespace, even as root")
    command.add_argument(
        "--set", action="append", default=[], metavar="NAME=VALUE", help="a parameter of the system"
    )
    command.add_argument(
        "--loopback", action="store_true", help="on loopback, without namespaces; stays until Ctrl-C"
    )
    command.add_argument(
        "--links", action="store_true", help="as --loopback, with link proxies for network faults"
    )
    command.add_argument(
        "--stay", action="store_true", help="keep running, and end the lab when this command ends"
    )
    command.add_argument("--json", action="store_true", help="print the services as JSON, and nothing else")
    command.set_defaults(lab=up)
    command = commands.add_parser("systems", help="list the systems, and the packages that this host lacks")
    command.set_defaults(lab=systems)
    command = commands.add_parser("fetch", help="get the programs that this host lacks for a system")
    command.add_argument("system", help="as for up")
    command.add_argument(
        "--into", type=Path, metavar="FOLDER", help="default: programs in the state directory"
    )
    command.set_defaults(lab=fetch)
    command = commands.add_parser("list", help="list the running labs, and clean up after dead ones")
    command.set_defaults(lab=list_)
    command = commands.add_parser("down", help="end a lab, and all that runs in it")
    command.add_argument("name", nargs="?", help="default: all labs")
    command.set_defaults(lab=down)
    command = commands.add_parser("enter", help="run a command inside a lab, where its clients are")
    command.add_argument("name", help="name of the lab")
    command.add_argument("--at", default=CLIENTS, metavar="NODE", help="run it in the network of this node")
    command.add_argument("command", nargs="+", metavar="COMMAND", help="after --")
    command.set_defaults(lab=enter)


def up(options: Any) -> int:
    names, system = _parse_system_options(options)
    name = options.name or options.system
    if system:
        _fetch_jars(options.system, programs.folder())
    if options.loopback or options.links:
        if system is None:
            raise BadInput([Problem("--loopback", f"applies only to systems, not to {EMPTY}")])
        loopback.up(
            options.state.absolute(), name, options.system, system[options.system], linked=options.links
        )
        return 0
    with_root = os.geteuid() == 0 and not options.without_root
    record, keeper = labs.up(
        options.state.absolute(), name, system, names, with_root=with_root, leash=options.stay
    )
    _print_lab(record, options.json)
    if options.stay:
        try:
            keeper.wait()
        except KeyboardInterrupt:
            labs.down(record)
    return 0


def fetch(options: Any) -> int:
    from engine.lab.systems import REGISTRY

    _fetch(REGISTRY.get(options.system, "system").missing(), options.into or programs.folder())
    return 0


def _fetch_jars(system: str, folder: Path) -> None:
    """Fetches the system's missing Java programs with Maven, since no package has them."""
    from engine.lab.systems import REGISTRY

    _fetch([program for program in REGISTRY.get(system, "system").missing() if program.maven], folder)


def _fetch(wanted: list[programs.Program], folder: Path) -> None:
    if errors := fetching.fetch(wanted, folder.absolute(), partial(print, file=sys.stderr, flush=True)):
        raise CannotRun(" ".join(errors.values()))


def _parse_system_options(options: Any) -> tuple[list[str], Json | None]:
    """The names of the nodes, and the system as a document has it; raises BadInput."""
    if options.nodes is not None and options.nodes < 1:
        raise BadInput([Problem("--nodes", "must be at least 1")])
    if options.system == EMPTY:
        return [f"n{i + 1}" for i in range(options.nodes or 3)], None
    from engine.lab.systems import REGISTRY  # they need clients that not every host has

    params = dict(_parse_setting(setting) for setting in options.set)
    if options.nodes is not None:
        params["nodes"] = options.nodes
    system = build(REGISTRY.get(options.system, "system"), params, "system")
    return [f"n{i + 1}" for i in range(system.seats)], {options.system: params}


def _parse_setting(text: str) -> tuple[str, Any]:
    name, equals, value = text.partition("=")
    if not equals:
        raise BadInput([Problem("--set", f"{text!r} is not NAME=VALUE, as in balancer=nginx")])
    return name, value


def _print_lab(record: Record, as_json: bool) -> None:
    if as_json:
        print(json.dumps(record.documents, indent=1), flush=True)
        return
    print(f"The lab {record.name} is up on {record.network}.")
    for name, seat in record.seats.items():
        print(f"  {name:<10}{seat['address']}")
    if record.documents:
        file = Path(record.folder, "targets.yaml")
        text = document.dump({"targets": record.documents})
        file.write_text(text)
        print(f"\n{text}\nSaved in {file}, for experiments and chaosboard.")
    if not record.root:
        print(f"Its addresses are reachable only inside the lab: {ENGINE} lab enter {record.name} -- COMMAND")
    print(f"End it with: {ENGINE} lab down {record.name}", flush=True)


def systems(options: Any) -> int:
    print(loopback.describe_systems())
    return 0


def list_(options: Any) -> int:
    root = options.state.absolute()
    for name in labs.clear(root):
        print(f"{name}: no longer running, and now cleaned up")
    running = records.all_of(root)
    for record in running:
        what = record.system or EMPTY
        ready = "" if record.ready else ", coming up"
        way = "as root" if record.root else "without root"
        print(f"{record.name}: {what}, {len(record.seats) - 1} nodes on {record.network}, {way}{ready}")
    on_loopback = loopback.all_of(root)
    for lab in on_loopback:
        kept = "" if lab.alive else "; its command was killed, so end it with lab down"
        print(f"{lab.name}: {lab.system} on loopback{', behind links' if lab.linked else ''}{kept}")
    if not running and not on_loopback:
        print("No lab is up.")
    return 0


def down(options: Any) -> int:
    root = options.state.absolute()
    on_loopback = [lab for lab in loopback.all_of(root) if options.name in (None, lab.name)]
    for lab in on_loopback:
        loopback.down(root, lab)
        print(f"{lab.name}: gone")
    wanted = records.all_of(root)
    if options.name:
        wanted = [] if on_loopback else [records.named(root, options.name)]
    for record in wanted:
        labs.down(record)
        print(f"{record.name}: gone")
    if not wanted and not on_loopback:
        print("No lab is up.")
    return 0


def enter(options: Any) -> int:
    record = records.named(options.state.absolute(), options.name)
    if options.at not in record.seats:
        raise EngineError(
            f"The lab {record.name} has no node {options.at}.", f"Choose from: {', '.join(record.seats)}."
        )
    argv = [*space(record, options.at).entered(), *options.command]
    sys.stdout.flush()
    os.execvp(argv[0], argv)
