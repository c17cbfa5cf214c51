"""The shop's API, as teams write them: a WSGI application on PostgreSQL and a cache, whose processes call each other.

gunicorn runs it. DATABASE, CACHE and PEERS (the balancer's address) come from the environment, and so does
BROKEN: while that file exists, a bad version is deployed, whose processes end at once. With PAYMENTS, it also has the
pages of `shopping.customers`.
"""

import json
import os
import sys
import urllib.request
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import parse_qs
from wsgiref.types import WSGIEnvironment

import psycopg
import redis

from engine.lab.serving.shopping.settings import TIMEOUT as TIMEOUT
from engine.lab.serving.shopping.settings import WEAK
from engine.lab.serving.shopping.stores import products, query

Answer = tuple[str, Any]
UNAVAILABLE = "503 Service Unavailable"
HAS_CUSTOMERS = "PAYMENTS" in os.environ
_CHECKS_DEPENDENCIES = "blind-health-check" not in WEAK

if HAS_CUSTOMERS:
    from engine.lab.serving.shopping import customers


def price(product: int) -> int:
    """Asks the API for a product's price through the balancer, as one service would ask another."""
    with urllib.request.urlopen(f"http://{os.environ['PEERS']}/prices/{product}", timeout=TIMEOUT) as answer:
        return int(answer.read())


def order(environ: WSGIEnvironment) -> Answer:
    """Stores a guest's order under the number that the caller gives, so that a repeated order is stored once."""
    given = parse_qs(environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0)).decode())
    number, product = int(given["number"][0]), int(given.get("product", ["1"])[0])
    query(
        "INSERT INTO orders (number, product, price) VALUES (%s, %s, %s) ON CONFLICT DO NOTHING",
        (number, product, price(product)),
    )
    return "201 Created", {"number": number}


def health() -> Answer:
    """Answers the health check, which fails while a dependency that orders need fails."""
    if _CHECKS_DEPENDENCIES:
        query("SELECT 1")
        if HAS_CUSTOMERS and (failing := customers.failing_dependencies()):
            return UNAVAILABLE, f"{failing[0]} fails"
    return "200 OK", "well"


def answer(method: str, path: str, environ: WSGIEnvironment) -> Answer:
    _, first, *rest = path.split("/")
    is_guest = first == "orders" and method == "POST" and "json" not in environ.get("CONTENT_TYPE", "")
    if HAS_CUSTOMERS and not is_guest and (found := customers.answer(method, path, environ)):
        return found
    if first == "alive":
        return "200 OK", "alive"
    if first == "health":
        return health()
    if first == "products":
        return "200 OK", products()
    if first == "prices" and rest:
        rows = query("SELECT price FROM products WHERE id = %s", (int(rest[0]),))
        return ("200 OK", rows[0][0]) if rows else ("404 Not Found", "no such product")
    if first == "orders" and method == "POST":
        return order(environ)
    if first == "orders":
        return "200 OK", [n for (n,) in query("SELECT number FROM orders ORDER BY number")]
    return "404 Not Found", "there is nothing here"


def application(environ: WSGIEnvironment, start_response: Callable[..., Any]) -> Iterable[bytes]:
    try:
        status, body = answer(environ["REQUEST_METHOD"], environ["PATH_INFO"], environ)
    except (psycopg.Error, redis.RedisError, OSError) as error:
        status, body = UNAVAILABLE, str(error).strip().splitlines()[0] if str(error).strip() else "lost"
    except (KeyError, TypeError, ValueError):
        status, body = "400 Bad Request", "a field is missing, or has a wrong value"
    data = json.dumps(body).encode()
    headers = [("Content-Length", str(len(data))), ("Content-Type", "application/json")]
    start_response(status, [*headers, ("X-Served-By", os.environ.get("NODE", "api"))])
    return [data]


if os.path.exists(os.environ.get("BROKEN", "")):
    sys.exit("this version does not start")
