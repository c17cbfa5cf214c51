"""The option `--trust` of `exec`. The key stays in memory, and the bundles in a folder that ends with the command."""

import os
import sys
from collections.abc import Sequence
from pathlib import Path

from engine.proxy.exec import _folders, _preloading
from engine.proxy.trust import Grant, read_host
from engine.proxy.trust.caller import Caller

OPTION = "--trust"
HELP = (
    f"{OPTION} HOST lets faults decrypt the command's HTTPS calls to this host, or to this host:port.\nA "
    "client that pins certificates, or has its own root certificates, may fail a call to that host "
    "during such a fault."
)
PREFIX = "chaosboard-trust-"
CA = b"CHAOSBOARD_CA"  # for Python's preload
GIVEN = b"CHAOSBOARD_GIVEN_"  # in front of the name of a variable: the value that the user gave it
NO_PRELOAD = (
    "Python may skip chaosboard's startup hook here, so requests and boto3 won't trust chaosboard's CA. "
    "Set REQUESTS_CA_BUNDLE to your root certificates, unless the application sets Session.verify."
)


def split(arguments: Sequence[str]) -> tuple[list[str], Sequence[str]]:
    """Takes the leading `--trust` options off the arguments, and returns their hosts and the rest. Raises ValueError."""
    hosts = []
    while arguments and (option := arguments[0].partition("="))[0] == OPTION:
        host, *arguments = [option[2], *arguments[1:]] if option[1] else arguments[1:] or ["--"]
        if host.startswith("-"):
            raise ValueError("Name a host, such as api.stripe.com.")
        hosts.append(read_host(host))
    return hosts, arguments


def begin(hosts: Sequence[str], command: list[str], environ: dict[bytes, bytes]) -> tuple[Grant, Path]:
    """Makes the command trust a new CA for `hosts`, by changing `environ` and Java's options in `command`. It prints what
    it can't do.
    """
    from engine.proxy.trust import bundles

    for name in map(os.fsencode, bundles.VARIABLES):  # a restarted process has those of an earlier `exec`
        given = environ.pop(GIVEN + name, None)
        if f"/{PREFIX}" in os.fsdecode(environ.get(name, b"")):
            del environ[name]
            environ |= {name: given} if given else {}
    caller = Caller(command, {os.fsdecode(name): os.fsdecode(value) for name, value in environ.items()})
    folder = _folders.create(PREFIX, "*.pem")
    grant = bundles.write(hosts, folder, caller)
    is_preloaded = _preloading.reaches_python(caller.environ, " ".join([*command, caller.scripts()]))
    if not is_preloaded and caller.changed.keys().isdisjoint((bundles.REQUESTS, bundles.CURL)):
        caller.warnings.append(NO_PRELOAD)
    for name in map(os.fsencode, caller.changed.keys() & bundles.VARIABLES):
        environ |= {GIVEN + name: environ[name]} if environ.get(name) else {}
    environ |= {os.fsencode(name): os.fsencode(value) for name, value in caller.changed.items()}
    environ[CA] = os.fsencode(folder / bundles.CA)
    command[:] = caller.command
    for warning in dict.fromkeys(caller.warnings):
        print(f"warning: {OPTION}: {warning}", file=sys.stderr, flush=True)
    return grant, folder
