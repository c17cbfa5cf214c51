"""Lists of e-mail addresses, each with or without a display name."""

import re
from typing import NamedTuple

from engine.errors import BadInput, Problem
from engine.wire.names import ascii_host

_QUOTED = r'"(?:[^"\\\r\n]|\\.)*+"'
_ADDRESS = rf'(?:{_QUOTED}|[^\s"<>(),;:@\\]++)@(?:[^\s"<>(),;:@/?\[]++|\[[\w.:]++\])'
_NAME = rf'{_QUOTED} *+|[^"<>,;@\r\n]*+'
_MAILBOX = re.compile(rf"(?:(?P<bare>{_ADDRESS})|(?P<name>{_NAME})<(?P<address>{_ADDRESS})>)(?:[\s,;]+|\Z)")


class Mailbox(NamedTuple):
    name: str
    address: str

    def __str__(self) -> str:
        if re.search(r'["<>,;@]', self.name):
            return '"{}" <{}>'.format(re.sub(r'["\\]', r"\\\g<0>", self.name), self.address)
        if self.name or self.address.startswith("/"):  # after `mailto:`, two slashes would begin a server
            return f"{self.name} <{self.address}>".lstrip()
        return self.address

    def in_ascii(self) -> "Mailbox":
        """Returns the mailbox with its domain in ASCII, as mail servers take it. Raises BadInput."""
        local, _, domain = self.address.rpartition("@")
        if not local.isascii():
            raise _bad_url(f"Can't send to or from “{self.address}”. Use only ASCII characters before the @.")
        if not (host := ascii_host(domain)).isascii():
            raise _bad_url(f"“{domain}” is not a valid domain. Check its spelling.")
        return Mailbox(self.name, f"{local}@{host}")


def mailboxes(text: str) -> list[Mailbox]:
    """Reads `a@example.com, Ben <b@example.com>`, also with semicolons or spaces between. Raises BadInput."""
    found: dict[str, Mailbox] = {}
    rest = text.strip().lstrip(",; ")
    while rest:
        if not (match := _MAILBOX.match(rest)):
            raise _bad_url(f"“{re.split('[,;]', rest)[0]}” is not an e-mail address.")
        name, address = (match["name"] or "").strip(), match["bare"] or match["address"]
        if name.startswith('"'):
            name = re.sub(r"\\(.)", r"\1", name[1:-1])
        found.setdefault(address, Mailbox(name, address))
        rest = rest[match.end() :]
    return list(found.values())


def _bad_url(why: str) -> BadInput:
    return BadInput([Problem("url", why)])
