"""The weakness `metastable`: one thread reserves the stock for all orders, and also for those whose caller has left.

An order that waits too long asks again. After a stall, these retries keep the queue full as long as there are enough orders.
"""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from engine.lab.serving.shopping.stores import query

WORK = 0.05  # seconds for one reservation, so at most 20 a second
WAIT = 0.5  # seconds for each attempt
ATTEMPTS = 3  # so the queue stays full above 20 / 3 orders a second
_places = threading.BoundedSemaphore(20)  # in the queue: twice as many as are done within WAIT
_clerk = ThreadPoolExecutor(1)


def reserve(item: int) -> None:
    """Reserves an item through the single stock thread, with retries. Raises ConnectionError if that stays busy."""
    for _ in range(ATTEMPTS):
        if _places.acquire(timeout=WAIT):
            with suppress(TimeoutError):
                return _clerk.submit(_look_up, item).result(WAIT)
    raise ConnectionError("the stock is busy")


def _look_up(item: int) -> None:
    try:
        query("SELECT 1 FROM products WHERE id = %s", (item,))
        time.sleep(WORK)  # the warehouse's time
    finally:
        _places.release()
