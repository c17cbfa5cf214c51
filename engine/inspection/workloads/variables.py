"""The environment and the arguments of a container, as its kubelet would make them."""

import base64
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property

from engine.inspection.formats.reading import Field
from engine.inspection.workloads.hosts import Named, named_hosts

MAX_LENGTH = 4000  # characters of a value; a longer one is a file or a certificate
MAX_CHARACTERS = 5_000_000  # of all containers together
KINDS = {"configMap": "ConfigMap", "secret": "Secret"}
_REFERENCE = re.compile(r"\$\$|\$\(([\w.-]+)\)")

Reference = tuple[str, str]  # ConfigMap or Secret, and its name


@dataclass
class Settings:
    """A container's variables and arguments. `shared` came by envFrom, often from a ConfigMap that others use too, and
    `own` overrides it.
    """

    shared: dict[str, str] = field(default_factory=dict)
    own: dict[str, str] = field(default_factory=dict)
    words: list[str] = field(default_factory=list)

    @property
    def environment(self) -> dict[str, str]:
        return self.shared | self.own

    @cached_property
    def hosts(self) -> set[Named]:
        return named_hosts(self.environment, self.words)

    @cached_property
    def own_hosts(self) -> set[Named]:
        return named_hosts(self.own, self.words)


@dataclass
class Reader:
    """Builds the settings of containers. `find` returns the data of a ConfigMap or Secret in a namespace, or {} if it
    can't be read.
    """

    find: Callable[[Reference, str], Mapping[str, str]]
    left: int = MAX_CHARACTERS

    def settings(self, container: Field, namespace: str, links: Mapping[str, str]) -> Settings:
        """Returns a container's variables and arguments. `links` are the variables that the kubelet adds for Services.
        Raises BadInput.
        """
        found = Settings()

        def replacement(match: re.Match[str]) -> str:
            known = (each[match[1]] for each in (found.own, found.shared, links) if match[1] in each)
            return next(known, match[0]) if match[1] else "$"

        def expand_variables(text: str) -> str:
            return self._within_budget(_REFERENCE.sub(replacement, self._within_budget(text)))

        for source in container["envFrom"].entries():
            for reference in _references_in(source, "Ref"):
                for key, value in self.find(reference, namespace).items() if self.left > 0 else ():
                    found.shared[self._within_budget(source["prefix"].text + key)] = self._within_budget(
                        value
                    )
        for variable in container["env"].entries():
            source, value = variable["valueFrom"], expand_variables(variable["value"].text)
            for reference in _references_in(source, "KeyRef"):
                key = source["secretKeyRef" if reference[0] == "Secret" else "configMapKeyRef"]["key"].text
                value = self._within_budget(self.find(reference, namespace).get(key, ""))
            if source["fieldRef"]["fieldPath"].text == "metadata.namespace":
                value = namespace or "default"
            found.own[variable["name"].text] = value
        found.words = [
            expand_variables(word.text) for key in ("command", "args") for word in container[key].entries()
        ]
        return found

    @property
    def problem(self) -> str:
        return (
            ""
            if self.left > 0
            else f"Dependencies may be missing: more than {MAX_CHARACTERS:,} characters in variables."
        )

    def _within_budget(self, text: str) -> str:
        self.left -= 1 + min(len(text), MAX_LENGTH)
        return text if len(text) <= MAX_LENGTH and self.left > 0 else ""


def references(container: Field) -> set[Reference]:
    shared = {one for source in container["envFrom"].entries() for one in _references_in(source, "Ref")}
    return shared | {
        one for each in container["env"].entries() for one in _references_in(each["valueFrom"], "KeyRef")
    }


def _references_in(source: Field, suffix: str) -> Iterator[Reference]:
    for key, kind in KINDS.items():
        if name := source[key + suffix]["name"].text:
            yield kind, name


def data_of(kind: str, item: Field) -> dict[str, str]:
    """Returns the decoded data of a ConfigMap or Secret. Values that are not text are dropped, so that no error repeats a
    secret.
    """
    data = _texts(item["data"].value)
    if kind == "ConfigMap":
        return data
    decoded = {}
    for key, value in data.items():
        with suppress(ValueError):
            decoded[key] = base64.b64decode(value).decode()
    return decoded | _texts(item["stringData"].value)


def _texts(value: object) -> dict[str, str]:
    return (
        {key: text for key, text in value.items() if isinstance(text, str)} if isinstance(value, dict) else {}
    )
