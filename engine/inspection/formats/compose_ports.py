"""An entry of `ports` in a compose file: `[[HOST:]PUBLISHED:]TARGET[/PROTOCOL]`, where ports may be ranges."""

from dataclasses import dataclass
from ipaddress import ip_address

from engine.inspection.formats.reading import number

PROTOCOLS = ("tcp", "udp", "sctp")


@dataclass(frozen=True)
class Ports:
    """An entry of `ports`. `published` are the ports of the host, and `target` those of the container."""

    host: str
    published: range
    target: range
    protocol: str

    @classmethod
    def parse(cls, text: str) -> "Ports":
        """Parses `[[HOST:]PUBLISHED:]TARGET[/PROTOCOL]`. Raises ValueError."""
        host, published, rest = ["", "", *text.rsplit(":", 2)][-3:]
        target, _, protocol = rest.partition("/")
        host = host.removeprefix("[").removesuffix("]")
        ports = cls(
            str(ip_address(host)) if host else "",
            _parse_range(published) if published not in ("", "0") else range(0),
            _parse_range(target),
            protocol.lower() or "tcp",
        )
        uneven = ports.published and len(ports.target) not in (1, len(ports.published))
        if uneven or ports.protocol not in PROTOCOLS or "%" in host:
            raise ValueError(text)
        return ports

    @property
    def fixed(self) -> bool:
        """Returns whether the host's port is known, and not chosen by Docker when the container starts."""
        return len(self.published) == len(self.target)

    @property
    def reached_at(self) -> str:
        host = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(self.host, self.host)
        return f"[{host}]" if ":" in host else host

    def __str__(self) -> str:
        ports = self.published if self.fixed else self.target
        return f"{ports[0]}-{ports[-1]}" if len(ports) > 1 else str(ports[0])


def _parse_range(text: str) -> range:
    start, dash, end = text.partition("-")
    first, last = number(start, 65535), number(end if dash else start, 65535)
    if not first or not last or last < first:
        raise ValueError(text)
    return range(first, last + 1)
