from engine import credentials
from engine.target import Node
from engine.wire import Options


def nats_options(node: Node) -> Options:
    """Returns the node's login and TLS settings as keyword arguments for nats-py."""
    connection = node.connection
    user, password = connection.login()
    options = {
        "user": user,
        "password": password,
        "token": credentials.reveal(connection.token),
        "tls": connection.context(),
        "tls_hostname": connection.tls and (connection.server_name or node.host),
    }
    return {name: value for name, value in options.items() if value}
