import select

from psycopg2 import OperationalError, extensions


def wait(connection):
    """libpq has no read timeout, so psycopg2 waits through this function."""
    while (state := connection.poll()) != extensions.POLL_OK:
        sockets = ([connection], []) if state == extensions.POLL_READ else ([], [connection])
        if not any(select.select(*sockets, [], 2)):
            raise OperationalError("the database did not answer within 2 s")
