"""Asks the API of the Alertmanager in ALERTMANAGER_URL for its alerts, once a second."""

import json
import os
import threading
import time
from queue import SimpleQueue
from typing import NamedTuple

from engine._alerts.messages import Sighting, of_api

URL, TOKEN = "ALERTMANAGER_URL", "ALERTMANAGER_TOKEN"
INTERVAL = 1.0  # seconds
TIMEOUT = 4.0  # seconds for an answer


class Answer(NamedTuple):
    at: float  # epoch seconds
    alerts: list[Sighting]
    error: str = ""


def is_set() -> bool:
    return bool(os.environ.get(URL, "").strip())


def ask() -> Answer:
    from engine.wire import WireError, web  # loads httpx

    url, token = os.environ[URL].strip().rstrip("/"), os.environ.get(TOKEN, "").strip()
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    try:
        body = web.ask("GET", f"{url}/api/v2/alerts", patience=TIMEOUT, headers=headers)
        return Answer(time.time(), of_api(json.loads(body)))
    except WireError as error:
        return Answer(time.time(), [], str(error))
    except ValueError:
        return Answer(time.time(), [], "its answer is no list of alerts")


class Poller(threading.Thread):
    def __init__(self) -> None:
        super().__init__(name="alerts", daemon=True)
        self.answers: SimpleQueue[Answer] = SimpleQueue()
        self.closed = threading.Event()

    def run(self) -> None:
        while not self.closed.wait(INTERVAL):
            self.answers.put(ask())
