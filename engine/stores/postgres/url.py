"""URLs of PostgreSQL as libpq, JDBC, SQLAlchemy and Celery write them."""

import os
import re
from dataclasses import replace
from itertools import cycle
from urllib.parse import unquote

from engine.target.urls.dialect import Dialect, Parts
from engine.target.urls.syntax import with_port
from engine.target.urls.values import identity_mapping, one_of, switch, whole

_SERVER_TYPES = (
    dict.fromkeys(("primary", "master", "preferPrimary"), "read-write")
    | dict.fromkeys(("secondary", "slave"), "standby")
    | dict.fromkeys(("preferSecondary", "preferSlave"), "prefer-standby")
    | identity_mapping("any")
)
_LIBPQ_MODES = identity_mapping("disable", "allow", "prefer", "require", "verify-ca", "verify-full")


class Postgres(Dialect):
    schemes = r"(jdbc:|r2dbc:|db\+)?(postgres|postgresql|postgis)(\+\w+)?"
    tls_option = "sslmode=verify-full"
    synonyms = {
        "targetservertype": ("target_session_attrs", one_of(_SERVER_TYPES)),
        "connecttimeout": ("connect_timeout", whole),
        "loadbalancehosts": ("load_balance_hosts", switch("random", "disable")),
        "tcpkeepalive": ("keepalives", switch("1", "0")),
        "applicationname": ("application_name", str),
        "sslfactory": ("sslmode", one_of({"org.postgresql.ssl.NonValidatingFactory": "require"})),
        "ssl": ("sslmode", one_of({"true": "verify-full", "false": "prefer"} | _LIBPQ_MODES)),
        "requiressl": ("sslmode", switch("require", None)),
    }

    def plain(self, parts: Parts) -> Parts:
        """Returns the URL with the hosts and ports of its options, where libpq and SQLAlchemy accept lists of them."""
        options = dict(parts.options)
        if options.get("ssl") == "true" and ":" not in parts.scheme:
            options["ssl"] = "require"  # as for libpq. JDBC also verifies the certificate
        written = [re.findall(r"(\[.*\]|[^:]+):?(\d*)", host)[0] for host in parts.hosts]
        listed = options.pop("hostaddr", "") or options.pop("host", "")
        hosts = [host.strip() for host in listed.split(",")] if listed else [name for name, _ in written]
        if any(unquote(host).startswith("/") for host in hosts):
            raise ValueError(
                "The URL names a Unix socket. Enter a host and a port, as in postgresql://127.0.0.1:5432."
            )
        ports = options.pop("port", ",".join(port for _, port in written)).split(",")
        if any(ports) and len(ports) not in (1, len(hosts)):
            raise ValueError(
                "The URL has different numbers of hosts and ports. Give one port, or one for each host."
            )
        hosts = [f"[{host}]" if host.count(":") > 1 and "[" not in host else host for host in hosts]
        addresses = map(with_port, hosts, cycle(ports))
        scheme = "postgres" if parts.scheme == "postgres" else "postgresql"
        return replace(parts, scheme=scheme, hosts=tuple(addresses), options=options)

    def for_search(self, parts: Parts) -> Parts:
        """Defaults the database to the user's name, as drivers do. A stored service stays in `postgres`."""
        user = parts.options.get("user", parts.user)
        if user == "postgres" or "PGDATABASE" in os.environ:
            return parts
        return replace(parts, fields={"database": user})  # the path and `dbname` replace it


class Libpq(Postgres):
    schemes = "postgres(ql)?"
    scheme_of_pairs = "postgresql"
    # SQLAlchemy has this scheme too, and writes the spaces in `options` as +.
    keeps_plus = "user|dbname|ssl.*"


DIALECTS = (Libpq(), Postgres())
