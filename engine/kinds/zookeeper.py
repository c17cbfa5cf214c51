from engine.kinds import Failover, Kind, Knock


class Zookeeper(Kind):
    """Servers of a ZooKeeper ensemble."""

    label = "ZooKeeper"
    options = ("management_port",)

    ports = (2181,)
    membership = {"": "engine.probes._membership.zookeeper:read"}
    programs = ("QuorumPeerMain", "ZooKeeperServerMain")
    images = ("zookeeper",)
    knock = Knock(b"srvr", rb"Zookeeper version: |This ZooKeeper instance")
    auxiliary_ports = {"zookeeper": (2888, 3888, 7000, 8080)}

    leader_remedy = "Set the connection's option `management_port` to the port of the AdminServer"
    has_heartbeats = True
    failover = Failover(15.0, "ZooKeeper's tickTime and syncLimit")  # 5 ticks of 2 s, and the election
