from engine.stores.rabbitmq.protocol import Endpoint
from engine.target import Node


def amqp_endpoint(node: Node) -> Endpoint:
    """Returns the node's AMQP address and login, with the connection's `database` as the virtual host."""
    connection = node.connection
    user, password = connection.login()
    vhost, external = connection.database or "/", bool(connection.tls and connection.certificate)
    return Endpoint(node.host, node.port, user, password, vhost, connection.context(), external)
