from engine.kinds import (
    NEEDLESS_FAILOVERS,
    SLOW_FAILOVERS,
    WAITS_FOR_REPLICA,
    Failover,
    Kind,
    Knock,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
)
from engine.kinds.shared.safeguards import WAITS_FOR_DISK, longer_timeouts

CLUSTER = "Redis Cluster"  # a setup


def cluster_failover(node_timeout: int | None = None) -> Failover:
    """Returns the expected failover time: the node timeout in ms, and half of it again for gossip."""
    return Failover.by(1.5 * (node_timeout or 15_000) / 1000 + 5, "cluster-node-timeout", node_timeout)


# A hard limit of about 256 MB or none, and a soft limit of about 64 MB or none. CONFIG GET gives them in bytes.
_LARGE_REPLICA_BUFFER = r".*(slave|replica) (0|2[5-9]\d{7}|[3-9]\d{8}|\d{10,}) (0|[6-9]\d{7}|\d{9,}) .*"
_CONFIG_SET_FIRST = "`CONFIG SET` before you edit redis.conf, or the server may restart empty."


class Redis(Kind):
    """Redis and Valkey servers: single, with replicas and Sentinels, or as a cluster."""

    label = "Redis and Valkey"
    aliases = ("valkey",)
    schemes = {
        "redis": Scheme(6379),
        "rediss": Scheme(6379, tls=True),
        "valkey": Scheme(6379),
        "valkeys": Scheme(6379, tls=True),
    }
    options = ("slot", "wait", "read_from")
    _library_options = (
        "socket_timeout",
        "socket_connect_timeout",
        "socket_keepalive",
        "health_check_interval",
        "retry_on_timeout",
    )

    has_pub_sub = True
    ports = (6379,)
    membership = {"": "engine.stores.redis.members:read"}
    programs = ("redis-server", "valkey-server", "redis-sentinel", "valkey-sentinel", "keydb-server")
    images = ("redis", "valkey", "keydb", "dragonfly")
    tools = ("redis-cli", "redis-benchmark", "valkey-cli", "valkey-benchmark")
    knock = Knock(b"*1\r\n$4\r\nPING\r\n", rb"\+PONG|-NOAUTH|-DENIED|-LOADING")
    auxiliary_ports = {"": (16379,)}
    replicator = r"^(?!.*\bsentinel\b)"  # the server itself

    works_in_data = "idle"
    roles = "engine.stores.redis.roles:RedisRoles"
    leader_remedy = "In a Redis Cluster, add a workload or the connection's option `slot`"
    coordinated = True
    promoting_faults = ("detach-replica", "transfer-leader")
    failover = cluster_failover()

    templates = ("cache-gone", "database-crashes", "replica-lag")
    in_memory = True
    _persistence = ("appendonly", "yes")
    _image_settings = ("dir",)
    _image_directories = ("/data", "/bitnami/redis/data", "/bitnami/valkey/data")
    settings = (
        "appendonly",
        "appendfsync",
        "save",
        "maxmemory-policy",
        "min-replicas-to-write",
        "min-replicas-max-lag",
        "repl-timeout",
        "client-output-buffer-limit",
        "cluster-node-timeout",
    )
    _read_only_error = "READONLY"
    safeguards = (
        Safeguard(
            ("crash",),
            (Setting("appendonly", "yes", note=f"Run {_CONFIG_SET_FIRST}"), Setting("appendfsync", "always")),
            WAITS_FOR_DISK,
            syntax="{} {}",
            is_proven=True,
        ),
        Safeguard(
            ("power-failure",),
            (
                Setting("appendfsync", "always"),
                Setting("appendonly", "yes", note=f"To turn `appendonly` on, run {_CONFIG_SET_FIRST}"),
            ),
            WAITS_FOR_DISK,
            syntax="{} {}",
            is_proven=True,
        ),
        Safeguard(
            ("failover",),
            (Setting("WAIT", "1", as_good=r"[1-9]\d*", option="client.wait", code="WAIT 1 1000"),),
            WAITS_FOR_REPLICA,
            "after each write, and check how many replicas have it",
            note="`min-replicas-to-write` limits how many writes are lost, but does not prevent the loss.",
            if_set="Check that `WAIT` counts enough replicas. A replica that had not confirmed these writes can take over.",
            is_proven=True,
        ),
        Safeguard(
            SLOW_FAILOVERS,
            (Setting("cluster-node-timeout", "3000", unit=0.001),),
            NEEDLESS_FAILOVERS,
            syntax="{} {}",
            setups=(CLUSTER,),
            is_proven=True,
        ),
        Safeguard(
            ("catch-up",),
            (Setting("client-output-buffer-limit", "replica 256mb 64mb 60", as_good=_LARGE_REPLICA_BUFFER),),
            "the primary needs more memory while it sends a full copy",
            syntax="{} {}",
            note="A full copy starts over whenever the writes during it exceed that limit.",
            if_set="Check whether the writes during a full copy exceed `client-output-buffer-limit`, "
            "whether it takes longer than `repl-timeout`, and whether the replica can log in with `masterauth`.",
        ),
        longer_timeouts({"cluster-node-timeout": 15_000}, 0.001, syntax="{} {}", setups=(CLUSTER,)),
        Safeguard(
            ("follower-partition", "link-broken"),
            (Setting("min-replicas-to-write", "1", as_good="0"),),
            "a write may reach fewer replicas before a failover",
            syntax="{} {}",
            note="The primary refuses writes while it has fewer replicas than that.",
            if_set="Check that the primary has more replicas than `min-replicas-to-write` and `WAIT` ask for. "
            "If it has, check who started a failover.",
            is_proven=True,
        ),
    )
    advice = {
        "two-holders": Remedy(
            "Keep this lock in a store that needs a majority, such as etcd, or make the work safe to run twice. "
            "A Redis primary grants locks without its replicas, also after another node has replaced it."
        )
    }
    held_jobs = "engine.stores.redis.data_check:held_jobs"
    stores = {"redis": "engine.stores.redis.data_check:read"}
