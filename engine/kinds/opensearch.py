from engine.json_object import Json
from engine.kinds import USUAL_QUERY, Failover, Kind, Remedy, Scheme, Url

TRANSPORT = tuple(range(9300, 9310))  # further nodes on one host take the next free port
SAFE = "index.translog.durability: request, index.number_of_replicas: 1"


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
    options = ("index",)
    has_users = True

    ports = (9200,)
    membership = {"": "engine.probes._membership.opensearch:read"}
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

    templates = ("database-crashes", "slow-database")
    durable = True
    advice = {
        "crash": Remedy(
            "Sync the translog before a write is acknowledged, and give each shard a replica.", SAFE
        ),
        "failover": Remedy(
            "Give each shard a replica, and sync the translog before a write is acknowledged.", SAFE
        ),
        "slow-failover": Remedy(
            "Give each shard a replica, and detect a silent manager sooner.",
            "index.number_of_replicas: 1, cluster.fault_detection.leader_check.timeout: 3s",
        ),
        "no-recovery": Remedy(
            "Give each shard a replica, and run three nodes that can be elected as the manager.",
            "index.number_of_replicas: 1",
        ),
    }

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """The path is the prefix of a reverse proxy."""
        given, rest = super().read_url(url._replace(path=""))
        if rest.pop("verify_certs", "").lower() in ("false", "no", "0"):
            given["verify"] = False
        return given | {"path": url.path.rstrip("/")}, rest
