from urllib.parse import unquote

from engine.formats.json_object import Json
from engine.kinds import (
    NEEDLESS_FAILOVERS,
    USUAL_QUERY,
    Failover,
    Kind,
    Knock,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import longer_timeouts

REJOIN = Remedy(
    "Restart the affected nodes. With Mnesia, the default before RabbitMQ 4.2, a partition can outlast its cause. "
    "`pause_minority` does not help after a freeze. Move to Khepri, or use `cluster_partition_handling = autoheal`, "
    "which discards the changes of one side."
)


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
    options = ("queue", "management_port", "management_tls", "queue_type", "durable")
    _library_options = ("heartbeat", "connection_timeout")
    has_users = True
    has_databases = True

    ports = (5672, 5671)
    membership = {"": "engine.stores.rabbitmq.members:read"}
    programs = ("rabbit",)
    images = ("rabbitmq",)
    tools = ("rabbitmqadmin",)
    knock = Knock(b"AMQP\0\0\x09\x01", rb"(?s)\x01\0\0.{4}\0\x0a\0\x0a")  # Connection.Start
    admin_page = rb"<title>RabbitMQ Management<"
    meshed = True  # by default, each node tells another name of its cluster
    auxiliary_ports = {"": (4369, 15671, 15672, 15692, 25672), "rabbitmq": (5551, 5552, 15691)}
    password_variables = ("RABBITMQ_DEFAULT_PASS", "RABBITMQ_PASSWORD")
    logins = {
        "user": ("RABBITMQ_DEFAULT_USER", "RABBITMQ_USERNAME"),
        "database": ("RABBITMQ_DEFAULT_VHOST", "RABBITMQ_VHOST"),
    }
    default_user = "guest"

    leader_remedy = "Add a workload or the connection's option `queue`"
    is_broker = True
    has_heartbeats = True
    failover = Failover(75.0, "net_ticktime")  # if the connections of the leader stay open
    needs_majority = True

    templates = ("database-crashes",)
    workload = "queue"
    durable = True
    _image_settings = ("rabbitmq_mnesia_(?:base|dir)",)
    _image_directories = ("/var/lib/rabbitmq/mnesia", "/bitnami/rabbitmq/mnesia")
    settings = ("net_ticktime",)
    safeguards = (
        Safeguard(
            ("crash", "failover", "power-failure"),
            (
                Setting("x-queue-type", "quorum", option="client.queue_type"),
                Setting("durable", "true", option="client.durable"),
            ),
            "each message waits for the disks of a majority",
            "when you declare a queue",
            syntax="{}: {}",
            note="An existing queue can't change its type. Senders must also wait for publisher confirms.",
            is_proven=True,
        ),
        Safeguard(
            ("slow-detection",),
            (Setting("net_ticktime", "20", unit=1),),
            NEEDLESS_FAILOVERS,
            syntax="{} = {}",
        ),
        longer_timeouts({"net_ticktime": 60}, 1, syntax="{} = {}"),
    )
    advice = {
        "slow-failover": Remedy(
            "Check that the queues are quorum queues, and that your clients know all nodes."
        ),
        "link-broken": Remedy(
            "Check for a partial partition, and let your clients connect to another node. "
            "Before RabbitMQ 4.3, a node that detects one also disconnects from a node that it still reaches."
        ),
        "no-recovery": REJOIN,
        "catch-up": REJOIN,
    }

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        given, rest = super().read_url(url)
        if url.path.strip("/"):  # each slash but the first belongs to the virtual host
            given["database"] = unquote(url.path[1:])
        if given.get("server_name") == "disable":
            del given["server_name"]
        return given, rest
