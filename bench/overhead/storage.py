"""The space that monitoring and runs take, with PostgreSQL: `python -m bench.storage`.

A dashboard monitors 100 services of three nodes for two minutes. Its rows of one minute are then copied to each
minute that monitoring keeps, and to the hours of 30 days. The size of a run is the growth over six runs, after a first one.
"""

import os
import tempfile
from pathlib import Path

import psycopg
from psycopg.rows import TupleRow

from bench.overhead._web_targets import PORT, address
from bench.overhead.monitors import Targets
from tests.support.dashboard.board import Board, clear
from tests.support.databases import postgres
from tests.support.harness.deadline import until

Database = psycopg.Connection[TupleRow]

SERVICES, NODES, RUNS, DAYS = 100, 3, 6, 30
KEPT_MINUTES = 2 * 24 * 60
WHOLE_MINUTE = """
SELECT min(start) FROM (
    SELECT start FROM monitors_bucket WHERE span = 60 AND seconds >= 55 GROUP BY start HAVING count(*) = %s
) AS whole
"""
COPY = """
INSERT INTO copied (target_id, span, start, up, part, failing, down, hurt, seconds, latencies)
SELECT target_id, %(span)s, start + n * %(span)s * interval '1 second', up, part, failing, down, hurt, seconds,
       CASE %(span)s WHEN 60 THEN latencies ELSE (
           SELECT jsonb_object_agg(key, 60) FROM monitors_bucket, jsonb_each(latencies)
       ) END
FROM generate_series(1, %(count)s) AS n, monitors_bucket WHERE span = 60 AND start = %(minute)s ORDER BY n
"""
RUN_TABLES = """
SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables WHERE relname NOT LIKE 'monitors%'
"""


def monitoring(board: Board, database: Database) -> str:
    for service in range(SERVICES):
        nodes = [{"address": f"{address(service * NODES + node)}:{PORT}"} for node in range(NODES)]
        board.api("POST", "services", {"name": f"web{service}", "kind": "http", "nodes": nodes})
    minute = until(lambda: database.execute(WHOLE_MINUTE, [SERVICES]).fetchall()[0][0], 300)

    def size(span: int, count: int) -> int:
        with database.transaction(force_rollback=True):
            database.execute("CREATE TABLE copied (LIKE monitors_bucket INCLUDING ALL)")
            database.execute(COPY, {"span": span, "count": count, "minute": minute})
            return int(database.execute("SELECT pg_total_relation_size('copied')").fetchall()[0][0])

    minutes, day = size(60, KEPT_MINUTES), size(3600, 24 * DAYS) / DAYS
    return f"{SERVICES} monitored services: {minutes / 1e6:.0f} MB, and {day / 1e6:.1f} MB a day"


def runs(board: Board, database: Database, pid: int) -> str:
    node = {"address": f"{address(0)}:{PORT}", "driver": {"process": {"pid": pid}}}
    board.api("POST", "services", {"name": "paused", "kind": "http", "nodes": [node]})
    document = {
        "name": "Pause",
        "target": "paused",
        "baseline": "4s",
        "steady_state": [{"probe": "http", "every": "100ms"}],
        "faults": [{"at": "0s", "for": "2s", "pause": {"nodes": 1}}],
        "recovery": {"stable": "4s"},
    }
    experiment = board.api("POST", "experiments", document)["id"]

    def sizes_after(count: int) -> tuple[int, int]:
        for _ in range(count):
            _perform(board, experiment)
        database.execute("VACUUM FULL")
        files = sum(file.stat().st_size for file in (board.state / "runs").rglob("*") if file.is_file())
        return int(database.execute(RUN_TABLES).fetchall()[0][0]), files

    before, after = sizes_after(1), sizes_after(RUNS)
    tables, files = ((now - then) / RUNS / 1e3 for then, now in zip(before, after, strict=True))
    return f"a run of 10 s: {tables:.0f} kB in PostgreSQL, {files:.0f} kB in the state directory"


def _perform(board: Board, experiment: int) -> None:
    run = board.api("POST", f"experiments/{experiment}/start", {})["id"]
    until(lambda: board.api("GET", f"runs/{run}")["state"] == "done")
    result = board.api("GET", f"runs/{run}/result")
    assert result["ending"] == "finished", result["headline"]


def main() -> None:
    with (
        tempfile.TemporaryDirectory(prefix="chaosboard-storage-") as folder,
        postgres.empty_database() as url,
        psycopg.connect(url, autocommit=True) as database,
        Targets(SERVICES * NODES).process as servers,
    ):
        os.environ["DATABASE_URL"] = url
        state = Path(folder, "state")
        try:
            board = Board(state)
            print(monitoring(board, database), flush=True)
            print(runs(board, database, servers.pid), flush=True)
        finally:
            clear(state)


if __name__ == "__main__":
    main()
