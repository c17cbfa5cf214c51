"""International host names and paths, in the ASCII form that DNS, TLS and HTTP carry."""

import string
from urllib.parse import quote


def ascii_host(host: str) -> str:
    """Returns the IDNA form of a host name, such as `xn--mbel-5qa.test` for `möbel.test`, or else the name itself."""
    if host.isascii():
        return host
    import idna  # not above: few names need it

    try:
        return idna.encode(host, uts46=True).decode()
    except UnicodeError:
        return host


def ascii_authority(authority: str) -> str:
    """Returns the ASCII form of a host name that may have a port."""
    host, colon, port = authority.partition(":")
    return ascii_host(host) + colon + port


def ascii_path(path: str) -> str:
    """Percent-encodes spaces, control characters and all that is not ASCII. What is encoded already stays."""
    if path.isascii() and path.isprintable() and " " not in path:
        return path
    return quote(path, safe=string.punctuation, errors="surrogateescape")
