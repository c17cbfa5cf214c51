from engine.kinds import Failover, Kind, Knock, Safeguard, Scheme, Setting
from engine.kinds.shared.safeguards import current_reads, longer_timeouts


def sync_timeout(tick_time: int | None = None, sync_limit: int | None = None) -> Failover:
    """Returns the expected failover time: `sync_limit` ticks of `tick_time` ms, and then an election."""
    return Failover((tick_time or 2000) * (sync_limit or 5) / 1000 + 5, "ZooKeeper's tickTime and syncLimit")


class Zookeeper(Kind):
    """Servers of a ZooKeeper ensemble."""

    label = "ZooKeeper"
    _keeps_leader_locks = True
    schemes = {"zookeeper": Scheme(2181)}
    options = ("management_port", "read_from")
    _library_options = ("timeout",)

    ports = (2181,)
    membership = {"": "engine.stores.zookeeper.members:read"}
    programs = ("QuorumPeerMain", "ZooKeeperServerMain")
    images = ("zookeeper",)
    knock = Knock(b"srvr", rb"Zookeeper version: |This ZooKeeper instance")
    auxiliary_ports = {"zookeeper": (2888, 3888, 7000, 8080)}

    leader_remedy = "Set the connection's option `management_port` to the port of the AdminServer"
    has_heartbeats = True
    data_settings = ("dataDir", "dataLogDir")
    _image_settings = ("(?:zoo_)?data_?dir", "(?:zoo_)?data_?log_?dir")
    _image_directories = ("/data", "/datalog", "/bitnami/zookeeper/data")
    failover = sync_timeout()
    needs_majority = True

    settings = ("tickTime", "syncLimit", "initLimit")
    safeguards = (
        current_reads("sync()", "each read waits for the leader", "before each read"),
        Safeguard(
            ("slow-detection",),
            (Setting("tickTime", "1000", unit=0.001),),
            "the limits for sessions and for a follower's first sync shrink too",
        ),
        longer_timeouts({"syncLimit": 5}, 2),  # in ticks of the usual length
        longer_timeouts({"tickTime": 2000}, 0.001),
    )
