from engine.json_object import Json
from engine.kinds import USUAL_QUERY, Failover, Kind, Knock, Remedy, Scheme, Url

PAUSE_MINORITY = "cluster_partition_handling = pause_minority"


class Rabbitmq(Kind):
    """Brokers of a RabbitMQ cluster. The database is the virtual host, and the leader is that of one queue."""

    label = "RabbitMQ"
    aliases = ("amqp",)
    schemes = {"amqp": Scheme(5672), "amqps": Scheme(5671, tls=True)}
    query_fields = {
        **USUAL_QUERY,
        "cacertfile": "ca",
        "certfile": "certificate",
        "keyfile": "certificate_key",
        "server_name_indication": "server_name",
    }
    options = ("queue", "management_port", "management_tls")
    has_users = True
    has_databases = True

    ports = (5672, 5671)
    membership = {"": "engine.probes.rabbitmq:_read_membership"}
    programs = ("rabbit",)
    images = ("rabbitmq",)
    tools = ("rabbitmqadmin",)
    knock = Knock(b"AMQP\0\0\x09\x01", rb"(?s)\x01\0\0.{4}\0\x0a\0\x0a")  # Connection.Start
    admin_page = rb"<title>RabbitMQ Management<"
    meshed = True  # by default, each node tells another name of its cluster
    auxiliary_ports = {"": (4369, 15671, 15672, 15692, 25672), "rabbitmq": (5551, 5552, 15691)}
    logins = {
        "user": ("RABBITMQ_DEFAULT_USER", "RABBITMQ_USERNAME"),
        "database": ("RABBITMQ_DEFAULT_VHOST", "RABBITMQ_VHOST"),
    }
    default_user = "guest"

    leader_remedy = "Add a workload or the connection's option `queue`"
    is_broker = True
    has_heartbeats = True
    failover = Failover(75.0, "net_ticktime")  # if the connections of the leader stay open

    templates = ("database-crashes",)
    workload = "queue"
    durable = True
    advice = {
        "crash": Remedy(
            "Declare durable quorum queues. A classic queue needs persistent messages, and has no replica.",
            "x-queue-type: quorum, durable: true, delivery_mode: 2",
        ),
        "failover": Remedy(
            "Use quorum queues. Classic ones need persistent messages, and before RabbitMQ 4.3 a minority that pauses.",
            f"x-queue-type: quorum, or delivery_mode: 2 and {PAUSE_MINORITY}",
        ),
        "slow-failover": Remedy("Let the nodes give up a silent peer sooner.", "net_ticktime = 20"),
        "no-recovery": Remedy(
            "Restart the affected nodes. Before RabbitMQ 4.3, partitioned nodes don't rejoin by default.",
            PAUSE_MINORITY,
        ),
    }

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        given, rest = super().read_url(url)
        if rest.pop("verify", "") == "verify_none":
            given["verify"] = False
        if given.get("server_name") == "disable":
            del given["server_name"]
        return given, rest
