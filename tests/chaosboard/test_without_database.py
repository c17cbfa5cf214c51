"""A board whose database is away."""

from pathlib import Path
from typing import Any

import pytest
from django.db import OperationalError, connection
from django.test import Client

from engine import state as files
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db


def refuse(*_query: Any) -> None:
    raise OperationalError("connection refused")


def signed_in(user: Any) -> Client:
    client = Client(raise_request_exception=False)
    client.force_login(user)
    assert client.get("/runs/").status_code == 200
    return client


def test_every_page_offers_the_halt_and_it_works(admin_user: Any, state: Path) -> None:
    client = signed_in(admin_user)
    with connection.execute_wrapper(refuse):
        page = client.get("/services/")
        assert page.status_code == 503
        assert 'action="/halt/"' in page.content.decode()
        halted = client.post("/halt/", {"reason": "the database is gone"}).content.decode()
    assert "the database is gone" in halted
    halt = files.current_halt(state)
    assert halt
    assert (halt.by, halt.reason) == ("admin", "the database is gone")


def test_a_stranger_halts_nothing(state: Path) -> None:
    client = Client(raise_request_exception=False)
    client.cookies["chaosboard_halt"] = "admin"
    with connection.execute_wrapper(refuse):
        client.cookies["chaosboard_session"] = "some-session"
        answer = client.post("/halt/", {"reason": "why not"})
    assert answer.status_code == 503
    assert "manage.py halt" in answer.content.decode()
    assert files.current_halt(state) is None


def test_who_has_signed_out_halts_nothing(admin_user: Any, state: Path) -> None:
    client = signed_in(admin_user)
    client.post("/logout/")
    client.get("/login/")
    with connection.execute_wrapper(refuse):
        client.cookies["chaosboard_session"] = "some-session"
        client.post("/halt/", {"reason": "why not"})
    assert files.current_halt(state) is None


def test_who_only_reads_halts_nothing(db: None, state: Path) -> None:
    client = signed_in(factories.user("ada", "viewer"))
    with connection.execute_wrapper(refuse):
        client.post("/halt/", {"reason": "why not"})
    assert files.current_halt(state) is None


def test_the_api_says_it_in_json(admin_user: Any) -> None:
    client = signed_in(admin_user)
    with connection.execute_wrapper(refuse):
        answer = client.get("/api/v1/services")
    assert answer.status_code == 503
    assert answer.json()["error"].startswith("The database does not answer")
