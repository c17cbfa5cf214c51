"""Pages of a board with many rows, in this process: processor time, queries and bytes of each."""

import sys
import time
from typing import Any, NamedTuple

import django

SERVICES, RUNS, LIVE = 1_000, 100_000, 20
MAX_SECONDS, MAX_QUERIES, MAX_BYTES = 0.3, 15, 300_000  # of processor time; bytes before compression
MONITORED = {"minutes": 1440, "hours": 720}


class Cost(NamedTuple):
    seconds: float
    queries: int
    size: int

    def excess(self, max_queries: int) -> list[str]:
        """What is over its budget."""
        over = {
            f"{self.seconds:.2f} s": self.seconds > MAX_SECONDS,
            f"{self.queries} queries": self.queries > max_queries,
            f"{self.size / 1000:.0f} kB": self.size > MAX_BYTES,
        }
        return [what for what, is_over in over.items() if is_over]


def main(services: int = SERVICES, runs: int = RUNS) -> list[str]:
    """Fills the database of CHAOSBOARD_STATE, prints the cost of each page, and returns those over their budget."""
    django.setup()
    from django.contrib.auth import get_user_model
    from django.test import Client

    from tests.support.dashboard.pages import MAX_OVERVIEW_QUERIES, OVERVIEWS, of_first_rows
    from tests.support.rows import large_board

    began = time.monotonic()
    large_board.fill(services, runs, live=min(LIVE, services), **MONITORED)
    print(f"stored {services:,} services and {runs:,} runs in {time.monotonic() - began:.0f} s", flush=True)
    client = Client(headers={"Host": "localhost"})
    client.force_login(get_user_model().objects.filter(is_superuser=True)[0])
    over = []
    for name, path in of_first_rows().items():
        first, again = measure(client, path), min(measure(client, path) for _ in range(3))
        print(
            f"page {name}: ours {again.seconds:.3f} s of processor (first {first.seconds:.3f} s), "
            f"{again.queries} queries, {again.size / 1000:.0f} kB",
            flush=True,
        )
        excess = again.excess(MAX_OVERVIEW_QUERIES if name in OVERVIEWS else MAX_QUERIES)
        over += [f"{name} takes {', '.join(excess)}"] if excess else []
    return over


def measure(client: Any, path: str) -> Cost:
    from django.db import connection
    from django.test.utils import CaptureQueriesContext

    with CaptureQueriesContext(connection) as queries:
        began = time.process_time()
        answer = client.get(path)
        seconds = time.process_time() - began
    assert answer.status_code == 200, f"{path}: {answer.status_code}"
    return Cost(seconds, len(queries), len(answer.content))


if __name__ == "__main__":
    sys.exit(1 if main(*map(int, sys.argv[1:])) else 0)
