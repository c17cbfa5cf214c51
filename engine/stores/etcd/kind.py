from dataclasses import replace

from engine.kinds import (
    NEEDLESS_FAILOVERS,
    SLOW_FAILOVERS,
    Failover,
    Kind,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
)
from engine.kinds.shared.safeguards import current_reads, longer_timeouts


def election(timeout: int | None = None) -> Failover:
    """Returns the expected failover time: two elections, each after up to twice `timeout` (milliseconds)."""
    return Failover.by(4 * (timeout or 1000) / 1000 + 1, "etcd's --election-timeout", timeout)


class Etcd(Kind):
    """Members of an etcd cluster."""

    label = "etcd"
    _keeps_leader_locks = True
    schemes = {"etcd": Scheme(2379), "etcd+https": Scheme(2379, tls=True)}
    options = ("read_from",)

    ports = (2379,)
    membership = {"": "engine.stores.etcd.members:read"}
    members_at_api = "engine.stores.etcd.members:of_api"
    programs = ("etcd",)
    tools = ("etcdctl",)
    auxiliary_ports = {"": (2380, 2381)}

    data_settings = ("(?:etcd_)?data.dir", "(?:etcd_)?wal.dir")
    bootstrap = r"(?i)(-*|etcd_)force.new.cluster(=(true|t|1))?"
    _only_file = "--?config-file|ETCD_CONFIG_FILE"
    failover = election()
    needs_majority = True

    client_like = "grpc"
    templates = ("database-crashes",)
    durable = True
    _image_directories = ("/bitnami/etcd/data",)
    settings = ("election-timeout", "heartbeat-interval", "pre-vote")
    safeguards = (
        current_reads(
            "--consistency=l",
            "reads are linearizable, so each one needs a majority",
            "in etcdctl, and no serializable reads in other clients",
            is_proven=True,
        ),
        Safeguard(
            SLOW_FAILOVERS,
            (Setting("election-timeout", "500", unit=0.001), Setting("heartbeat-interval", "50", unit=0.001)),
            NEEDLESS_FAILOVERS,
            syntax="--{}={}",
            note="Keep the timeout above ten times the round-trip time between the members.",
            is_proven=True,
        ),
        Safeguard(
            ("follower-partition", "link-broken"),
            (Setting("pre-vote", "true"),),
            "each election takes one more round trip",
            syntax="--{}={}",
            note="Without it, a member that can't reach the leader forces an election. It is the default from etcd 3.5.",
            is_proven=True,
        ),
        replace(
            longer_timeouts({"election-timeout": 1000, "heartbeat-interval": 100}, 0.001, syntax="--{}={}"),
            is_proven=True,
        ),
    )
    advice = {
        "failover": Remedy(
            "Check that no member runs with `--unsafe-no-fsync`, and that the disks sync their writes."
        ),
        "power-failure": Remedy("Check that no member runs with `--unsafe-no-fsync`."),
    }
