from engine.kinds import Failover, Kind, Remedy


class Etcd(Kind):
    """Members of an etcd cluster."""

    label = "etcd"

    ports = (2379,)
    membership = {"": "engine.probes._membership.etcd:read"}
    members_at_api = "engine.probes._membership.etcd:of_api"
    programs = ("etcd",)
    tools = ("etcdctl",)
    auxiliary_ports = {"": (2380, 2381)}

    failover = Failover(5.0, "etcd's --election-timeout")  # two elections, each after up to 2 s

    client_like = "grpc"
    templates = ("database-crashes",)
    durable = True
    advice = {
        "failover": Remedy("Check that the disks of etcd sync their writes.", "etcd --unsafe-no-fsync=false")
    }
