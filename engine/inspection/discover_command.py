"""The command `discover` prints the services on this host, in a file or at an address."""

import json
import os
import sys
from argparse import Namespace
from pathlib import Path

from engine import inspection
from engine.formats import text as words
from engine.inspection import access
from engine.inspection.members import listing
from engine.target import urls


def discover(arguments: Namespace) -> int:
    source, names_files = arguments.source, arguments.file or arguments.env_file or arguments.profile
    is_text = source and ("=" in source or (":" in source and source.rpartition(":")[2].isdecimal()))
    if source and (urls.is_argument(source) or (is_text and not os.path.exists(source))):
        found = inspection.read_text(urls.resolve_argument(source))
    elif source or names_files:
        found = inspection.read_files(
            Path(source or ".") if source or not arguments.file else None,
            arguments.file,
            environment=os.environ,
            env_files=arguments.env_file,
            profiles=arguments.profile,
        )
    else:
        found = inspection.discover()
    if (user := getattr(arguments, "ssh", None)) is not None:
        found = access.SshOption(user, is_confirmed=arguments.yes).in_discovery(found)
    if arguments.json:
        print(json.dumps(found.to_dict(), indent=1))
        return 0
    for discovered in found.services:
        _print_service(discovered)
    for name, problem in found.problems.items():
        print(f"{'note: ' if source or names_files else ''}{name}: {problem}", file=sys.stderr)
    if not (found.services or found.is_out_of_reach):
        print("No running services found.")
    if (
        found.main
        and user is None
        and not found.is_out_of_reach
        and (advice := access.next_command("discover", source, [found.main.service]))
    ):
        print(advice)
    return 0


def _print_service(discovered: "inspection.Discovered") -> None:
    service = discovered.service
    print(discovered.heading)
    print(*listing.lines(discovered), sep="\n")
    if "kubernetes" in service.selector and service.connection.path:
        print(f"  health path: {service.connection.path}")
    if discovered.other_ports:
        print(f"  other ports: {', '.join(map(str, discovered.other_ports))}")
    if discovered.health_paths:
        print(f"  health paths: {', '.join(discovered.health_paths)}")
    if service.depends_on:
        print(f"  depends on: {', '.join(service.depends_on)}")
    if discovered.elsewhere:
        print(f"  also names: {', '.join(discovered.elsewhere)}")
    if discovered.missing:
        print(f"  needs: {words.join(discovered.missing)}")
    if discovered.advice:
        print(f"  {discovered.advice}")
