"""The address that links in messages lead to. `apps.links` reads it from the state directory."""

import socket
from ipaddress import ip_address
from pathlib import Path

import psutil
from django.utils.http import is_same_domain

from chaosboard import environment
from chaosboard.supervisor import parts
from engine import state as files

EVERYWHERE = {"0.0.0.0": socket.AF_INET, "::": socket.AF_INET6}
LOOPBACK = ("localhost", "127.0.0.1", "[::1]")
CONTAINER_MARKS = (Path("/.dockerenv"), Path("/run/.containerenv"))


def publish(state: Path, host: str, port: int) -> str:
    """Writes the dashboard's URL into the state directory, and returns it."""
    url = environment.text("CHAOSBOARD_URL") or f"http://{_host_name_for_links(host)}:{port}"
    files.write_quickly(state / "url", url)
    return url


def _host_name_for_links(host: str) -> str:
    """Returns a host name for links that ALLOWED_HOSTS accepts. For 0.0.0.0, prefers one that others can reach."""
    allowed = environment.texts("ALLOWED_HOSTS", ["*"])
    listed = [name for name in allowed if not name.startswith((".", "*"))]
    names = [parts.reached(host), *listed]
    if host in EVERYWHERE:
        names = [
            *(name for name in listed if name not in LOOPBACK),
            *_own_addresses(EVERYWHERE[host]),
            *names,
        ]
    accepted = (name for name in names for each in allowed if each == "*" or is_same_domain(name, each))
    return next(accepted, names[0])


def _own_addresses(family: socket.AddressFamily) -> list[str]:
    """Returns this host's external addresses, or none in a container, which is reached by a published port."""
    if any(mark.exists() for mark in CONTAINER_MARKS):
        return []
    up = {name for name, stats in psutil.net_if_stats().items() if stats.isup}
    found = [
        ip_address(each.address)
        for name, group in psutil.net_if_addrs().items()
        for each in group
        if name in up and each.family == family
    ]
    return [parts.reached(str(ip)) for ip in found if not (ip.is_loopback or ip.is_link_local)]
