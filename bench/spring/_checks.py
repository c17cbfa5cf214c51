"""Repeats the findings without chaosboard. Each check returns what it saw, and whether that is the defect."""

import re
import signal
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import psutil

from bench.spring._service import URL, Service
from tests.support.harness.deadline import until

PATIENCE = 40  # seconds for an answer
OUTAGE = 20  # seconds in which the table is away
ORDERS = 5
Seen = tuple[str, bool]


def frozen_postgres(service: Service) -> Seen:
    """The server freezes during a query. Before it, HikariCP would test an idle connection, with a timeout."""

    def request() -> tuple[int, float]:
        return service.curl(f"{URL}/products", PATIENCE)

    with ThreadPoolExecutor() as pool, _locked(service, "products"):
        answer = pool.submit(request)
        until(lambda: answer.done() or _waits_for_lock(service))
        with _frozen(service.pid(5432)):
            return _waited(service, answer.result(), "ProductRepository")


def frozen_kafka(service: Service) -> Seen:
    with _frozen(service.pid(9092)):
        return _waited(service, service.order("frozen", PATIENCE), "OrderController")


def failing_inserts(service: Service) -> Seen:
    """Each try of the listener fails at once."""
    prefix = uuid.uuid4().hex
    service.psql("\\c orders\nalter table shipments rename to away")
    accepted = _orders(service, prefix)
    time.sleep(OUTAGE)  # the outage itself
    service.psql("\\c orders\nalter table away rename to shipments")
    return _lost(service, prefix, accepted)


def killed_at_work(service: Service) -> Seen:
    prefix, properties = uuid.uuid4().hex, (service.stack.folder / "application.properties").read_text()
    with _locked(service, "shipments"):
        accepted = _orders(service, prefix)
        until(lambda: _waits_for_lock(service))
        service.stop(signal.SIGKILL)
        # PostgreSQL would finish the open insert for the dead client.
        service.psql("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'orders'")
    service.start(properties.splitlines())
    return _lost(service, prefix, accepted)


def _orders(service: Service, prefix: str) -> int:
    return sum(service.order(f"{prefix} {number}")[0] == 202 for number in range(ORDERS))


def _lost(service: Service, prefix: str, accepted: int) -> Seen:
    """The topic has one partition, so a later order arrives after all earlier ones."""
    service.order(f"after {prefix}")
    until(lambda: service.shipped(f"after {prefix}"))
    lost = accepted - service.shipped(prefix)
    return f"{lost} of {accepted} accepted orders were never shipped", lost > 0


def _waited(service: Service, answer: tuple[int, float], own_class: str) -> Seen:
    status, seconds = answer
    if status:
        return f"status {status} after {seconds:.1f} s", False
    threads = subprocess.run(["jstack", str(service.pid(8080))], capture_output=True, text=True).stdout
    places = sorted(set(re.findall(rf"\(({own_class}\.java:\d+)\)", threads)))
    return f"no answer within {seconds:.0f} s; jstack shows {', '.join(places) or 'no own line'}", True


def _waits_for_lock(service: Service) -> bool:
    return int(service.psql("select count(*) from pg_locks where not granted")) > 0


@contextmanager
def _locked(service: Service, table: str) -> Iterator[None]:
    holders = "from pg_stat_activity where wait_event = 'PgSleep'"

    def hold() -> None:
        with suppress(Exception):  # its session is ended
            service.psql(f"\\c orders\nbegin; lock {table}; select pg_sleep(600);")

    with ThreadPoolExecutor() as pool:
        pool.submit(hold)
        try:
            until(lambda: int(service.psql(f"select count(*) {holders}")))
            yield
        finally:
            service.psql(f"select pg_terminate_backend(pid) {holders}")


@contextmanager
def _frozen(pid: int) -> Iterator[None]:
    family = [main := psutil.Process(pid), *main.children()]

    def to_all(act: Callable[[psutil.Process], None]) -> None:
        for process in family:
            with suppress(psutil.NoSuchProcess):
                act(process)

    to_all(psutil.Process.suspend)
    try:
        yield
    finally:
        to_all(psutil.Process.resume)
