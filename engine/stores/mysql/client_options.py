import os

from engine import credentials
from engine.target import host_logins
from engine.target.connection import Connection
from engine.wire import Options


def mariadb_options(
    connection: Connection, host: str, port: int, user: str = "", password: str = "", database: str = ""
) -> Options:
    """Returns asyncmy's connection parameters. The arguments override the service's connection."""
    own_user, own_password = connection.login()
    secret = credentials.reveal(password) or own_password
    if not secret and host_logins.may_use(connection):
        secret = os.environ.get("MYSQL_PWD", "")
    return {
        "host": host,
        "port": port,
        "user": user or own_user or os.environ.get("MYSQL_USER", "root"),
        "password": secret,
        "db": database or connection.database or None,
        "ssl": connection.context(),
        "autocommit": True,
    }
