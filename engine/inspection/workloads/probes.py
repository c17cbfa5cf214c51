"""How to check a port, from the readiness probe of its container.

A liveness probe only says when to restart the container, and not whether it can serve.
"""

import re

from engine.formats.json_object import Json
from engine.inspection.formats.reading import Field, number

_PATH = re.compile(r"[!-~]{1,500}")


def named_ports(container: Field) -> dict[str, int]:
    """Returns the container's named TCP ports, by name."""
    return {
        port["name"].text: found
        for port in container["ports"].entries()
        if port["name"].text
        and port["protocol"].text in ("", "TCP")
        and (found := number(port["containerPort"].text, 65535))
    }


def health_check_of(container: Field, port: int, kind: str) -> tuple[str, Json]:
    """Returns the port's kind and connection fields, from the container's readiness probe. `kind` is what is known so
    far.
    """
    probe = container["readinessProbe"]
    if kind in ("", "http") and _port(probe["grpc"], container) == port != 0:
        return "grpc", {}
    page = probe["httpGet"]
    asked, path = _port(page, container), "/" + page["path"].text.removeprefix("/")
    if not (asked and kind in ("", "http") and _PATH.fullmatch(path)) or page["host"].text:
        return kind, {}
    connection: Json = {"path": path}
    is_secure = page["scheme"].text == "HTTPS"
    if asked != port:
        if not kind or is_secure:  # the other port tells nothing of this one's protocol
            return kind, {}
        # The entry address leads to the port for clients, which doesn't have this page.
        connection |= {"port": asked, "status": ["2xx", "4xx"]}
    if is_secure:
        connection |= {"tls": True, "verify": False}  # as the kubelet does
    for header in page["httpHeaders"].entries():
        if header["name"].text.lower() == "host" and _PATH.fullmatch(header["value"].text):
            connection["host"] = header["value"].text
    return "http", connection


def _port(way: Field, container: Field) -> int:
    text = way["port"].text
    return number(text, 65535) or named_ports(container).get(text, 0)
