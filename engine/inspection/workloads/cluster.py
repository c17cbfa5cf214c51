"""Reads a cluster as far as the credentials may, and notes each right that they lack."""

import json
import os
import time
from collections.abc import Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor

from engine.drivers.kubernetes import answers, api, pods
from engine.errors import Refused, Unreachable
from engine.formats.text import join
from engine.inspection.formats.reading import Field, join_names
from engine.inspection.workloads import variables
from engine.inspection.workloads.variables import Reference

NAMESPACES = "CHAOSBOARD_DISCOVERY_NAMESPACES"  # in the environment; all if not set
MAX_PARALLEL = 8  # requests
PATIENCE = 5.0  # seconds after which no more ConfigMaps and Secrets are asked for; a source has 10
LOSSES = {
    "services": "Entry addresses are missing",
    "configmaps": "Dependencies may be missing",
    "secrets": "Dependencies may be missing",
}


def allowed_namespaces() -> list[str]:
    """Returns the namespaces that discovery may read, or [] if it may read all."""
    return [name for text in os.environ.get(NAMESPACES, "").split(",") if (name := text.strip())]


class Cluster:
    def __init__(self, only: str = "", is_patient: bool = False, /, **backend: str) -> None:
        """Reads the namespace `only`, or else all that are allowed."""
        self._api = api.Api(**backend, quick=not is_patient)
        self._end = time.monotonic() + PATIENCE
        allowed = allowed_namespaces()
        self._namespaces = [only] if only and (not allowed or only in allowed) else allowed
        self._denied: dict[tuple[str, str], set[str]] = {}  # the namespaces, by verb and resource
        self._data: dict[tuple[Reference, str], dict[str, str]] = {}
        self._unread: set[str] = set()

    def every(self, resource: str) -> list[answers.Object]:
        """Lists all objects of a resource in the allowed namespaces. Raises Unreachable."""
        with ThreadPoolExecutor(MAX_PARALLEL) as pool:
            lists = pool.map(lambda namespace: self._list(resource, namespace), self._namespaces or [""])
        return [i for items in lists for i in items if not pods.why_not_namespace(i["metadata"]["namespace"])]

    def _list(self, resource: str, namespace: str) -> list[answers.Object]:
        try:
            return self._api.every(answers.Place(resource, namespace))
        except Refused:
            self._denied.setdefault(("list", resource), set()).add(namespace)
            return []

    def load(self, wanted: Iterable[tuple[Reference, str]]) -> None:
        """Gets these ConfigMaps and Secrets, each in its namespace. No other is read."""
        with ThreadPoolExecutor(MAX_PARALLEL) as pool:
            list(pool.map(lambda each: self._load(*each), sorted(wanted)))

    def _load(self, reference: Reference, namespace: str) -> None:
        kind, name = reference
        resource = f"{kind.lower()}s"
        if time.monotonic() > self._end:
            self._unread.add(name)
            return
        try:
            item = self._api.get(answers.Place(resource, namespace, name))
            self._data[reference, namespace] = variables.data_of(kind, Field(item))
        except Refused:
            self._denied.setdefault(("get", resource), set()).add(namespace)
        except Unreachable:
            self._unread.add(name)

    def data(self, reference: Reference, namespace: str) -> Mapping[str, str]:
        return self._data.get((reference, namespace), {})

    @property
    def problem(self) -> str:
        """Returns what could not be read and which rights are missing, or "" if all was read."""
        by_loss: dict[tuple[str, str], list[str]] = {}
        for (verb, resource), namespaces in self._denied.items():
            loss = LOSSES.get(resource, "Services are missing")
            by_loss.setdefault((loss, _describe_namespaces(namespaces)), []).append(f"{verb} {resource}")
        notes = [
            f"{loss}: the credentials may not {join(sorted(rights))} {where}."
            for (loss, where), rights in by_loss.items()
        ]
        if notes:
            roles = {f"chaosboard-{'secrets' if what == 'secrets' else 'view'}" for _, what in self._denied}
            is_everywhere = any("" in namespaces for namespaces in self._denied.values())
            narrow = f", or name your namespaces in {NAMESPACES}" if is_everywhere else ""
            notes.append(f"Grant the rights of {join(sorted(roles))}{narrow}.")
        if self._unread:
            notes.append(
                f"Dependencies may be missing: reading {join_names(sorted(self._unread))} timed out."
            )
        return " ".join(notes)


def _describe_namespaces(namespaces: Collection[str]) -> str:
    if "" in namespaces:
        return "in all namespaces"
    noun = "namespaces" if len(namespaces) > 1 else "namespace"
    return f"in {noun} {join_names(sorted(namespaces))}"


def as_field(item: answers.Object) -> Field:
    """Returns an API object as a Field, with its numbers as texts as in a manifest."""
    return Field(json.loads(json.dumps(item), parse_int=str, parse_float=str))
