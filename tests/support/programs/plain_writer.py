"""A witness that imports nothing of the engine: `plain_writer.py URL SENTINEL_PORT`.

It posts 10 orders a second until its input ends. It then reads Redis itself, and prints its loss as JSON.
"""

import json
import select
import sys
import time
import urllib.request
from contextlib import suppress
from itertools import count

from redis.sentinel import Sentinel


def main(url: str, sentinel: str) -> None:
    acknowledged = {}
    for number in count():
        if select.select([sys.stdin], [], [], 0.1)[0]:
            break
        with suppress(OSError):
            urllib.request.urlopen(url, json.dumps({"ref": f"plain-{number}"}).encode(), timeout=5).close()
            acknowledged[f"plain-{number}".encode()] = time.monotonic()
    stored = set(Sentinel([("127.0.0.1", int(sentinel))]).master_for("orders").lrange("orders", 0, -1))
    times = [at for ref, at in acknowledged.items() if ref not in stored]
    print(json.dumps({"lost": len(times), "lost_for": max(times, default=0) - min(times, default=0)}))


if __name__ == "__main__":
    main(*sys.argv[1:])
