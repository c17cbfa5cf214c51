"""The witness: a patient client of the application. It imports nothing of chaosboard. Times are Unix seconds."""

import http.client
import threading
import time
import uuid
from collections.abc import Callable, Mapping
from typing import NamedTuple, Self

import psutil

PATIENCE = 120  # seconds for an answer
LOOK_EVERY = 0.2  # seconds between two looks at the processes


class Request(NamedTuple):
    method: str
    path: str
    headers: Mapping[str, str] = {}
    body: str | None = None


class Answer(NamedTuple):
    """`status` is 0 where the connection failed. `record` is empty for a request that only reads."""

    sent: float
    ended: float
    status: int
    record: str

    @property
    def is_error(self) -> bool:
        return not 200 <= self.status < 400


class Absence(NamedTuple):
    """The time in which a service had no process. `until` is None while it has none."""

    service: str
    since: float
    until: float | None


def send(host: str, request: Request, record: str = "") -> Answer:
    sent, connection = time.time(), http.client.HTTPConnection(host, timeout=PATIENCE)
    try:
        connection.request(request.method, request.path, request.body, dict(request.headers))
        response = connection.getresponse()
        response.read()
        return Answer(sent, time.time(), response.status, record)
    except (OSError, http.client.HTTPException):
        return Answer(sent, time.time(), 0, record)
    finally:
        connection.close()


def find_process(command: str) -> psutil.Process | None:
    """Returns the oldest living process whose command line contains `command`."""
    found = [
        process
        for process in psutil.process_iter(["cmdline", "create_time"])
        if command in " ".join(process.info["cmdline"] or ())
    ]
    return min(found, key=lambda process: (process.info["create_time"], process.pid), default=None)


class Witness:
    """Writes numbered records at a fixed rate, and notes which services exit. It also gets `page`, if there is one."""

    def __init__(
        self, host: str, write: Callable[[str], Request], rate: float, page: str, commands: Mapping[str, str]
    ) -> None:
        self.answers: list[Answer] = []
        self.absences: list[Absence] = []
        self._host, self._write, self._rate, self._page = host, write, rate, page
        self._stopped = threading.Event()
        self._requests: list[threading.Thread] = []
        self._loops = [threading.Thread(target=self._send_all)]
        self._loops += [threading.Thread(target=self._watch, args=service) for service in commands.items()]

    def __enter__(self) -> Self:
        for loop in self._loops:
            loop.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        for loop in self._loops:
            loop.join()
        for request in self._requests:
            request.join()

    def _send_all(self) -> None:
        prefix, began, number = f"w{uuid.uuid4().hex[:6]}", time.monotonic(), 0
        while not self._stopped.wait(max(0, began + number / self._rate - time.monotonic())):
            record = f"{prefix}{number:05}"
            self._begin(self._write(record), record)
            if self._page:
                self._begin(Request("GET", self._page), "")
            number += 1

    def _begin(self, request: Request, record: str) -> None:
        thread = threading.Thread(target=lambda: self.answers.append(send(self._host, request, record)))
        self._requests.append(thread)
        thread.start()

    def _watch(self, service: str, command: str) -> None:
        process, gone = find_process(command), None
        while not self._stopped.wait(LOOK_EVERY):
            if process and _is_alive(process):
                continue
            gone = gone or time.time()
            if process := find_process(command):
                self.absences.append(Absence(service, gone, time.time()))
                gone = None
        if gone:
            self.absences.append(Absence(service, gone, None))


def _is_alive(process: psutil.Process) -> bool:
    try:
        return bool(process.is_running() and process.status() != psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return False
