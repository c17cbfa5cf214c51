from engine.target import Node
from engine.wire import Options


def zookeeper_options(node: Node) -> Options:
    """Returns kazoo's parameters for the node's digest login and TLS."""
    connection = node.connection
    user, password = connection.login()
    options: Options = {"auth_data": [("digest", f"{user}:{password}")]} if user else {}
    if connection.tls:
        options |= {
            "use_ssl": True,
            "verify_certs": connection.verify,
            "ca": connection.ca or None,
            "certfile": connection.certificate or None,
            "keyfile": connection.certificate_key or None,
        }
    return options
