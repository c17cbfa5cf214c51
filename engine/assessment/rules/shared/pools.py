"""The errors by which connection pools say that all their connections are taken."""

import re

from engine.assessment.questions import Trait
from engine.assessment.rules.shared.outages import unrecovered_journeys
from engine.assessment.signs.observations import Observation

# A finding quotes the match, so no pattern may match free text of the application.
_EXHAUSTED = re.compile(
    r"""timeout\ exceeded\ when\ trying\ to\ connect  # node-postgres
    | Timeout\ acquiring\ a\ connection  # Knex
    | ConnectionAcquireTimeoutError  # Sequelize
    | Timed\ out\ fetching\ a\ new\ connection  # Prisma
    | No\ connections?\ available  # mysql2, redis-py
    | QueuePool\ limit\ of\ size\ \d+\ overflow\ \d+\ reached  # SQLAlchemy
    | couldn't\ get\ a\ connection\ after\ [\d.]+\ sec  # psycopg
    | Pool\ (is\ empty|reached\ maximum\ size)  # urllib3
    | (connection\ )?pool\ (is\ |has\ been\ )?exhausted  # psycopg2, Jedis, redigo, Npgsql
    | \bPoolTimeout\b(?![=:]\ ?\d) | connection\ pool\ timeout  # httpx, go-redis
    | Connection\ is\ not\ available,\ request\ timed\ out(?!.*active=0)  # HikariCP
    | Timeout\ waiting\ for\ (idle\ object|connection\ from\ pool)  # Commons Pool, Apache HttpClient 4
    | ConnectionRequestTimeoutException  # Apache HttpClient 5
    | could\ not\ obtain\ a\ connection\ from\ the\ pool  # Active Record
    | ConnectionPool::TimeoutError | \b0/\d+\ available  # connection_pool
    | Timed\ out\ while\ checking\ out\ a\ connection  # MongoDB
    | too\ many\ (connections|clients|open\ files) | remaining\ connection\ slots\ are\ reserved
    | max\ number\ of\ clients\ reached""",
    re.VERBOSE | re.IGNORECASE,
)


def says_exhausted(text: str) -> bool:
    return bool(_EXHAUSTED.search(text))


def quote_exhausted_pool(observation: Observation, service: str) -> str:
    """Returns the error of an exhausted pool from the service's late logs or its answers, or ""."""
    late = (observation.end + observation.last_pass) / 2
    logs = [
        row
        for row in observation.result.measurements.get("logs", ())
        if row["service"] == service and row.get("new") and row.get("last_at", 0) > late
    ]
    texts = [row.get("text", "") for row in logs]
    # Just after a hang, a sound pool is full too. A later error tells more than the first answer then.
    if not (observation.has(Trait.WAITS) and any(row.get("level") == "error" for row in logs)):
        texts += [
            failure.text
            for j in unrecovered_journeys(observation)
            if (failure := j.under.first_failure_after)
        ]
    return next((found[0] for found in map(_EXHAUSTED.search, texts) if found), "")
