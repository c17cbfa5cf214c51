"""Withholds what a finding quotes of a service's logs and code. Neutral names can't hide such text."""

from collections.abc import Collection

from engine.assessment import rules
from engine.json_object import Json

WITHHELD = "Only the team of the service sees its logs and code."
LISTS = ("findings", "unconfirmed", "fixed")  # the keys of a report that hold findings


def of_report(stored: Json, seen: Collection[str]) -> Json:
    return stored | {key: [of_finding(one, seen) for one in stored[key]] for key in LISTS if key in stored}


def of_finding(stored: Json, seen: Collection[str]) -> Json:
    """Keeps only what comes from the services that are named in `seen`."""
    service, evidence = stored["service"], stored.get("evidence", ())
    hidden = [excerpt for excerpt in evidence if (excerpt.get("service") or service) not in seen]
    if service in seen and not hidden:
        return stored
    shown = stored | {"evidence": [excerpt for excerpt in evidence if excerpt not in hidden], "cause": ""}
    if stored.get("library"):  # any excerpt may have named it, and its fix names it too
        usual = getattr(rules.named(stored["kind"]), "fix", "")
        shown |= {"library": "", "fix": usual.format(service=service, dependency=stored["dependency"])}
    if service not in seen or any(excerpt["type"] != "response" for excerpt in hidden):
        has_details = hidden or stored.get("location") or stored.get("missing")
        shown |= {"location": None, "missing": WITHHELD if has_details else ""}
    return shown
