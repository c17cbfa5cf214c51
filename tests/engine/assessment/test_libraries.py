"""A fix names the library that the evidence shows, and no other."""

from pathlib import Path

import pytest
import yaml

from bench import fixes
from engine import kinds
from engine.assessment import rules
from engine.assessment._libraries import advice, libraries

RECORDED = yaml.safe_load(Path(__file__).with_name("library_evidence.yaml").read_text())
OWN = "/srv/shop/views.py"
SOCKET = "/usr/lib/python3.11/http/client.py"
REQUESTS = ("requests/api.py", "urllib3/connection.py", SOCKET)


def stack(*files: str) -> str:
    """Takes the outermost file first. A relative file is that of an installed package."""
    paths = [file if file.startswith("/") else f"/venv/site-packages/{file}" for file in files]
    return "\n".join(f'  File "{path}", line 1, in request' for path in paths)


def java(caller: str) -> str:
    names = ["jdk.internal.net.http.HttpClientImpl", caller, "org.apache.Server", "java.lang.Thread"]
    return "\n".join(f"\tat {name}.run({name.rpartition('.')[2]}.java:1)" for name in names)


@pytest.mark.parametrize(
    ("dependency", "texts", "library"),
    [
        ("http", [stack("django/core/handlers/base.py", OWN, *REQUESTS)], "requests"),
        ("http", [stack(OWN, "sentry_sdk/integrations/httpx.py", "httpx/_client.py")], "httpx"),
        ("http", [stack(OWN, SOCKET)], "http.client"),
        ("http", [stack(OWN, "stripe/_http_client.py", *REQUESTS), "User-Agent: python-requests"], None),
        ("http", [stack(OWN, "botocore/client.py", "urllib3/connection.py", SOCKET)], None),
        ("http", [stack("/srv/shop/requests/models.py")], None),
        ("http", [java("com.shop.Prices")], "java.net.http"),
        ("http", [java("feign.http2client.Http2Client")], None),
        ("http", ["main.f()\n\t/srv/main.go:9\nnet/http.(*conn).serve()\n\t/go/server.go:1"], None),
        ("http", ['"GET /requests HTTP/1.1" 500', "could not fetch rates", "User-Agent: node-fetch"], None),
        ("postgres", [stack(OWN, *REQUESTS)], None),
        ("postgres", [stack("django/db/backends/base/base.py", OWN, "psycopg/cursor.py")], "psycopg"),
        ("postgres", [stack("django/core/handlers/base.py", OWN), "psycopg2.OperationalError"], "psycopg2"),
        ("redis", [stack("celery/worker/consumer/consumer.py", OWN, "redis/client.py")], "redis-py"),
        ("redis", [stack(OWN, "django/core/cache/backends/redis.py", "redis/client.py")], "Django"),
        ("redis", ["Error: closed\n    at close (/srv/node_modules/ioredis/built/Redis.js:1:1)"], None),
        ("tcp", [stack(OWN, *REQUESTS)], "requests"),
        ("tcp", [stack(OWN), "redis.exceptions.ConnectionError"], None),
        ("tcp", ["failed", "User-Agent: node"], "fetch"),
    ],
)
def test_the_library_is_the_one_that_the_application_calls(
    dependency: str, texts: list[str], library: str | None
) -> None:
    found = advice("no-timeout", dependency, texts)
    assert (found and found.library) == library


def test_the_fix_depends_on_the_database_and_on_where_the_call_waited() -> None:
    texts = ["django.db.utils.OperationalError"]
    assert "read_timeout" in advice("no-timeout", "mysql", texts, connecting=True).fix
    assert "query_timeout" in advice("no-timeout", "postgres", texts).fix
    assert "query_timeout" not in advice("no-timeout", "postgres", texts, connecting=True).fix


def test_a_library_without_a_fix_does_not_get_that_of_the_layer_below() -> None:
    assert not advice("retry-storm", "redis", [stack(OWN, "celery/app/amqp.py", "redis/client.py")])


def test_the_data_has_only_known_kinds_and_each_fix_has_code() -> None:
    findings = {*rules.REGISTRY.built_in(), "crash", "stale-connection", "leak", "start-order"}
    for library in libraries():
        assert set(library.kinds) <= dict(kinds.built_in()).keys()
        assert set(library.findings) <= findings
        for finding in library.findings:
            fixes = {library.fix(finding, kind) for kind in library.kinds} - {""}
            assert fixes
            assert all("`" in fix and fix.count("`") % 2 == 0 and fix.endswith(".") for fix in fixes)


@pytest.mark.parametrize("program", RECORDED)
def test_real_evidence_names_its_library_and_only_for_its_kind_of_dependency(program: str) -> None:
    (case,) = (case for case in fixes.cases() if case.program == program)
    for dependency in ("http", "postgres", "redis"):
        found = advice(case.kinds[0], dependency, [RECORDED[program]])
        assert (found and found.library) == (case.library if dependency == case.dependency else None)
