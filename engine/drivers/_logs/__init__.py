"""The logs and the environment of a node, whichever driver controls it."""

from collections.abc import Mapping
from contextlib import suppress

import psutil

from engine.drivers._pids import pids_of
from engine.errors import BadInput, EngineError
from engine.target import Node


def environments_of(node: Node) -> list[Mapping[str, str]]:
    """The environment variables of the node's processes, as far as they can be read now."""
    with suppress(BadInput, EngineError, psutil.Error):
        return [psutil.Process(pids_of(node)[0]).environ()]
    return []
