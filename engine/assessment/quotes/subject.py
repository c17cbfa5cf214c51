"""Tells which dependency a logged error is about: by its client library, its product, its port or its name."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from functools import cache

from engine import kinds
from engine.assessment import paths
from engine.assessment.advice import libraries
from engine.assessment.plan_parts import Plan, Service
from engine.assessment.quotes import words
from engine.assessment.quotes.errors import Error

MIN_STEM = 4  # characters of a name that may also begin a longer word, as `payment` does in `payments`
_PROTOCOLS = ("http", "grpc", "tcp", "dns", "worker", "memory")  # these kinds are no products
_UNKNOWN = ("", "tcp", "worker")  # any client may talk to these
_SUFFIX = re.compile(r"[-_]?(service|svc|server)$")


class Names(Enum):
    IT = auto()
    ANOTHER = auto()
    NOBODY = auto()


@dataclass(frozen=True)
class Subject:
    """`concerned` are the dependency and the services through which the logging service reaches it."""

    concerned: tuple[Service, ...]
    others: tuple[Service, ...]
    is_wait: bool = False  # the fault only keeps calls waiting

    @classmethod
    def of(cls, plan: Plan, service: str, *dependencies: str, is_wait: bool = False) -> "Subject":
        """Builds the subject from a service's dependencies and the services on the way to them."""
        between = (called for end in dependencies for _, called in paths.path(plan, service, end) or ())
        names = dict.fromkeys([*dependencies, *between])
        others = tuple(each for each in plan.services if each.name not in (service, *names))
        return cls(tuple(paths.service(plan, name) for name in names), others, is_wait)

    def named_by(self, error: Error) -> Names:
        """Returns whether the error is about this dependency, another one, or none.

        A client library or product in the error narrows down the kind of service, and then names decide.
        """
        named = set(_kinds_named_in(error))
        pairs = [{name, kind.client_like} for name, kind in kinds.every() if kind.client_like]
        named = named.union(*(pair for pair in pairs if pair & named))
        is_its_kind = any(each.kind in named for each in self.concerned)
        may_be_its_kind = any(each.kind in _UNKNOWN for each in self.concerned) and not any(
            each.kind in named for each in self.others
        )
        if named and not is_its_kind and not may_be_its_kind:
            return Names.ANOTHER
        message = words.without_paths(error.context)
        if any(_has_name(message, each) for each in self.concerned):
            return Names.IT
        if any(_has_name(message, each) for each in self.others if each.kind in named or not is_its_kind):
            return Names.ANOTHER
        return Names.IT if is_its_kind else Names.NOBODY


def _has_name(message: str, service: Service) -> bool:
    stem = _SUFFIX.sub("", service.name) or service.name
    end = "" if len(stem) >= MIN_STEM else "(?![a-z])"
    return bool(re.search(rf"(?<![a-z]){re.escape(stem)}{end}", message, re.IGNORECASE))


def _kinds_named_in(error: Error) -> Iterator[str]:
    """Yields the kinds of service that the error names: by product, or else by its client library."""
    frames = error.frames
    text = "\n".join([words.without_paths(error.context), *frames])
    if products := [kind for kind, signs in _product_patterns() if signs.search(text)]:
        yield from products
        return
    for library in libraries.libraries():
        is_named = re.search(library.messages, text) or any(re.search(library.frames, f) for f in frames)
        if is_named and not library.around:
            yield from library.kinds


@cache
def _product_patterns() -> list[tuple[str, re.Pattern[str]]]:
    signs = {
        name: [
            *(
                rf"(?<![a-z])(?:io|aio|py|lib)?{re.escape(word)}(?!tribut|cover)"
                for word in (name, *kind.aliases)
            ),
            *(rf"(?:[a-z\]]:|\.\d+:|port[ =]){port}\b" for port in kind.ports),
        ]
        for name, kind in kinds.every()
        if name not in _PROTOCOLS
    }
    return [(name, re.compile("|".join(each), re.IGNORECASE)) for name, each in signs.items()]
