"""URLs of MySQL and MariaDB as JDBC, SQLAlchemy and Rails write them."""

import re
from dataclasses import replace

from engine.target.urls.dialect import Dialect, Parts
from engine.target.urls.values import identity_mapping, one_of, switch, whole

_MYSQL_MODES = {
    "disable": "DISABLED",
    "trust": "REQUIRED",
    "verify-ca": "VERIFY_CA",
    "verify-full": "VERIFY_IDENTITY",
    "PREFERRED": None,
}
_SSL_MODE = (
    "ssl-mode",
    one_of(identity_mapping("DISABLED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY") | _MYSQL_MODES),
)


def _mode_of_switch(value: str) -> str:
    """Returns the mode that `tls` of Go's driver or `ssl` of Node's mysql2 stands for, or "" for any other value."""
    if found := re.fullmatch(r'\{\s*"?rejectUnauthorized"?\s*:\s*(true|false)\s*\}', value):
        return "VERIFY_IDENTITY" if found[1] == "true" else "REQUIRED"
    return "REQUIRED" if value == "skip-verify" else ""


def _ms_to_seconds(value: str) -> str | None:
    """Converts a JDBC timeout from milliseconds to seconds, or to None for 0, which means no timeout."""
    return f"{int(value) / 1000:.10g}" if whole(value) and int(value) else None


class Mysql(Dialect):
    schemes = r"(?:jdbc:|r2dbc:|db\+)?(mysql)2?(?:\+\w+|:([\w-]+))?"
    tls_option = "ssl-mode=VERIFY_IDENTITY"
    synonyms = {
        "connecttimeout": ("connect_timeout", _ms_to_seconds),
        "sockettimeout": ("read_timeout", _ms_to_seconds),
        **dict.fromkeys(("sslmode", "ssl-mode", "ssl_mode"), _SSL_MODE),
        "sslaccept": ("ssl-mode", one_of({"strict": "VERIFY_IDENTITY", "accept_invalid_certs": "REQUIRED"})),
        "ssl_verify_identity": ("ssl-mode", switch("VERIFY_IDENTITY", None)),
        **dict.fromkeys(
            ("verifyservercertificate", "ssl_verify_cert"), ("ssl-mode", switch("VERIFY_CA", None))
        ),
        "trustservercertificate": ("ssl-mode", switch("REQUIRED", None)),
        "requiressl": ("ssl-mode", switch("REQUIRED", None)),
        "usessl": ("ssl-mode", switch("REQUIRED", "DISABLED")),
        "serversslcert": ("ssl-ca", str),
    }

    def plain(self, parts: Parts) -> Parts:
        """Converts a driver's URL to a plain one. JDBC's failover mode becomes an option, reported as ignored."""
        if "+srv" in parts.scheme:
            raise ValueError(
                "chaosboard does not look up the hosts of +srv. List them, as in mysql://a,b/shop."
            )
        scheme, mode = re.findall(self.schemes, parts.scheme)[0]
        ignored = {mode: "true"} if mode not in ("", "sequential") else {}
        options = ignored | parts.options
        for name in ("ssl", "tls"):
            if ssl_mode := _mode_of_switch(options.get(name, "")):
                del options[name]
                options.setdefault("ssl-mode", ssl_mode)
        return replace(parts, scheme=scheme, options=options)


class Mariadb(Mysql):
    schemes = Mysql.schemes.replace("mysql", "mariadb")
    synonyms = Mysql.synonyms | {
        "verifyservercertificate": ("ssl-mode", switch("VERIFY_IDENTITY", None)),
        "usessl": ("ssl-mode", switch("VERIFY_IDENTITY", "DISABLED")),
    }


DIALECTS = (Mysql(), Mariadb())
