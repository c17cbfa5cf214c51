"""Relative paths in a service, made absolute: the processes that roll back run in another directory."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from engine import ROOT, state
from engine.credentials import FROM_FILE
from engine.runtime import installation
from engine.target import Target

PATHS = {  # parameters of connections, drivers and selectors that name files of this host
    "ca",
    "certificate",
    "certificate_key",
    "companions",
    "cwd",
    "key",
    "known_hosts",
    "kubeconfig",
    "logs",
    "pid_file",
}
SECRETS = {"manager_login", "passphrase", "password", "statistics_login", "token"}  # may be file:PATH
NOT_LOCAL = {
    "local",
    "headers",
    "options",
    "journeys",
}  # the driver on another host; keys that the user chooses


def with_absolute_paths(target: Target) -> Target:
    document = target.to_dict()
    changed = make_paths_absolute(document)
    return target if changed == document else Target.from_dict(changed)


def make_paths_absolute(document: Any) -> Any:
    """Returns the document of a service with absolute paths, which mean the same in every process."""
    here = Path.cwd()
    if here != ROOT:
        return _resolve_paths(document, here)
    # The board and all other parts run in ROOT, but nothing is written beside installed code.
    return _resolve_paths(document, state.root()) if installation.INSTALLED else document


def _resolve_paths(value: Any, base: Path, key: str = "") -> Any:
    if isinstance(value, Mapping) and key not in NOT_LOCAL:
        return {name: _resolve_paths(part, base, name) for name, part in value.items()}
    if isinstance(value, list):
        return [_resolve_paths(part, base, key) for part in value]
    if isinstance(value, str) and key in SECRETS and value.startswith(FROM_FILE):
        return FROM_FILE + _absolute(value.removeprefix(FROM_FILE), base)
    if key == "ca" and value == "system":
        return value
    return _absolute(value, base) if isinstance(value, str) and key in PATHS else value


def _absolute(path: str, base: Path) -> str:
    return path if not path or path.startswith(("/", "~")) else str(base / path)
