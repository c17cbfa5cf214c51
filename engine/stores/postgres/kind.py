import signal
from typing import TYPE_CHECKING

from engine.formats.json_object import Json
from engine.kinds import (
    PLAIN,
    WAITS_FOR_REPLICA,
    Kind,
    Knock,
    Safeguard,
    Scheme,
    Setting,
    Url,
)
from engine.kinds.shared.safeguards import SERIALIZABLE, WAITS_FOR_DISK

if TYPE_CHECKING:
    import asyncio

SSL_REQUEST = bytes.fromhex("0000000804d2162f")
_WAITS_FOR_STANDBY = Setting("synchronous_commit", "on", as_good="remote_.*")


class Postgres(Kind):
    """PostgreSQL servers with streaming replication, and poolers in front of them."""

    label = "PostgreSQL"
    aliases = ("postgresql",)
    schemes = {"postgres": Scheme(5432), "postgresql": Scheme(5432)}
    options = (  # of libpq, except the last
        "sslmode",
        "sslnegotiation",
        "channel_binding",
        "target_session_attrs",
        "application_name",
        "options",
        "read_from",
    )
    _library_options = (
        "connect_timeout",
        "target_session_attrs",
        "load_balance_hosts",
        "keepalives",
        "keepalives_idle",
        "keepalives_interval",
        "keepalives_count",
        "tcp_user_timeout",
    )
    _host_passwords = (
        "PGPASSWORD",
        "PGPASSFILE",
        "PGSERVICE",
        "~/.pgpass",
        "KRB5CCNAME",
        "/tmp/krb5cc_{uid}",
    )
    _host_certificates = ("PGSSLCERT", "PGSERVICE", "~/.postgresql/postgresql.crt")
    has_users = True
    has_databases = True

    ports = (5432,)
    membership = {"": "engine.stores.postgres.members:read"}
    members_at_api = "engine.stores.postgres.members:of_api"
    programs = ("postgres", "postmaster")
    images = ("postgresql", "postgis", "pgvector", "timescaledb", "pgbouncer")
    tools = ("psql", "pgcli", "pg_dump", "pg_dumpall")
    knock = Knock(SSL_REQUEST, rb"[SN]\Z")
    replicator = "wal ?receiver"
    regroup = "engine.inspection.grouping.managed_groups:regroup"
    poolers = {"pgbouncer": "engine.inspection.configuration.pgbouncer:routes"}
    _pooler_advice = {
        "pgbouncer": "Check that PgBouncer is pointed at the new leader at once, "
        "and that `server_login_retry` and `dns_max_ttl` are a second or two. Both are 15 s by default."
    }
    password_variables = (
        "POSTGRES_PASSWORD",
        "POSTGRESQL_PASSWORD",
        "PATRONI_SUPERUSER_PASSWORD",
        "PGPASSWORD_SUPERUSER",
    )
    logins = {  # of the official image, and of those of Bitnami, Red Hat and Patroni
        "user": (
            "POSTGRES_USER",
            "POSTGRESQL_USERNAME",
            "POSTGRESQL_USER",
            "PATRONI_SUPERUSER_USERNAME",
            "PGUSER_SUPERUSER",
        ),
        "database": ("POSTGRES_DB", "POSTGRES_DATABASE", "POSTGRESQL_DATABASE"),
    }

    shutdown_signal = signal.SIGINT  # after SIGTERM, it waits until its last client has left
    works_in_data = "always"  # its open files may all be in one part of it, such as pg_wal
    data_links = ("pg_wal", "pg_tblspc/*")
    roles = "engine.stores.postgres.roles:PostgresRoles"
    stays_leader = True
    _starters = "engine.managers:starters"
    coordinated = True

    templates = ("database-crashes", "replica-lag", "slow-database")
    durable = True
    _image_settings = ("pgdata|pgroot|data_directory|(?-i:D)",)
    _image_directories = ("/var/lib/postgresql/data", "/bitnami/postgresql/data", "/home/postgres/pgdata")
    settings = (
        "synchronous_commit",
        "fsync",
        "full_page_writes",
        "synchronous_standby_names",
        "wal_sender_timeout",
        "wal_receiver_timeout",
        "statement_timeout",
        "default_transaction_isolation",
    )
    _read_only_error = "SQLSTATE 25006"
    safeguards = (
        # `fsync` matters only when the host goes down: the kernel keeps what a killed process has written.
        Safeguard(("power-failure",), (Setting("fsync", "on"),), WAITS_FOR_DISK, syntax="{} = {}"),
        Safeguard(
            ("crash", "power-failure"),
            (Setting("synchronous_commit", "on", as_good="local|remote_.*"),),
            WAITS_FOR_DISK,
            syntax="{} = {}",
            if_set="Check that the tables are not unlogged, and that no role or session commits asynchronously. "
            "The server's own settings don't explain the loss.",
            is_proven=True,
        ),
        Safeguard(
            ("failover",),
            (Setting("synchronous_standby_names", "'ANY 1 (*)'", as_good=".+"), _WAITS_FOR_STANDBY),
            WAITS_FOR_REPLICA,
            syntax="{} = {}",
            note="Promote only the standby that is furthest ahead.",
            setups=(PLAIN,),
        ),
        Safeguard(
            ("failover",),
            (_WAITS_FOR_STANDBY,),
            WAITS_FOR_REPLICA,
            syntax="{} = {}",
        ),
        SERIALIZABLE,
    )
    stores = {"sql": "engine.stores.postgres.data_check:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Reads the connection settings from a URL. As in libpq, only `sslmode` decides on TLS."""
        given, rest = super().read_url(url)
        given.pop("tls", None)
        if given["options"].get("target_session_attrs") in ("read-write", "primary"):
            # Only test clients may use it, since each standby would look down to a check.
            rest["target_session_attrs"] = given["options"].pop("target_session_attrs")
        return given, rest

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        writer.write(SSL_REQUEST)
        await reader.readexactly(1)
