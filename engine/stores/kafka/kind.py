from engine.formats.json_object import Json
from engine.kinds import (
    NEEDLESS_FAILOVERS,
    SLOW_FAILOVERS,
    WAITS_FOR_REPLICA,
    Duty,
    Extra,
    Failover,
    Kind,
    Knock,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import SHORTENS_PAUSE, longer_timeouts
from engine.stores.kafka.names import (
    COORDINATOR,
    OFFSETS_REPLICAS,
    PARTITION_LEADER,
    RACK,
    ROLES,
    VOTERS,
)

API_VERSIONS = b"\0\0\0\x14\0\x12\0\0cbrd\0\x0achaosboard"  # version 0, with the correlation id cbrd
_SHORT_SESSION = (
    Setting("broker.session.timeout.ms", "4000", unit=0.001),
    Setting("broker.heartbeat.interval.ms", "1000", unit=0.001),
)
# If the failed broker was the active controller too, its session begins anew after the election of the next one.
_QUICK_ELECTION = (
    Setting("controller.quorum.fetch.timeout.ms", "1000", unit=0.001),
    Setting("controller.quorum.election.timeout.ms", "500", unit=0.001),
)
_ENOUGH_IN_SYNC = (
    "Check that `min.insync.replicas` is below the topic's number of replicas. "
    "With `acks=all`, writes also wait until a silent follower counts as out of sync."
)


def session_timeout(milliseconds: float | None = None) -> Failover:
    """Returns the expected failover time: a controller's election, and then one whole broker session."""
    return Failover.by(1.125 * (milliseconds or 9000) / 1000 + 7, "broker.session.timeout.ms", milliseconds)


class Kafka(Kind):
    """Brokers of a Kafka cluster. The leader is that of one partition."""

    label = "Kafka"
    schemes = {"kafka": Scheme(9092), "kafka+ssl": Scheme(9093, tls=True)}
    options = (
        "topic",
        "partition",
        "group",
        "sasl_mechanism",
        "acks",
        "replication_factor",
        "min_insync_replicas",
        "unclean_election",
    )
    _library_options = ("request_timeout_ms", "metadata_max_age_ms", "retry_backoff_ms")
    has_users = True
    extra = Extra("Kafka", "aiokafka", "aiokafka[lz4]>=0.15.0,<0.16")

    ports = (9092,)
    membership = {"": "engine.stores.kafka.members:read"}
    programs = ("kafka.Kafka",)
    images = ("kafka", "kafka-native", "cp-kafka", "cp-server", "confluent-local")
    tools = ("kcat", "kafkacat", "kaf", "kafkactl")
    address_settings = r"bootstrap[._-]*servers?$|kafka[._-]*(binder[._-]*)?(brokers?|hosts?|servers?|urls?)$"
    knock = Knock(API_VERSIONS, rb"(?s)\0\0..cbrd\0\0")
    advertises = True
    regroup = "engine.stores.kafka.grouping:regroup"
    auxiliary_ports = {"kafka": (9999,)}

    is_broker = True
    redelivery = 60.0  # session.timeout.ms is 45 s, and a rebalance follows
    has_heartbeats = True
    duties = {
        COORDINATOR: Duty("the coordinator of group {}", ".+", "GROUP", "the group coordinator"),
        PARTITION_LEADER: Duty("the leader of partition {}", r".+-\d+", "TOPIC-0"),
    }
    duty_reader = "engine.stores.kafka.duties:read"
    data_lock = ".lock"
    _image_settings = ("(?:kafka_(?:cfg_)?)?log.dirs",)
    _image_directories = ("/var/lib/kafka/data", "/bitnami/kafka/data")
    failover = session_timeout()
    zone_setting = RACK
    quorum_reader = "engine.stores.kafka.controllers:read_quorum"
    voter = "controller"

    templates = ("database-crashes",)
    workload = "queue"
    settings = (
        "min.insync.replicas",
        "default.replication.factor",
        "unclean.leader.election.enable",
        "log.flush.interval.messages",
        "replica.lag.time.max.ms",
        *(setting.name for setting in (*_SHORT_SESSION, *_QUICK_ELECTION)),
        OFFSETS_REPLICAS,
        ROLES,
        VOTERS,
        RACK,
    )
    safeguards = (
        Safeguard(
            ("failover", "crash"),
            (
                Setting("acks", "all", option="client.acks"),
                Setting("min.insync.replicas", "2", as_good="[3-9]", option="client.min_insync_replicas"),
                Setting("unclean.leader.election.enable", "false", option="client.unclean_election"),
            ),
            WAITS_FOR_REPLICA,
            "for your producers and topics",
            note="Each topic needs three replicas.",
        ),
        Safeguard(SLOW_FAILOVERS, (*_SHORT_SESSION, *_QUICK_ELECTION), NEEDLESS_FAILOVERS),
        Safeguard(
            ("follower-partition",),
            _SHORT_SESSION,
            NEEDLESS_FAILOVERS,
            note=SHORTENS_PAUSE,
            if_set=_ENOUGH_IN_SYNC,
        ),
        Safeguard(
            ("link-broken",),
            (Setting("replica.lag.time.max.ms", "10000", unit=0.001),),
            "a short stall can take a replica out of sync",
            note=SHORTENS_PAUSE,
            if_set=_ENOUGH_IN_SYNC,
        ),
        longer_timeouts({"broker.session.timeout.ms": 9000}, 0.001),
    )
    advice = {
        "power-failure": Remedy(
            "Put the brokers on separate power supplies, since Kafka relies on replicas and not on the disk. "
            "To survive a failure of all, check `flush.messages=1` for each topic."
        ),
        "no-recovery": Remedy(
            "Check that a majority of the controllers is running, and that each partition has enough replicas in sync. "
            "`kafka-topics.sh --describe --under-min-isr-partitions` lists the partitions with too few."
        ),
    }
    stores = {"kafka": "engine.stores.kafka.data_check:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Reads the connection settings from a URL, whose path names a topic."""
        given, rest = super().read_url(url)
        if topic := given.pop("database"):
            given["options"].setdefault("topic", topic)
        return given, rest
