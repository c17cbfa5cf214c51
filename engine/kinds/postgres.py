import signal
from typing import TYPE_CHECKING

from engine.json_object import Json
from engine.kinds import Failover, Kind, Knock, Remedy, Scheme, Url

if TYPE_CHECKING:
    import asyncio

SSL_REQUEST = bytes.fromhex("0000000804d2162f")


def patroni_failover(settings: Json, *, survives: bool = False) -> Failover:
    """The leader's lock expires after `ttl`. A Patroni that `survives` its server keeps it while it tries a restart."""
    ttl, loop_wait = float(settings.get("ttl", 30)), float(settings.get("loop_wait", 10))
    by_former_name = float(settings.get("master_start_timeout", 300))
    start = float(settings.get("primary_start_timeout", by_former_name))
    name, wait = ("primary_start_timeout", start) if survives else ("ttl", ttl)
    named = f"{name} ({wait:g}) and loop_wait ({loop_wait:g})" if settings else f"{name} and loop_wait"
    return Failover(wait + 2 * loop_wait + 5, f"Patroni's {named}")


class Postgres(Kind):
    """PostgreSQL servers with streaming replication, and poolers in front of them."""

    label = "PostgreSQL"
    aliases = ("postgresql",)
    schemes = {"postgres": Scheme(5432), "postgresql": Scheme(5432)}
    options = (  # of libpq
        "sslmode",
        "sslnegotiation",
        "channel_binding",
        "target_session_attrs",
        "application_name",
        "options",
    )
    has_users = True
    has_databases = True

    ports = (5432,)
    membership = {"": "engine.probes._membership.postgres:read"}
    members_at_api = "engine.probes._membership.postgres:of_api"
    programs = ("postgres", "postmaster")
    images = ("postgresql", "postgis", "pgvector", "timescaledb", "pgbouncer")
    tools = ("psql", "pgcli", "pg_dump", "pg_dumpall")
    knock = Knock(SSL_REQUEST, rb"[SN]\Z")
    admin_page = rb'"patroni": *\{'
    auxiliary_ports = {"postgres": (8008,), "patroni": (8008,), "spilo": (8008, 8080)}
    replicator = "wal ?receiver"
    regroup = "engine.inspection.patroni:regroup"
    poolers = {"pgbouncer": "engine.inspection.pgbouncer:routes"}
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
    roles = "engine.drivers._roles.postgres:PostgresRoles"
    stays_leader = True
    coordinator = "coordinator of Patroni"
    coordinated = True
    failover = patroni_failover({})

    templates = ("database-crashes", "replica-lag", "slow-database")
    durable = True
    advice = {
        "failover": Remedy(
            "Use synchronous replication, so that the standby has all acknowledged writes.",
            "synchronous_commit = on, synchronous_standby_names = 'ANY 1 (*)'",
        ),
        "crash": Remedy(
            "A commit then waits until it is on disk. Unlogged tables are still emptied after a crash.",
            "synchronous_commit = on, fsync = on",
        ),
    }
    advice_with = {
        "Patroni": {
            "failover": Remedy(
                "Let Patroni promote only a replica that has all acknowledged writes.",
                "synchronous_mode: true, synchronous_mode_strict: true",
            ),
            "slow-failover": Remedy(
                "Let Patroni fail over sooner. Keep loop_wait + 2 × retry_timeout within ttl.",
                "ttl: 20, loop_wait: 2, retry_timeout: 5, primary_start_timeout: 0",
            ),
            "no-recovery": Remedy(
                "Check that a replica may be promoted, and that the former leader can follow it.",
                "maximum_lag_on_failover, use_pg_rewind: true",
            ),
        }
    }
    stores = {"sql": "engine.journeys.stores.postgres:read"}

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """For libpq, `sslmode` alone decides whether TLS is used."""
        given, rest = super().read_url(url)
        given.pop("tls", None)
        return given, rest

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        writer.write(SSL_REQUEST)
        await reader.readexactly(1)
