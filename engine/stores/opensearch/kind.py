from engine.formats.json_object import Json
from engine.kinds import (
    NEEDLESS_FAILOVERS,
    USUAL_QUERY,
    Failover,
    Kind,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import SHORTENS_PAUSE, SLOWER_FAILOVERS, WAITS_FOR_DISK

TRANSPORT = tuple(range(9300, 9310))  # further nodes on one host take the next free port
_CHECKS = ("cluster.fault_detection.leader_check.timeout", "cluster.fault_detection.follower_check.timeout")
_SHORT_CHECKS = tuple(Setting(name, "3s", as_good=r"[12]s|([12]?\d{1,3}|3000)ms") for name in _CHECKS)


class Opensearch(Kind):
    """Nodes of an OpenSearch or Elasticsearch cluster, at their HTTP ports."""

    label = "OpenSearch"
    aliases = ("elasticsearch",)
    schemes = {
        f"{name}{transport}": Scheme(9200, tls=transport == "+https")
        for name in ("opensearch", "elasticsearch")
        for transport in ("", "+http", "+https")
    }
    query_fields = {key: field for key, field in USUAL_QUERY.items() if field != "database"} | {
        "ca_certs": "ca"
    }
    options = ("index", "durability", "number_of_replicas")
    has_users = True

    ports = (9200,)
    membership = {"": "engine.stores.opensearch.members:read"}
    programs = ("org.opensearch.bootstrap.OpenSearch", "org.elasticsearch.bootstrap.Elasticsearch")
    images = ("opensearch", "elasticsearch", "elasticsearch-oss")
    front_page = (
        rb'"tagline" *: *"(The OpenSearch Project|You Know, for Search)'
        rb'|realm="OpenSearch Security"|realm="security",? charset='  # behind the login of each
    )
    meshed = True
    auxiliary_ports = {"opensearch": (*TRANSPORT, 9600, 9650), "elasticsearch": TRANSPORT}

    data_lock = "node.lock"
    launched = ("org.elasticsearch.server/org.elasticsearch.bootstrap.Elasticsearch",)  # from version 8 on
    failover = Failover(35.0, "cluster.fault_detection.leader_check.timeout")  # 3 unanswered checks
    needs_majority = True

    templates = ("database-crashes", "slow-database")
    durable = True
    _image_settings = (r"path\.data",)
    _image_directories = ("/usr/share/opensearch/data", "/usr/share/elasticsearch/data")
    settings = (*_CHECKS, "monitor.fs.health.enabled")
    safeguards = (
        Safeguard(
            ("crash", "failover", "power-failure"),
            (Setting("index.translog.durability", "request", option="client.durability"),),
            WAITS_FOR_DISK,
            "for each index",
            syntax="{}: {}",
            is_proven=True,
        ),
        Safeguard(
            ("failover", "slow-failover"),
            (
                Setting(
                    "index.number_of_replicas", "1", as_good=r"[1-9]\d*", option="client.number_of_replicas"
                ),
            ),
            "twice the disk space, and each write waits for the replica",
            "for each index",
            syntax="{}: {}",
        ),
        Safeguard(("slow-detection",), _SHORT_CHECKS, NEEDLESS_FAILOVERS, syntax="{}: {}"),
        Safeguard(
            ("follower-partition", "link-broken"),
            _SHORT_CHECKS,
            NEEDLESS_FAILOVERS,
            syntax="{}: {}",
            note=SHORTENS_PAUSE,
        ),
        Safeguard(
            ("leader-slow",),
            tuple(Setting(name, "10s", as_good=r"\d{2,}s|\d{5,}ms|\d+m") for name in _CHECKS),
            SLOWER_FAILOVERS,
            syntax="{}: {}",
        ),
        Safeguard(
            ("disk-stall",),
            (Setting("monitor.fs.health.enabled", "true"),),
            "a node leaves the cluster if its disk fails a test write",
            syntax="{}: {}",
            if_set="Check `monitor.fs.health.refresh_interval`, and on OpenSearch `monitor.fs.health.healthy_timeout_threshold`. "
            "By default, each takes a minute or more.",
        ),
    )
    advice = {
        "no-recovery": Remedy(
            "Check that each shard has a replica, and that three nodes can be elected as the manager."
        )
    }

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Reads the connection settings from a URL, whose path is the prefix of a reverse proxy."""
        given, rest = super().read_url(url._replace(path=""))
        if rest.pop("verify_certs", "").lower() in ("false", "no", "0"):
            given["verify"] = False
        return given | {"path": url.path.rstrip("/")}, rest
