"""The proxies of the HTTP API. Links that the board opened are not among them."""

from typing import Any

from engine.formats.json_object import Json
from engine.proxy.lease import lease
from engine.proxy.links.datagrams import DatagramLink
from engine.proxy.links.link import Link
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import Loop
from engine.proxy.toxics import Toxic
from engine.proxy.toxiproxy_api import bodies, refusals
from engine.proxy.toxiproxy_api.bodies import field, mapping
from engine.proxy.toxiproxy_api.refusals import Refusal

# by `protocol`, which Toxiproxy does not have
PROTOCOLS: dict[str, type[Link]] = {"tcp": Link, "udp": DatagramLink}


class Proxies:
    def __init__(self, loop: Loop, resolver: Resolver) -> None:
        self._loop = loop
        self._resolver = resolver
        self._links: dict[str, Link] = {}

    def all(self) -> dict[str, Link]:
        return dict(sorted(self._links.items()))

    def get(self, name: str) -> Link:
        if name not in self._links:
            raise refusals.no_proxy()
        return self._links[name]

    def create(self, body: Any) -> Link:
        fields = mapping(body)
        link, enabled = self._parse_link(fields), field(fields, "enabled", True)
        if link.name in self._links:
            raise refusals.proxy_exists()
        return self._add(link, enabled)

    def update(self, name: str, body: Any) -> Link:
        """Changes a proxy's addresses, or enables or disables it. A new address closes the open connections."""
        link, fields = self.get(name), mapping(body)
        listen, upstream = field(fields, "listen", link.listen), field(fields, "upstream", link.upstream)
        enabled = field(fields, "enabled", link.enabled)
        if not link.listens_on(listen) or upstream != link.upstream:
            link.stop()
            link.listen, link.upstream = listen, upstream
        if enabled:
            _start(link)
        else:
            link.stop()
        return link

    def delete(self, name: str) -> None:
        self.get(name).stop()
        del self._links[name]

    def populate(self, body: Any) -> tuple[list[Link], Refusal | None]:
        """Creates or replaces the listed proxies. Returns those that are done, and the refusal at which it stopped, if
        any.
        """
        if body is None:
            body = []
        if not isinstance(body, list):
            return [], refusals.bad_body("a list of proxies is expected")
        done: list[Link] = []
        try:
            wanted = [self._parse_list_entry(number, mapping(proxy)) for number, proxy in enumerate(body, 1)]
            for link, enabled in wanted:
                done.append(self._replace(link, enabled))
        except Refusal as refusal:
            return done, refusal
        return done, None

    def reset(self) -> None:
        for link in self._links.values():
            _start(link)
            link.remove(*link.toxics())

    def add_toxic(self, name: str, body: Any) -> Toxic:
        link = self.get(name)
        toxic = bodies.new_toxic(mapping(body))
        if link.toxic(toxic.name) is not None:
            raise refusals.toxic_exists()
        if link.protocol not in toxic.kind.protocols:
            raise refusals.bad_body(f"{toxic.type} is only for {toxic.kind.protocols[0]}")
        link.add(toxic)
        lease(self._loop, link, toxic)
        return toxic

    def toxic(self, name: str, toxic: str) -> Toxic:
        match = self.get(name).toxic(toxic)
        if match is None:
            raise refusals.no_toxic()
        return match

    def update_toxic(self, name: str, toxic: str, body: Any) -> Toxic:
        link, old = self.get(name), self.toxic(name, toxic)
        new = bodies.changed_toxic(old, mapping(body))
        link.replace(old, new)
        lease(self._loop, link, new)
        return new

    def remove_toxic(self, name: str, toxic: str) -> None:
        self.get(name).remove(self.toxic(name, toxic))

    def _parse_link(self, fields: Json, where: str = "") -> Link:
        name, upstream = field(fields, "name", ""), field(fields, "upstream", "")
        for label, value in (("name", name), ("upstream", upstream)):
            if not value:
                raise refusals.missing_field(label + where)
        protocol = field(fields, "protocol", "tcp")
        if protocol not in PROTOCOLS:
            raise refusals.bad_body(f"protocol must be one of {', '.join(PROTOCOLS)}")
        return PROTOCOLS[protocol](name, field(fields, "listen", ""), upstream, self._loop, self._resolver)

    def _parse_list_entry(self, number: int, fields: Json) -> tuple[Link, bool]:
        return self._parse_link(fields, f" at proxy {number}"), field(fields, "enabled", True)

    def _replace(self, link: Link, enabled: bool) -> Link:
        """Puts `link` in place of the proxy with its name. One with the same addresses stays, with its connections and
        toxics.
        """
        old = self._links.get(link.name)
        if (
            old is not None
            and old.listens_on(link.listen)
            and old.upstream == link.upstream
            and old.protocol == link.protocol
        ):
            _start(old) if enabled else old.stop()
            return old
        if old is not None:
            old.stop()
            del self._links[old.name]
        return self._add(link, enabled)

    def _add(self, link: Link, enabled: bool) -> Link:
        if enabled:
            _start(link)
        self._links[link.name] = link
        return link


def _start(link: Link) -> None:
    try:
        link.start()
    except (OSError, ValueError) as error:
        raise refusals.cannot_listen(link.listen, error) from None
