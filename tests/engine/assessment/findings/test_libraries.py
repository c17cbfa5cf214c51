"""A fix names the library that the evidence shows, and no other."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from bench.assessments import fixes
from bench.snippets import stores, unloaded
from engine import kinds
from engine.assessment import rules
from engine.assessment.advice.libraries import advise_on_library, libraries

RECORDED = yaml.safe_load(Path(__file__).with_name("library_evidence.yaml").read_text())
LOGGED = yaml.safe_load(Path(__file__).with_name("driver_evidence.yaml").read_text())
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
    found = advise_on_library("no-timeout", dependency, texts)
    assert (found and found.library) == library


def test_the_fix_depends_on_the_database_and_on_where_the_call_waited() -> None:
    texts = ["django.db.utils.OperationalError"]
    assert "read_timeout" in advise_on_library("no-timeout", "mysql", texts, connecting=True).words
    assert "query_timeout" in advise_on_library("no-timeout", "postgres", texts).words
    assert "query_timeout" not in advise_on_library("no-timeout", "postgres", texts, connecting=True).words


def test_a_library_without_a_fix_does_not_get_that_of_the_layer_below() -> None:
    assert not advise_on_library(
        "retry-storm", "redis", [stack(OWN, "celery/app/amqp.py", "redis/client.py")]
    )


def test_the_data_has_only_known_kinds_and_each_fix_has_code() -> None:
    findings = {*rules.REGISTRY.built_in(), "crash", "stale-connection", "leak", "start-order"}
    variants = [each.with_variant(variant) for each in libraries() for variant in each.variants]
    for library in (*libraries(), *variants):
        assert set(library.kinds) <= dict(kinds.built_in()).keys()
        assert set(library.findings) <= findings
        for finding in library.findings:
            fixes = {library.fix(finding, kind) for kind in library.kinds} - {""}
            assert fixes or library in variants
            assert all("`" in fix and fix.count("`") % 2 == 0 and fix.endswith(".") for fix in fixes)


@pytest.mark.parametrize("program", RECORDED)
def test_real_evidence_names_its_library_and_only_for_its_kind_of_dependency(program: str) -> None:
    (case,) = (case for case in fixes.cases() if case.program == program)
    for dependency in ("http", "postgres", "redis"):
        found = advise_on_library(case.kinds[0], dependency, [RECORDED[program]])
        assert (found and found.library) == (case.library if dependency == case.dependency else None)


@pytest.mark.parametrize(
    ("logged", "finding", "dependency", "code"),
    [
        ("postgresql+asyncpg", "no-timeout", "postgres", '{"timeout": 3, "command_timeout": 3}'),
        ("postgresql+asyncpg", "no-timeout", "tcp", "command_timeout"),
        ("postgresql+asyncpg", "crash", "postgres", "OSError"),
        ("postgresql+asyncpg", "leak", "postgres", "async with AsyncSession"),
        ("postgresql+pg8000", "no-timeout", "postgres", '{"timeout": 3}'),
        ("postgresql+psycopg2", "no-timeout", "postgres", '{"connect_timeout": 3}'),
        ("mysql+aiomysql", "no-timeout", "mysql", '{"connect_timeout": 3}'),
        ("mysql+pymysql", "no-timeout", "mariadb", '"read_timeout": 3'),
        ("asyncpg", "no-timeout", "postgres", "command_timeout=3"),
        ("aiomysql", "no-timeout", "mysql", "asyncio.timeout(3)"),
        ("pg8000", "no-timeout", "postgres", "`timeout=3`"),
        ("httpx", "retry-storm", "http", "with `transport=httpx.AsyncHTTPTransport"),
        ("psycopg", "stale-connection", "postgres", "Pass `check=AsyncConnectionPool"),
        ("Django's mail", "no-timeout", "tcp", "EMAIL_TIMEOUT"),
        ("nginx", "no-timeout", "http", "proxy_read_timeout"),
        ("nginx-fastcgi", "no-timeout", "tcp", "fastcgi_read_timeout"),
        ("Caddy", "no-timeout", "http", "response_header_timeout"),
        ("HAProxy", "no-timeout", "http", "timeout server"),
    ],
)
def test_the_fix_fits_the_driver_in_the_log(logged: str, finding: str, dependency: str, code: str) -> None:
    assert code in advise_on_library(finding, dependency, [LOGGED[logged]]).words


@pytest.mark.parametrize(
    ("dependency", "texts"),
    [
        ("postgres", ["sqlalchemy.exc.TimeoutError"]),
        ("postgres", ["sqlalchemy.exc.TimeoutError", LOGGED["asyncpg"]]),
        (
            "postgres",
            ["sqlalchemy.exc.TimeoutError", LOGGED["postgresql+asyncpg"], LOGGED["postgresql+psycopg2"]],
        ),
        ("mysql", ["sqlalchemy.exc.OperationalError: (pymysql.err.OperationalError)"]),
        ("mysql", [stack(OWN, "sqlalchemy/engine/base.py", "asyncmy/connection.pyx")]),
        ("mysql", [stack(OWN, "django/db/backends/utils.py", "mysql/connector/django/base.py")]),
        ("postgres", [stack(OWN, "tortoise/queryset.py", "asyncpg/connection.py")]),
    ],
)
def test_the_fix_stays_general_if_the_driver_is_unknown_or_in_doubt(
    dependency: str, texts: list[str]
) -> None:
    assert advise_on_library("no-timeout", dependency, texts) is None


def test_errors_under_other_faults_show_the_driver_of_a_call_that_hangs() -> None:
    texts = [stack(OWN, "sqlalchemy/engine/default.py"), LOGGED["postgresql+psycopg2"]]
    assert "connect_timeout" in advise_on_library("no-timeout", "postgres", texts).words


def test_one_sign_of_knex_counts_for_the_errors_of_its_driver() -> None:
    texts = [RECORDED["with_pg.js"], "Connection Error: Connection ended unexpectedly"]
    found = advise_on_library("no-timeout", "postgres", texts)
    assert (found.library, "query_timeout" in found.words) == ("knex", True)


def test_go_gets_the_parameters_of_its_driver_only() -> None:
    logged = (
        "[mysql] 2026/12/29 22:38:26 packets.go:60 read tcp 127.0.0.1:60822->127.0.0.1:41525: i/o timeout"
    )
    assert "readTimeout" in advise_on_library("no-timeout", "mysql", [logged]).words
    assert "readTimeout" not in advise_on_library("no-timeout", "mysql", ["driver: bad connection"]).words


def test_the_processes_of_a_service_count_more_than_what_it_forwards_or_logs() -> None:
    assert (
        advise_on_library("no-timeout", "http", ["User-Agent: node"], programs=["caddy"]).library == "Caddy"
    )
    assert not advise_on_library("no-timeout", "http", [LOGGED["nginx"]], programs=["nginx", "php-fpm"])
    assert not advise_on_library("no-timeout", "postgres", [], programs=["nginx"])


def test_the_fixes_of_hikari_name_the_settings_that_they_depend_on() -> None:
    plain, boot = ["HikariPool-1"], ["HikariPool-1", "org.springframework.boot"]
    assert "setValidationTimeout(500)" in advise_on_library("hard-dependency", "postgres", plain).words
    assert "validation-timeout=500" in advise_on_library("hard-dependency", "postgres", boot).words
    assert (
        "database-platform=org.hibernate.dialect.MariaDB"
        in advise_on_library("start-order", "mariadb", boot).words
    )


def test_no_fix_asks_to_catch_an_error_that_the_code_beside_it_may_already_catch() -> None:
    fixes = [library.fix("hard-dependency", kind) for library in libraries() for kind in library.kinds]
    assert [fix for fix in fixes if "catch" in fix.lower()] == []
    assert (
        "raises `httpx.HTTPError`, answer without"
        in advise_on_library("hard-dependency", "http", [LOGGED["httpx"]]).words
    )


@pytest.mark.slow
def test_the_bench_has_a_loader_or_a_reason_for_each_snippet_and_notices_a_new_one() -> None:
    added = replace(libraries()[0], fixes={"leak": "Pass `invented=1`."}, catch="")
    reasons = unloaded([*libraries(), *stores(), added])
    assert [snippet.code for snippet, reason in reasons.items() if not reason] == ["invented=1"]
