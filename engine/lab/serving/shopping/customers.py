"""The API's pages for customers: login, home page, orders, and the ledgers of orders and mails."""

import hmac
import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from wsgiref.types import WSGIEnvironment

from engine.lab.serving.shopping import calls, jobs, stock
from engine.lab.serving.shopping.settings import WEAK
from engine.lab.serving.shopping.stores import products, query

Answer = tuple[str, Any]
USER = "anna"
FAILURE_COUNTS_FOR = 5.0  # seconds, unless a later order succeeds
UNAUTHORIZED = "401 Unauthorized", "log in first"
_RESERVES_STOCK = "metastable" in WEAK
_failed: dict[str, float] = {}  # by dependency: the monotonic time of a failure that no success has followed


def answer(method: str, path: str, environ: WSGIEnvironment) -> Answer | None:
    """Answers a request for one of the customers' pages, or returns None for any other path."""
    match method, path.strip("/").split("/"):
        case "POST", ["login"]:
            return login(_body(environ))
        case "GET", ["home"]:
            return "200 OK", {"products": products()[:5], "recommended": calls.recommendations()}
        case "POST", ["orders"]:
            return order(_body(environ)) if _is_logged_in(environ) else UNAUTHORIZED
        case "GET", ["orders", number]:
            return show_order(int(number)) if _is_logged_in(environ) else UNAUTHORIZED
        case "GET", ["ledger", "orders"]:
            return _ledger(query("SELECT ref FROM orders WHERE ref IS NOT NULL ORDER BY number"))
        case "GET", ["ledger", "mails"]:
            return _ledger(query("SELECT ref FROM mails ORDER BY at"))
    return None


def login(given: dict[str, Any]) -> Answer:
    if given["user"] != USER or not _same(str(given["password"]), os.environ["CUSTOMER_PASSWORD"]):
        return "401 Unauthorized", "wrong user or password"
    return "200 OK", {"token": _token()}


def order(given: dict[str, Any]) -> Answer:
    """Stores, charges and mails an order. It is pending until it has its price, and a repeated `ref` is one order."""
    item, ref = int(given["item"]), str(given["ref"])
    if _RESERVES_STOCK:
        with _track_failure("stock"):
            stock.reserve(item)
    price = {number: price for number, _, price in products()}[item]
    ((number,),) = query(
        "INSERT INTO orders (ref, product) VALUES (%s, %s)"
        " ON CONFLICT (ref) DO UPDATE SET ref = excluded.ref RETURNING number",
        (ref, item),
    )
    with _track_failure("payments"):
        calls.charge(ref, price)
    with _track_failure("queue"):
        jobs.add(ref)
    query("UPDATE orders SET price = %s WHERE number = %s", (price, number))
    return "201 Created", {"id": number, "ref": ref}


def show_order(number: int) -> Answer:
    for ref, item, price in query("SELECT ref, product, price FROM orders WHERE number = %s", (number,)):
        return "200 OK", {"id": number, "ref": ref, "item": item, "price": price}
    return "404 Not Found", "no such order"


def failing_dependencies() -> list[str]:
    """Returns the dependencies that recent orders failed on, so that the health page needs no calls of its own."""
    return [name for name, at in _failed.copy().items() if time.monotonic() - at < FAILURE_COUNTS_FOR]


@contextmanager
def _track_failure(dependency: str) -> Iterator[None]:
    try:
        yield
    except Exception:  # noted and passed on
        _failed[dependency] = time.monotonic()
        raise
    _failed.pop(dependency, None)


def _ledger(rows: list[Any]) -> Answer:
    return "200 OK", [{"ref": ref} for (ref,) in rows]


def _body(environ: WSGIEnvironment) -> dict[str, Any]:
    return dict(json.loads(environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))))


def _token() -> str:
    """Returns the customer's login token, which is the same in all processes of the API."""
    return hmac.new(os.environ["CUSTOMER_PASSWORD"].encode(), USER.encode(), "sha256").hexdigest()


def _is_logged_in(environ: WSGIEnvironment) -> bool:
    return _same(environ.get("HTTP_AUTHORIZATION", ""), f"Bearer {_token()}")


def _same(given: str, secret: str) -> bool:
    return hmac.compare_digest(given.encode(), secret.encode())
