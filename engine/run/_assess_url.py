"""`assess URL`: finds the cluster behind one address, and asks before the first fault."""

import hashlib
import sys
from contextlib import suppress
from pathlib import Path

from engine import extras, inspection, text
from engine import state as files
from engine.assessment import Plan
from engine.assessment._cluster import planning as of_store
from engine.assessment.plan_parts import DEFECTS
from engine.errors import Refused
from engine.inspection._members import listing
from engine.json_object import Json
from engine.target.connection import read_url
from engine.wire.words import without_secrets

OF_APPLICATION = "For an application, run `chaosboard init URL`. For a cluster with an HTTP API, describe its requests in a file."


def is_url(source: object) -> bool:
    return "://" in str(source)


def shown(source: object) -> str:
    """Returns a URL without its password, and a file's name as it is."""
    return without_secrets(str(source)) if is_url(source) else str(source)


def file_of(url: str, state: Path) -> Path:
    """Where the nodes are kept for --resume. Another login or other client options still mean the same cluster."""
    scheme, _, rest = url.strip().partition("://")
    hosts = rest.rpartition("@")[2].partition("/")[0].partition("?")[0]
    (folder := state / "assessments").mkdir(parents=True, exist_ok=True)
    return folder / f"{hashlib.sha256(f'{scheme} {hosts}'.encode()).hexdigest()[:16]}.json"


def document(url: str, file: Path, *, is_resumed: bool) -> Json:
    """Returns what a file for `assess` would have. Raises BadInput or Refused."""
    if is_resumed:  # a node may be down now, and a search would miss it
        if not (stored := files.read(file)):
            raise Refused(f"Can't resume: {shown(url)} has not been assessed here.", "Leave out --resume.")
        return dict(stored)
    with suppress(ValueError):  # the search explains a wrong URL
        extras.install([read_url(url.strip())[0]])
    found = inspection.read_text(url)
    main = found.main
    if main is None or not (main.answers or main.missing):
        why = next(iter(found.problems.values()), "") if main is None else main.advice
        raise Refused(
            f"No server answers at {shown(url)}. {why}".rstrip(), "Check the address, and start the server."
        )
    if not of_store.is_store(main.service):
        raise Refused(
            f"{shown(url)} is not a database or broker that chaosboard can write to.", OF_APPLICATION
        )
    print(f"{main.service.name}: {main.service.kind}, {main.about}", *listing.lines(main), sep="\n")
    for problem in found.problems.values():
        print(f"note: {problem}", file=sys.stderr)
    print(flush=True)
    return {
        "target": main.service.name,
        "targets": [each.document() for each in found.services],
        "fail_on": DEFECTS,
    }


def confirm(plan: Plan, *, is_confirmed: bool) -> None:
    """Raises Refused unless the user agrees to the printed plan."""
    if is_confirmed or not plan.steps:
        return
    try:
        answer = input(f"Run these {text.count(len(plan.steps), 'step')} on {plan.entry}? [y/N] ")
    except EOFError:
        print()
        raise Refused(
            "Assessment not started: there is no terminal to ask.", "Add --yes to start it."
        ) from None
    except KeyboardInterrupt:
        answer = ""
    if answer.strip().lower() not in ("y", "yes"):
        raise Refused("Assessment not started.", "Answer y, or add --yes.")
