import os
import socket

from engine import credentials
from engine.runtime.system_certificates import root_certificates
from engine.target import host_logins
from engine.target.connection import Connection
from engine.wire import Options
from engine.wire.dial import is_address

NO_FILE = f"{os.devnull}/none"  # can't exist. libpq takes an empty path for the default one
MAY_SKIP_TLS = ("disable", "allow", "prefer")


def postgres_options(
    connection: Connection, host: str, port: int, user: str = "", password: str = "", database: str = ""
) -> Options:
    """Returns libpq's connection parameters. The arguments override the service's connection."""
    own_user, own_password = connection.login()
    options = {
        "host": host,
        "port": port,
        "user": user or own_user or os.environ.get("PGUSER", "postgres"),
        "dbname": database or connection.database or os.environ.get("PGDATABASE", "postgres"),
        "client_encoding": "utf8",
        "gssencmode": "disable",
        "application_name": "chaosboard",
        "sslmode": "prefer",
        **options_against_host_logins(connection),
    }
    if secret := credentials.reveal(password) or own_password:
        options["password"] = secret
    if connection.certificate:
        options |= {"sslcert": connection.certificate}
        options |= {"sslkey": connection.certificate_key or connection.certificate}
    if connection.verify and (
        connection.tls or connection.ca == "system"
    ):  # libpq does the same for "system"
        options["sslmode"] = "verify-full" if connection.verify_name else "verify-ca"
    elif connection.tls:
        options["sslmode"] = "require"
    options |= {name: value for name, value in connection.options.items() if name != "read_from"}
    if connection.tls and options["sslmode"] in MAY_SKIP_TLS:
        options["sslmode"] = "require"
    has_authority = connection.ca and connection.verify
    if has_authority and options["sslmode"] == "require":
        options["sslmode"] = "verify-ca"  # as libpq does, except that a missing file is an error
    if options["sslmode"] in ("verify-ca", "verify-full"):
        options["sslrootcert"] = root_certificates(connection.ca)
    if connection.tls and connection.server_name:  # libpq compares the certificate with `host`
        options |= {"host": connection.server_name, "hostaddr": _address(host)}
    return options


def options_against_host_logins(connection: Connection) -> Options:
    """Returns parameters that stop libpq from using this account's own logins, or {} if it may use them."""
    if host_logins.may_use(connection):
        return {}
    return {"password": "", "passfile": NO_FILE, "sslcert": NO_FILE, "require_auth": "!gss,!sspi"}


def _address(host: str) -> str:
    return host if is_address(host) else socket.gethostbyname(host)
