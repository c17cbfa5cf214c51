from engine.kinds import Failover, Kind, Remedy


def election(timeout: int | None = None) -> Failover:
    """Allows for two elections, each after up to twice the `timeout` in milliseconds."""
    return Failover.by(4 * (timeout or 1000) / 1000 + 1, "etcd's --election-timeout", timeout)


class Etcd(Kind):
    """Members of an etcd cluster."""

    label = "etcd"

    ports = (2379,)
    membership = {"": "engine.probes._membership.etcd:read"}
    members_at_api = "engine.probes._membership.etcd:of_api"
    programs = ("etcd",)
    tools = ("etcdctl",)
    auxiliary_ports = {"": (2380, 2381)}

    bootstrap = r"(?i)(-*|etcd_)force.new.cluster(=(true|t|1))?"
    failover = election()

    client_like = "grpc"
    templates = ("database-crashes",)
    durable = True
    advice = {
        "failover": Remedy("Check that the disks of etcd sync their writes.", "etcd --unsafe-no-fsync=false")
    }
