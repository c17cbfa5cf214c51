"""Settings that list the servers of a service without a URL, such as `KAFKA_BOOTSTRAP_SERVERS=a:9092,b:9092`."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

import psutil

from engine import kinds
from engine.inspection.configuration.programs import MAX_WORDS
from engine.target import split_address
from engine.target.connection import MAX_HOSTS

SETTING = re.compile(r"(?:export +|--|-D)?([A-Za-z][\w.-]{0,200}) *[=:] *(\S.*)")


def read(line: str) -> tuple[str, list[str]] | None:
    """Parses a setting that lists servers into their kind and addresses, or returns None for any other line. Raises
    ValueError for a bad address.
    """
    if not (setting := SETTING.fullmatch(line.strip())):
        return None
    for name, kind in kinds.every():
        if kind.address_settings and re.search(kind.address_settings, setting[1], re.IGNORECASE):
            words = re.findall(r"[^\s,;'\"]+", setting[2])
            addresses = list(dict.fromkeys(word.rpartition("://")[2] for word in words))
            if not 0 < len(addresses) <= MAX_HOSTS:
                raise ValueError(f"List 1 to {MAX_HOSTS} addresses, as in a:9092,b:9092.")
            for address in addresses:
                split_address(address)
            return name, addresses
    return None


def of_processes(pids: Sequence[int]) -> Iterator[tuple[str, list[str]]]:
    """Yields the kind and addresses of each list of servers in the first process's environment and command line."""
    with suppress(psutil.Error, OSError):
        for process in map(psutil.Process, pids[:1]):
            for line in (*process.cmdline()[:MAX_WORDS], *map("=".join, process.environ().items())):
                with suppress(ValueError):
                    if found := read(line):
                        yield found
