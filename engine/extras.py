"""Large clients that an installation may lack, and the command that adds one."""

import shlex
import sys
from importlib.util import find_spec
from pathlib import Path

from engine import kinds
from engine.errors import Refused
from engine.kinds import Extra as Extra

_WITHOUT_KIND = {
    "kubernetes": Extra("Kubernetes", "kubernetes", "kubernetes>=36.0,<37"),
    "record": Extra("Playwright", "playwright", "playwright>=1.65,<2"),
}
# Each has the name of the kind, driver or command that needs it.
EXTRAS = kinds.Table(lambda name, kind: {name: kind.extra} if kind.extra else {}, first=_WITHOUT_KIND)


def missing() -> list[str]:
    return [name for name in sorted(EXTRAS) if why_not_installed(name)]


def why_not_installed(name: str) -> str:
    """What the plug-in called `name` lacks and how to install it; "" if it has its extra, or needs none."""
    try:
        require(name)
    except Refused as error:
        return str(error)
    return ""


def require(name: str) -> None:
    """Raises Refused where the plug-in called `name` lacks its extra."""
    extra = _WITHOUT_KIND.get(name) or kinds.of(name).extra  # imports no other kind
    if extra and not find_spec(extra.module):
        raise Refused(
            f"The {extra.label} client is not installed (extra `{name}`).", f"Run `{install_command(name)}`."
        )


def install_command(name: str) -> str:
    """The command for the tool that made this environment. It names the client, since no index has chaosboard."""
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        tool = ["pipx", "inject", environment.name]
    elif find_spec("pip"):
        tool = [sys.executable, "-m", "pip", "install"]
    else:
        tool = ["uv", "pip", "install", "--python", sys.executable]
    return shlex.join([*tool, EXTRAS[name].requirement])
