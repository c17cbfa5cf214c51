"""Times the requests and commands of this commit on a seeded database: `FIGURES.json ONLY ROUNDS`."""

import gc
import json
import math
import os
import re
import resource
import signal
import subprocess
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import psutil
from django.conf import settings
from django.contrib import messages
from django.contrib.auth.models import User
from django.core.cache import cache
from django.core.management import call_command
from django.db import connection, transaction
from django.test import Client
from django.utils import timezone

from apps.accounts.services import make_token
from apps.dashboard import latest, parts, tasks
from apps.monitors.models import Watch
from apps.schedules import permitted
from apps.schedules.models import Schedule
from bench.dashboard.speed import _commands, _inputs
from bench.dashboard.speed._routes import API, Request, find_requests, key_of
from bench.dashboard.speed._table import COMMAND, EXPORT, PAGE, REFRESH
from engine import ROOT
from engine.runtime.garbage import on_large_stack
from tests.dev import stand_ins

Figure = dict[str, Any]
ENOUGH = 1.0  # seconds, after which a call is not repeated
PATIENCE = 60  # seconds for all calls of one request or command
HALT_LAST = {"halt": 1, "halt/resume": 2, "resume": 2}  # its file stops what would come after it
REFRESH_NAME = "the Overview's refresh"


class NotTimed(Exception):
    def __init__(self, why: str, status: int = 0) -> None:
        super().__init__(" ".join(why.split())[:300])
        self.status = status


class Visitor:
    def __init__(self, name: str) -> None:
        self.user = User.objects.get(username=name)
        self.user.tokens.filter(name="timing").delete()
        self.token = make_token(self.user, "timing")[1]
        self.handler = Client().handler  # a new one would load the middleware and list all static files

    def client(self, address: str) -> Client:
        """Signs in each time, since some requests sign out."""
        needs_token = address.startswith((f"/{API}", "/metrics"))
        client = Client(
            headers={"Host": "localhost"} | ({"Authorization": f"Bearer {self.token}"} if needs_token else {})
        )
        client.handler = self.handler
        if not needs_token:
            client.force_login(self.user, "django.contrib.auth.backends.ModelBackend")
        return client


def main() -> None:
    output, only, rounds = Path(sys.argv[1]), re.compile(sys.argv[2]), int(sys.argv[3])
    prepare_board()
    figures: dict[str, Figure] = {}
    output.write_text("{}")
    for name, kind, measure in find_measurements(output.parent):
        if only.search(name):
            figures[name] = {"kind": kind, **on_large_stack(partial(fastest, measure, rounds, kind))}
            if only.pattern:  # it may leave out the formats that an export has
                figures[name].pop("export", None)
            output.write_text(json.dumps(figures))
    connection.close()


def give_up(*_: object) -> None:
    raise NotTimed(f"It did not end within {PATIENCE} s.")


def prepare_board() -> None:
    signal.signal(signal.SIGALRM, give_up)
    warnings.filterwarnings("ignore", "StreamingHttpResponse must consume")
    call_command("migrate", verbosity=0, skip_checks=True)  # a kept database may be older than the code
    for service in json.loads((settings.CHAOSBOARD_STATE / stand_ins.FILE).read_text()):
        for node in service["nodes"]:
            address = ("127.0.0.1", int(node["address"].rpartition(":")[2]))
            server = stand_ins._Server(address, partial(stand_ins._Handler, service["name"], node["name"]))
            threading.Thread(target=server.serve_forever, args=(60,), daemon=True).start()
    now = timezone.now()
    for schedule in Schedule.objects.select_related("experiment__target__environment"):  # as the tick does
        next_at = min(permitted.upcoming(schedule, now, 1, ()), default=None)
        Schedule.objects.filter(pk=schedule.pk).update(next_at=next_at, planned_at=now)
    tasks.snapshot()
    latest.KEPT, parts.MIN_AGE, parts.MAX_SHARE = 0, 0, math.inf


def find_measurements(folder: Path) -> Iterator[tuple[str, str, Callable[[], Figure]]]:
    admin, member = Visitor("admin"), Visitor("member")
    requests = [request for request in find_requests() if not request.reason]
    gc.freeze()  # as the web process does
    yield REFRESH_NAME, REFRESH, partial(time_refresh, admin)
    yield f"{REFRESH_NAME}, as member", REFRESH, partial(time_refresh, member)
    for request in sorted(requests, key=lambda each: HALT_LAST.get(key_of(each.route), 0)):
        kind = EXPORT if request.is_export else PAGE
        yield request.name, kind, partial(time_request, admin, request)
        if request.method in ("", "GET") and not request.form and not request.route.startswith("shared/"):
            yield f"{request.name}, as member", kind, partial(time_for_member, member, request)
    for line, problem in _commands.find_lines().items():
        yield f"chaosboard {line}", COMMAND, partial(time_command, line, problem, folder)


