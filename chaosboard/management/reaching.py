"""The service that `manage assess` names, and the options that say how its nodes are reached."""

import getpass
import sys
from argparse import Namespace

from django.db import DatabaseError
from django.urls import reverse

from apps import links, rights
from apps.dashboard.setup_stores import add_cluster
from apps.targets.access import remote_services
from apps.targets.models import Target
from apps.targets.names import find_row
from apps.targets.services import change_target
from engine.errors import BadInput, Problem, Refused, suggest
from engine.formats.text import count, join
from engine.inspection import access
from engine.run.commands import kubernetes_choice
from engine.target import urls


def find_service(arguments: Namespace, by: str) -> Target:
    """Returns the stored service, or adds the cluster behind a URL. Raises EngineError."""
    if urls.is_argument(arguments.file):
        kubernetes_choice.apply_options(arguments)
        target = _add_cluster(arguments, by)
        pods = target.selector.get("kubernetes", {})
        if arguments.image and arguments.image != pods.get("image") and not pods.get("agents"):
            print(
                f"warning: {target.label} doesn't use this image. Set it at {_edit_page(target)}",
                file=sys.stderr,
            )
        return target
    target = _find_stored(arguments.file)
    if given := [f"--{name}" for name in ("context", "image") if getattr(arguments, name)]:
        raise Refused(
            f"Can't use {join(given)}: {target.label} has its own Kubernetes settings.",
            f"Change them at {_edit_page(target)}",
        )
    return target


def _edit_page(target: Target) -> str:
    return links.absolute(reverse("targets:edit", args=[target.pk]))


def add_ssh_drivers(target: Target, arguments: Namespace, by: str) -> Target:
    """Saves a driver for each remote node of the application that has none, as the plan's page does.

    Returns the service as it is then. Raises EngineError.
    """
    rows = list(remote_services(target))
    before = [row.to_engine() for row in rows]
    hosts = {
        host
        for service in before
        for node, host in access.ssh_hosts(service).items()
        if not service.node(node).control
    }
    if unlisted := sorted(host for host in hosts if not rights.is_allowed_host(host)):
        raise Refused(
            f"SSH to {join(unlisted)} is not allowed yet.", f"Run `{rights.command_to_allow(unlisted)}`."
        )
    ssh = access.SshOption(arguments.ssh, is_confirmed=arguments.yes)
    for row, old, new in zip(rows, before, ssh.in_services(before), strict=True):
        if new != old:
            change_target(row, new.to_dict(), by, force=True)
            print(f"Saved the SSH drivers of {row.label}.")
    ssh.refuse_unreached(target.name)
    return _find_stored(target.label)


def _add_cluster(arguments: Namespace, by: str) -> Target:
    """Adds the cluster behind a URL as the first page does, so that its faults can use the agents."""
    url = urls.resolve_argument(arguments.file)
    try:
        url = urls.fill_placeholders(url, _ask_secret) if arguments.ask_password else url
    except ValueError as error:
        raise BadInput([Problem("", str(error))]) from None
    target, notes = add_cluster(url, by)
    print(f"Found {target.name} with {count(target.nodes.count(), 'node')}.")
    for note in notes:
        print(f"note: {note}", file=sys.stderr)
    return target


def _ask_secret(name: str) -> str:
    return (
        getpass.getpass(f"Enter the {name}: ") if sys.stdin.isatty() else sys.stdin.readline().rstrip("\r\n")
    )


def _find_stored(name: str) -> Target:
    try:
        names = list(Target.objects.values_list("name", flat=True))
    except DatabaseError:
        raise Refused(
            f"{name} is not a file, and chaosboard's database does not answer.",
            "Name a file, or start chaosboard.",
        ) from None
    target: Target | None = find_row(Target.objects.all(), name)
    if target is None:
        raise BadInput([Problem("", f"{name!r} is neither a file nor a service; {suggest(name, names)}")])
    return target
