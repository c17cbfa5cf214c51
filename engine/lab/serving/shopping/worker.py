"""The shop's worker: takes jobs from the queue and sends a mail for each. It listens on no port.

Sending takes MAIL_TIME seconds, and ends with a row in the table `mails`.
"""

import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import NoReturn

import psycopg
import redis

from engine.lab.serving.shopping import jobs
from engine.lab.serving.shopping.settings import WEAK
from engine.lab.serving.shopping.stores import query

TAKEN = "mails:taken"  # the jobs in progress
BLOCK = 1  # seconds for which one command waits for a job
RETRY_AFTER = 0.5  # seconds
SENDERS = 32  # threads
_stopping = threading.Event()


def _pop(queue: redis.Redis) -> str | None:
    popped = queue.brpop([jobs.WAITING], BLOCK)
    return str(popped[1]) if popped else None


def _reserve(queue: redis.Redis) -> str | None:
    """Takes the next job, but keeps it in Redis until it is done, so that a crash can't lose it."""
    moved = queue.blmove(jobs.WAITING, TAKEN, BLOCK, "RIGHT", "LEFT")
    return None if moved is None else str(moved)


def send(queue: redis.Redis, ref: str) -> None:
    time.sleep(float(os.environ["MAIL_TIME"]))  # the mail server's time
    while True:
        with suppress(psycopg.OperationalError):
            query("INSERT INTO mails (ref) VALUES (%s) ON CONFLICT DO NOTHING", (ref,))
            break
        time.sleep(RETRY_AFTER)  # until the database is back
    with suppress(redis.RedisError):  # the job is then done again, which is harmless
        queue.lrem(TAKEN, 0, ref)


def work(queue: redis.Redis, senders: ThreadPoolExecutor) -> NoReturn:
    """Requeues the jobs that a crash or a lost connection has left, and then sends mails until it is stopped."""
    while queue.lmove(TAKEN, jobs.WAITING, "LEFT", "RIGHT"):
        pass
    while not _stopping.is_set():
        if ref := take(queue):
            senders.submit(send, queue, ref)
    senders.shutdown()
    sys.exit()


def main() -> NoReturn:
    queue, senders = jobs.client("worker", BLOCK), ThreadPoolExecutor(SENDERS)
    if take is _pop:  # Redis no longer has the jobs in progress, so only a crash may drop them
        signal.signal(signal.SIGTERM, lambda *_: _stopping.set())
    while True:
        try:
            work(queue, senders)
        except redis.RedisError as error:
            print(f"{type(error).__name__}: {error}", file=sys.stderr, flush=True)
            time.sleep(RETRY_AFTER)  # until the queue is back


# Returns the next job.
take = _pop if "lost-effect" in WEAK else _reserve

if __name__ == "__main__":
    main()
