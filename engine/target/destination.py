"""Where the calls of a node go: the parameter `to` of faults on outgoing calls."""

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from engine.target import split_address

_WITH_ADDRESSES = re.compile(r"(.+) \(([^()]*:\d+)\)")


@dataclass(frozen=True)
class Destination:
    """`addresses` are "host:port". A service has none until its nodes are looked up."""

    name: str
    addresses: tuple[str, ...] = ()

    @classmethod
    def read(cls, text: str) -> "Destination":
        """Parses `db`, `pay.example.test:443` or `db (10.0.0.5:5432, db:5432)`. Raises ValueError."""
        text = text.strip()
        if "://" in text:
            raise ValueError(
                "a URL is not a destination. Write its host and port, as in pay.example.test:443."
            )
        if named := _WITH_ADDRESSES.fullmatch(text):
            destination = cls(named[1], tuple(address.strip() for address in named[2].split(",")))
        else:
            destination = cls(text, (text,) if re.search(r":\d*$", text) else ())
        if not text or not text.isprintable():
            raise ValueError("enter a service, or a host and port.")
        for address in destination.addresses:
            split_address(address)
        return destination

    @classmethod
    def of(cls, service: str, known: Iterable[str]) -> "Destination":
        """Returns the service as a destination, with those of the `known` texts that are a host and port."""
        addresses = []
        for address in dict.fromkeys(known):
            with suppress(ValueError):
                split_address(address)
                addresses.append(address)
        return cls(service, tuple(addresses))

    @property
    def is_service(self) -> bool:
        return self.addresses != (self.name,)

    def text(self) -> str:
        """Returns the destination in the form that `read` parses."""
        return (
            f"{self.name} ({', '.join(self.addresses)})" if self.is_service and self.addresses else self.name
        )
