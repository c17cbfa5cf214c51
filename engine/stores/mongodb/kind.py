from urllib.parse import parse_qsl, unquote

from engine.formats.json_object import Json
from engine.kinds import (
    IN_CLIENTS,
    NEEDLESS_FAILOVERS,
    SLOW_FAILOVERS,
    Failover,
    Kind,
    Knock,
    Remedy,
    Safeguard,
    Scheme,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import WAITS_FOR_DISK, current_reads, longer_timeouts

# OP_MSG with {isMaster: 1, $db: "admin"}
IS_MASTER = (
    b"\x37\0\0\0\x01\0\0\0\0\0\0\0\xdd\x07\0\0\0\0\0\0\0"
    b"\x22\0\0\0\x10isMaster\0\x01\0\0\0\x02$db\0\x06\0\0\0admin\0\0"
)
SWITCHES = {  # by the key of a query: the connection's field, and its value for `true`
    "tls": ("tls", True),
    "ssl": ("tls", True),
    "tlsallowinvalidhostnames": ("verify_name", False),
    "tlsinsecure": ("verify", False),
    "tlsallowinvalidcertificates": ("verify", False),
}
WATCHDOG = "watchdogPeriodSeconds"  # -1 turns it off, and 60 is the least
_MAJORITY = Setting("w", "majority", option="client.w")


def election(timeout: int | None = None) -> Failover:
    """Returns the expected failover time: `timeout` (ms) plus up to 15%, and the winner's catch-up."""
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
    _library_options = (
        "directConnection",
        "retryWrites",
        "timeoutMS",
        "wTimeoutMS",
        "socketTimeoutMS",
        "connectTimeoutMS",
        "serverSelectionTimeoutMS",
        "heartbeatFrequencyMS",
        "maxIdleTimeMS",
    )
    has_users = True
    has_databases = True

    ports = (27017, 27018, 27019)
    membership = {"": "engine.stores.mongodb.members:read"}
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
    password_variables = (
        "MONGO_INITDB_ROOT_PASSWORD",
        "MONGODB_INITDB_ROOT_PASSWORD",
        "MONGODB_PASSWORD",
        "MONGODB_ROOT_PASSWORD",
    )
    logins = {  # of the official images, and of that of Bitnami
        "user": (
            "MONGO_INITDB_ROOT_USERNAME",
            "MONGODB_INITDB_ROOT_USERNAME",
            "MONGODB_USERNAME",
            "MONGODB_ROOT_USER",
        ),
        "database": ("MONGO_INITDB_DATABASE", "MONGODB_INITDB_DATABASE", "MONGODB_DATABASE"),
    }

    data_lock = "mongod.lock"
    data_links = ("journal",)
    _image_settings = ("dbpath",)
    _image_directories = ("/data/db", "/bitnami/mongodb/data")
    failover = election()
    needs_majority = True

    templates = ("database-crashes", "slow-database")
    settings = (
        "w",
        "readConcern",
        "writeConcernMajorityJournalDefault",
        "settings.electionTimeoutMillis",
        "arbiterOnly",
        WATCHDOG,
    )
    safeguards = (
        Safeguard(
            ("failover", "crash", "power-failure"),
            (_MAJORITY,),
            "each write waits for the journals of a majority",
            IN_CLIENTS,
            syntax="{}: {}",
            is_proven=True,
        ),
        Safeguard(
            ("crash", "power-failure"),
            (Setting("writeConcernMajorityJournalDefault", "true"),),
            WAITS_FOR_DISK,
            "in `rs.reconfig()`",
            syntax="{}: {}",
        ),
        current_reads("readPreference: primary", "more load on the primary", is_proven=True),
        Safeguard(
            ("stale-read",),
            (Setting("readConcern", "linearizable", option="client.read_concern"), _MAJORITY),
            "each read and write waits for a majority",
            IN_CLIENTS,
            syntax="{}: {}",
            note="Only the primary serves such reads.",
        ),
        Safeguard(
            SLOW_FAILOVERS,
            (Setting("settings.electionTimeoutMillis", "5000", unit=0.001),),
            NEEDLESS_FAILOVERS,
            "in `rs.reconfig()`",
            syntax="{}: {}",
            is_proven=True,
        ),
        Safeguard(
            ("follower-partition", "link-broken"),
            (Setting("arbiterOnly", "false"),),
            "one more copy of the data",
            "for each member",
            syntax="{}: {}",
            note="Replace the arbiter with a member that stores data, since an arbiter can't confirm a majority write.",
            if_set="If writes stopped without an election, check whether `settings.chainingAllowed: false` helps. "
            "By default, a secondary may replicate from the one that failed, and then confirms no write for a while. "
            "After an election, check in `rs.conf()` whether a member with a higher `priority` took the role back.",
        ),
        longer_timeouts({"settings.electionTimeoutMillis": 10_000}, 0.001, "in `rs.reconfig()`", "{}: {}"),
        Safeguard(
            ("disk-stall",),
            (Setting(WATCHDOG, "60", as_good=r"\d+"),),
            "a member exits if its disk stalls for a minute or two",
            syntax="--setParameter {}={}",
            note="Without this watchdog, a primary with a stalled disk still answers heartbeats.",
            if_set=f"Allow twice `{WATCHDOG}` and an election for this failover, or add a quicker watchdog of your own. "
            "MongoDB's watchdog is on, and its shortest period is 60 s.",
            is_proven=True,
        ),
    )
    advice = {
        "anomaly": Remedy("Check that your clients write with a majority, and read from the primary."),
        "isolation": Remedy(
            "Check that each transaction also updates the documents that it relies on. Snapshots allow write skew."
        ),
        "no-recovery": Remedy(
            "Check in `rs.status()` that a majority of the voting members is running, "
            "and that one of them has a priority above 0."
        ),
    }
    stores = {"mongodb": "engine.stores.mongodb.data_check:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Reads the connection settings from a URL. Like the drivers, it ignores the case of the query's keys."""
        if url.scheme == "mongodb+srv":
            raise ValueError(
                "mongodb+srv:// is not the address of a node. List the members, as in "
                "mongodb://a:27017,b:27017/?tls=true, or run `chaosboard init URL`."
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
        given["database"] = unquote(url.path.strip("/")).partition(".")[0]  # a collection may follow
        given["options"] = {
            name: query.pop(name.lower())[1] for name in self.options if name.lower() in query
        }
        return {field: value for field, value in given.items() if value or field.startswith("verify")}, dict(
            query.values()
        )
