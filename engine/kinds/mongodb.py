from urllib.parse import parse_qsl, unquote

from engine.json_object import Json
from engine.kinds import Failover, Kind, Knock, Remedy, Scheme, Url

# OP_MSG with {isMaster: 1, $db: "admin"}
IS_MASTER = (
    b"\x37\0\0\0\x01\0\0\0\0\0\0\0\xdd\x07\0\0\0\0\0\0\0"
    b"\x22\0\0\0\x10isMaster\0\x01\0\0\0\x02$db\0\x06\0\0\0admin\0\0"
)
SWITCHES = {  # by the key of a query: the connection's field, and its value for `true`
    "tls": ("tls", True),
    "ssl": ("tls", True),
    "tlsinsecure": ("verify", False),
    "tlsallowinvalidcertificates": ("verify", False),
}


def election(timeout: int | None = None) -> Failover:
    """A secondary adds up to 15% to the timeout, which is in milliseconds. The winner then catches up."""
    return Failover.by(1.15 * (timeout or 10_000) / 1000 + 5, "settings.electionTimeoutMillis", timeout)


class Mongodb(Kind):
    """MongoDB: a replica set, a standalone, or the routers of a sharded cluster."""

    label = "MongoDB"
    aliases = ("mongo",)
    schemes = {"mongodb": Scheme(27017), "mongodb+srv": Scheme(27017, tls=True)}
    query_fields = {"tlscafile": "ca", "tlscertificatekeyfile": "certificate"}
    options = (
        "replicaSet",
        "authSource",
        "authMechanism",
        "w",
        "journal",
        "readConcernLevel",
        "readPreference",
    )
    has_users = True
    has_databases = True

    ports = (27017, 27018, 27019)
    membership = {"": "engine.probes._membership.mongodb:read"}
    programs = ("mongod", "mongos")
    images = (
        "mongo",
        "mongodb",
        "mongodb-community-server",
        "mongodb-enterprise-server",
        "mongodb-sharded",
        "percona-server-mongodb",
    )
    tools = ("mongosh", "mongo", "mongodump", "mongorestore", "mongoexport", "mongostat", "mongotop")
    knock = Knock(IS_MASTER, rb"(?s).{8}\x01\0\0\0\xdd\x07\0\0")
    front_page = rb"trying to access MongoDB over HTTP"
    logins = {  # of the official images, and of that of Bitnami
        "user": (
            "MONGO_INITDB_ROOT_USERNAME",
            "MONGODB_INITDB_ROOT_USERNAME",
            "MONGODB_USERNAME",
            "MONGODB_ROOT_USER",
        ),
        "database": ("MONGO_INITDB_DATABASE", "MONGODB_INITDB_DATABASE", "MONGODB_DATABASE"),
    }

    failover = election()

    templates = ("database-crashes", "slow-database")
    advice = {
        "failover": Remedy(
            "Write with a majority, so that a new primary has all acknowledged writes. With an arbiter, the default is w: 1.",
            "w: majority",
        ),
        "crash": Remedy(
            "Acknowledge writes only after they are in the journal of a majority.", "w: majority, j: true"
        ),
        "anomaly": Remedy(
            "Write with a majority, and use linearizable reads at the primary. Transactions only have snapshot isolation.",
            "w: majority, readConcern: linearizable, readPreference: primary",
        ),
        "slow-failover": Remedy(
            "Lower the election timeout of the replica set, which is 10 s by default.",
            "settings.electionTimeoutMillis: 5000",
        ),
        "no-recovery": Remedy(
            "Check that a majority of the voting members runs, and that one of them has a priority above 0.",
            "rs.status(), rs.conf()",
        ),
    }
    stores = {"mongodb": "engine.journeys.stores.mongodb:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Drivers ignore the case of a query's keys."""
        if url.scheme == "mongodb+srv":
            raise ValueError(
                "mongodb+srv:// is not supported. List the members, as in mongodb://a:27017,b:27017/?tls=true."
            )
        query = {key.lower(): (key, value) for key, value in parse_qsl(url.query)}
        given: Json = {field: query.pop(key)[1] for key, field in self.query_fields.items() if key in query}
        given["tls"] = bool(given)
        for key, value in (query.pop(key) for key in SWITCHES if key in query):
            if value.lower() not in ("true", "false"):
                raise ValueError(f"{key} in the URL is neither true nor false. Write {key}=true.")
            field, on = SWITCHES[key.lower()]
            if value.lower() == "true":
                given |= {"tls": True, field: on}
        given["database"] = unquote(url.path.strip("/"))
        given["options"] = {
            name: query.pop(name.lower())[1] for name in self.options if name.lower() in query
        }
        return {field: value for field, value in given.items() if value or field == "verify"}, dict(
            query.values()
        )
