from engine.kinds import Failover, Kind


class Zookeeper(Kind):
    """Servers of a ZooKeeper ensemble."""

    label = "ZooKeeper"

    ports = (2181,)
    programs = ("QuorumPeerMain", "ZooKeeperServerMain")
    images = ("zookeeper",)
    auxiliary_ports = {"zookeeper": (2888, 3888, 7000, 8080)}

    has_heartbeats = True
    failover = Failover(15.0, "ZooKeeper's tickTime and syncLimit")  # 5 ticks of 2 s, and the election
