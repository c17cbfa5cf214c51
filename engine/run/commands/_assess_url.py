"""`assess URL`: finds the cluster behind one address, and asks before the first fault."""

import hashlib
import os
import re
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

from engine import inspection
from engine import state as files
from engine.assessment import Plan
from engine.assessment.cluster import planning as of_store
from engine.assessment.plan_parts import DEFECTS
from engine.drivers.kubernetes import contexts
from engine.errors import BadInput, Problem, Refused
from engine.formats.json_object import Json
from engine.inspection.access import SshOption
from engine.inspection.checks import unreachable
from engine.inspection.members import listing
from engine.inspection.sources.kubernetes import Kubernetes
from engine.runtime import extras
from engine.target import Node, Target, urls

OF_APPLICATION = "For an application, run `chaosboard init URL`. For a cluster with an HTTP API, describe its requests in a file."


def is_url(source: object) -> bool:
    return urls.is_argument(str(source))


def without_password(source: object) -> str:
    """Returns a URL without its password, and any other argument as it is."""
    text = str(source)
    return urls.mask_secrets(text) if is_url(text) and not urls.is_reference(text) else text


def file_of(url: str, state: Path) -> Path:
    """Returns the file that keeps a cluster's nodes for --resume. The URL's login and options don't matter."""
    try:
        cluster = urls.cluster_of(url)
    except ValueError as error:
        raise BadInput([Problem("", str(error))]) from None
    (folder := state / "assessments").mkdir(parents=True, exist_ok=True)
    return folder / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"


def discover_document(
    url: str, file: Path, *, is_resumed: bool, ssh: SshOption | None = None, options: Sequence[str] = ()
) -> Json:
    """Discovers the cluster at the URL, and returns it as an application file's data. Raises BadInput or Refused.

    `options` are added to the command that a refusal suggests.
    """
    if is_resumed:  # a node may be down now, and a search would miss it
        if not (stored := files.read(file)):
            raise Refused(
                f"Can't resume: {without_password(url)} has not been assessed here.", "Leave out --resume."
            )
        return dict(stored)
    extras.install([kind := urls.kind_of(url)])
    found = inspection.discover_at(url)
    if found.is_out_of_reach:
        why = " ".join(found.problems.values())
        raise Refused(why if contexts.IN_CLUSTER in os.environ else f"{why} {shlex.join(options)}".rstrip())
    main = found.main
    if main is None or not (main.answers or main.missing):
        raise _refusal_for_no_answer(url, kind, found)
    if main.missing and any(one.service.connection.sentinel for one in found.services):
        example = f"redis+sentinel://:PASSWORD@{main.service.connection.url_hosts[0]}"
        raise Refused(
            "The servers of these Sentinels need the right password.", f"Enter a URL such as {example}."
        )
    if not of_store.is_store(main.service):
        raise Refused(
            f"{without_password(url)} is not a database or broker that chaosboard can write to.",
            OF_APPLICATION,
        )
    if ssh:
        found = ssh.in_discovery(found)
        ssh.refuse_unreached(main.service.name)
        main = found.main or main
    print(main.heading, *listing.lines(main), sep="\n", flush=True)
    for problem in filter(None, (*found.problems.values(), main.advice)):
        print(f"note: {problem}", file=sys.stderr)
    print(flush=True)
    return {
        "target": main.service.name,
        "targets": [each.document() for each in found.services],
        "fail_on": DEFECTS,
    }


def _refusal_for_no_answer(url: str, kind: str, found: inspection.Discovery) -> Refused:
    why = next(iter(found.problems.values()), "")
    if found.main:
        ports = Target("", tuple(Node(node.name, node.address) for node in found.main.service.nodes), "tcp")
        if len(unreachable(ports, with_faults=False)) < len(ports.nodes):
            remedy = "Check the scheme, the port and the options." if urls.is_store(kind) else OF_APPLICATION
            return Refused(
                f"The port of {without_password(url)} is open, but its check failed. {why}".rstrip(), remedy
            )
        if of_cluster := found.problems.get(Kubernetes.label):
            return Refused(f"No server answers at {without_password(url)}.", of_cluster)
        why = found.main.advice
    remedy = "Check the address, and start the server."
    if re.fullmatch(r"rediss? [\w-]+", urls.cluster_of(url)):  # django-redis names the primary as the host
        remedy += " For a primary of Sentinels, enter redis+sentinel://SENTINEL:26379/PRIMARY."
    return Refused(f"No server answers at {without_password(url)}. {why}".rstrip(), remedy)


def confirm(plan: Plan, *, is_confirmed: bool) -> None:
    """Raises Refused unless the user agrees to the printed plan."""
    if is_confirmed or not plan.steps:
        return
    steps = f"these {len(plan.steps)} steps" if plan.steps[1:] else "this step"
    try:
        answer = input(f"Run {steps} on {plan.entry}? [y/N] ")
    except EOFError:
        print()
        raise Refused(
            "Assessment not started: there is no terminal to ask.", "Add --yes to start it."
        ) from None
    except KeyboardInterrupt:
        answer = ""
    if answer.strip().lower() not in ("y", "yes"):
        raise Refused("Assessment not started.", "Answer y, or add --yes.")
