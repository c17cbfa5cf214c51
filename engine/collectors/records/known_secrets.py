"""The secrets that a run knows, so that collectors can mask them in what they record."""

import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress

import psutil

from engine import credentials
from engine.drivers.logs import node as logs_node
from engine.errors import EngineError
from engine.secrets import Masker, secrets_in
from engine.target import Node

_REFERENCE_IN_TEXT = re.compile(r"\{((?:env|file|sealed):[^{}]+)\}")


def reveal_secrets(document: object) -> Iterator[str]:
    """Yields the plain text of each secret that a service or an experiment holds or names."""
    if isinstance(document, Mapping | list | tuple):
        for part in document.values() if isinstance(document, Mapping) else document:
            yield from reveal_secrets(part)
    elif isinstance(document, str):
        for stored in (document, *_REFERENCE_IN_TEXT.findall(document)):
            if stored.startswith(credentials.REFERENCES):
                with suppress(EngineError, ValueError):
                    secret = credentials.reveal(stored).strip("\0\1\2\r\n")
                    yield secret
                    yield re.sub(r"^(?:Bearer |Basic |Token |\w+[:=](?=.{6}))", "", secret)


class NodeSecrets:
    """The secrets of the run and those in the environment of one node. All collectors share it.

    `obtained` returns the tokens and cookies of journeys that a text may contain.
    """

    def __init__(
        self, of_run: frozenset[str] = frozenset(), obtained: Callable[[str], Iterable[str]] = lambda text: ()
    ) -> None:
        self.known = of_run
        self._obtained = obtained
        self._has_read = False
        self._lock = threading.Lock()

    def add(self, environment: Mapping[str, str]) -> None:
        """Adds the secrets in an environment of the node."""
        found = set(secrets_in(environment))
        with self._lock:
            self.known |= found
            self._has_read = True

    def read(self, node: Node) -> None:
        """Adds the secrets of the node's main process, if that runs on this host."""
        with suppress(EngineError, psutil.Error):
            self.add(psutil.Process(logs_node.main_pid(node)).environ())

    def mask(self, node: Node, text: str) -> str:
        if not self._has_read:
            self.read(node)
            self._has_read = True
        return Masker(self.known.union(self._obtained(text)))(text)