def fastest(measure: Callable[[], Figure], rounds: int, kind: str) -> Figure:
    """A first request also imports modules and reads templates, so it is always repeated. A command starts anew each time."""
    least = 1 if kind == COMMAND else 2
    signal.alarm(PATIENCE)
    try:
        found = [measure()]
        if "seconds" not in found[0]:
            return found[0]
        while len(found) <= rounds and (len(found) < least or found[-1]["seconds"] < ENOUGH):
            found.append(measure())
    except Exception as error:  # the table names it, and the others are still timed
        return {"problem": str(error) if isinstance(error, NotTimed) else repr(error)}
    finally:
        signal.alarm(0)
    return min(found, key=lambda figure: figure["seconds"])


def time_request(visitor: Visitor, request: Request, methods: tuple[str, ...] = ("GET", "POST")) -> Figure:
    of_export = {"export": f"{request.method} /{request.route}"} if request.form else {}
    for method in [request.method] if request.method else methods:
        is_change = method != "GET" or request.case.row is not None
        try:
            with transaction.atomic() if is_change else nullcontext():
                address, body = request.address(), request.body() if method != "GET" else {}
                cache.clear()
                parts._kept.clear()
                figure = send(visitor.client(address), method, address, body, request.case.status)
                if is_change:
                    transaction.set_rollback(True)
                return figure | of_export
        except NotTimed as refusal:
            if request.form and refusal.status in (400, 404):
                return of_export
            if refusal.status != 405 or method == methods[-1]:
                raise
    raise NotTimed("It takes neither GET nor POST.")


def time_for_member(member: Visitor, request: Request) -> Figure:
    try:
        return time_request(member, request, ("GET",))
    except NotTimed as refusal:
        if refusal.status not in (403, 404, 405):
            raise
        return {}


def time_refresh(visitor: Visitor) -> Figure:
    """Asks for changes as an open page does, after the monitor has stored another round of good checks."""
    client = visitor.client("/")
    shown = dict(re.findall(r'data-part="([^"]+)" data-tag="([^"]*)"', client.get("/").text))
    if not shown:
        raise NotTimed("The Overview has no parts.")
    client.get(address := f"/changes/?{urlencode(shown)}")
    return send(client, "GET", address, {})


def send(client: Client, method: str, address: str, body: dict[str, Any], status: int = 0) -> Figure:
    Watch.objects.update(looked_at=timezone.now())  # as the monitor does
    queries = []
    call = partial(getattr(client, method.lower()), address)
    if method != "GET":
        as_json = {"content_type": "application/json"} if address.startswith(f"/{API}") else {}
        call = partial(call, body, **as_json)

    def note_query(execute: Any, sql: str, *more: Any) -> Any:
        began = time.perf_counter()
        try:
            return execute(sql, *more)
        finally:
            queries.append((time.perf_counter() - began, sql))

    used = make_processor_clock()
    with connection.execute_wrapper(note_query):
        before, answer = used(), call()
        content = b"".join(answer) if answer.streaming else answer.content
        seconds = used() - before
    if answer.status_code != status:
        check_answer(answer, content)
    return {
        "seconds": seconds,
        "queries": len(queries),
        "bytes": len(content),
        "slowest": max(queries, default=0),
    }


def check_answer(answer: Any, content: bytes) -> None:
    """Raises NotTimed for a refusal, which a page may give as a message with a redirect."""
    if answer.status_code >= 400:
        text = content.decode(errors="replace").rpartition("<h1")[2].removeprefix(">")
        raise NotTimed(f"{answer.status_code} {re.sub('<[^>]*>', ' ', text)}", answer.status_code)
    for message in messages.get_messages(answer.wsgi_request):
        if message.level >= messages.ERROR:
            raise NotTimed(str(message))


def make_processor_clock() -> Callable[[], float]:
    """Returns a clock of this process, its children, and its connection's process in PostgreSQL."""
    if connection.vendor != "postgresql":
        return lambda: time.process_time() + children_time()
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        backend = Path(f"/proc/{cursor.fetchone()[0]}/schedstat")
    return lambda: time.process_time() + children_time() + int(backend.read_text().split()[0]) / 1e9


def children_time() -> float:
    """Includes the connections to PostgreSQL that have ended."""
    own = resource.getrusage(resource.RUSAGE_CHILDREN)
    alive = (child.cpu_times() for child in psutil.Process().children())  # such as the renderer of PDFs
    seconds = own.ru_utime + own.ru_stime + sum(times.user + times.system for times in alive)
    if pid := os.environ.get("SERVER_PID"):
        server = psutil.Process(int(pid)).cpu_times()
        seconds += server.children_user + server.children_system
    return seconds


def time_command(line: str, problem: str, folder: Path) -> Figure:
    if problem:
        raise NotTimed(problem)
    words = _commands.split_line(line, _inputs.write_inputs(folder))
    command, before = [sys.executable, ROOT / ".ci/chaosboard_launcher.py", *words], children_time()
    done = subprocess.run(command, cwd=folder, input="", capture_output=True, text=True)
    if done.returncode:
        raise NotTimed(f"Exit code {done.returncode}: {(done.stderr or done.stdout)[-250:]}")
    return {"seconds": children_time() - before}
