"""What users of each role are offered, and what they are told where they may not go."""

import re

import pytest
from django.core.management import CommandError, call_command
from django.test import Client
from django.urls import resolve

from apps.accounts.roles import Role, role_of
from apps.audit.models import Entry
from chaosboard.access import needed
from tests.support.dashboard.pages import of_first_rows
from tests.support.rows import factories, large_board
from tests.support.servers.addresses import state

__all__ = ["state"]
NOT_FOR_ONE = ("/api/", "docs", "status:")  # or the same for all users
OPEN = ("/api/v1/openapi.json", "/docs/", "/static/", "/status/")
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]


def offered(page: str, address: str) -> set[tuple[str, str]]:
    """The method and address of each form and button; not of those that the style sheet hides from readers."""
    page = re.sub(r'<form class="operate".*?</form>', "", page, flags=re.DOTALL)
    posts = re.findall(r'<form[^>]* method="post"[^>]*>|<button[^>]* formaction=[^>]*>', page)
    forms = {re.search(r'action="([^"?#]*)', tag) for tag in posts}
    links = re.findall(r'<a [^>]*href="(/[^"?#]*)', page)
    return {("POST", form[1] if form else address) for form in forms} | {("GET", link) for link in links}


@pytest.mark.slow
@pytest.mark.parametrize("role", [Role.VIEWER, Role.OPERATOR])
def test_pages_offer_nothing_that_would_be_refused(role: Role, client: Client) -> None:
    large_board.fill(1, 8, live=1)
    client.force_login(factories.user("ada", role), backend="django.contrib.auth.backends.ModelBackend")
    refused = set()
    for name, path in of_first_rows().items():
        answer = client.get(path)
        if answer.status_code != 200 or name.startswith(NOT_FOR_ONE):
            continue
        for method, address in offered(answer.content.decode(), path.partition("?")[0]):
            if address.startswith(OPEN):
                continue
            if not role.includes(needed(method, resolve(address).route)):
                refused.add(f"{name}: {method} {address}")
    assert not refused, "\n".join(sorted(refused))


def test_a_refusal_says_which_role_is_needed_and_who_gives_it(client: Client, admin_user: object) -> None:
    client.force_login(factories.user("ada", "operator"))
    page = client.get("/services/add/")
    said = "This needs the role Owner. Your role is Operator. An administrator can change it: admin."
    assert (page.status_code, said in page.content.decode()) == (403, True)
    assert client.delete("/api/v1/schedules/1").json()["error"] == said


def test_the_command_gives_roles_but_keeps_one_administrator(admin_user: object) -> None:
    call_command("user", "bert")
    call_command("user", "bert", role="viewer")
    bert = type(admin_user).objects.get(username="bert")
    assert role_of(bert) == Role.VIEWER
    assert Entry.objects.filter(kind="user", name="bert")[0].changes == {"role": ["owner", "viewer"]}
    with pytest.raises(CommandError, match="only administrator"):
        call_command("user", "admin", role="owner")
    call_command("user", "bert", role="administrator")
    call_command("user", "admin", role="owner")
    assert role_of(type(admin_user).objects.get(username="admin")) == Role.OWNER
