"""Sign-in through a provider that runs in a process of its own."""

import json
import sys
from collections.abc import Iterator
from typing import Any

import httpx
import pytest
from django.contrib.auth.models import User
from django.test import Client

from apps.accounts import teams
from apps.accounts.roles import Role, board_role_of, role_of
from apps.audit.models import Entry
from chaosboard import ports
from chaosboard.checks import single_sign_on_is_complete
from tests.support.databases.logins import started
from tests.support.harness.deadline import DEADLINE
from tests.support.rows import factories
from tests.support.servers.identity_provider import CLIENT, SECRET

pytestmark = pytest.mark.django_db
EVA = {"sub": "17", "email": "Eva@example.org", "email_verified": True, "preferred_username": "eva"}


@pytest.fixture(scope="module")
def issuer() -> Iterator[str]:
    port = ports.choose(1)[0]
    with started([sys.executable, "-m", "tests.support.servers.identity_provider", str(port)], port):
        yield f"http://127.0.0.1:{port}"


@pytest.fixture(autouse=True)
def provider(issuer: str, settings: Any) -> None:
    settings.OIDC_ISSUER, settings.OIDC_CLIENT_ID, settings.OIDC_CLIENT_SECRET = issuer, CLIENT, SECRET


def sign_in(client: Client, **changed: Any) -> Any:
    """Follows the redirects to the provider, where a person signs in, and back."""
    there = client.get("/login/sso/?next=/runs/")
    person = {name: value for name, value in {**EVA, **changed}.items() if value is not None}
    back = httpx.get(
        f"{there.url}&person={json.dumps(person)}", trust_env=False, verify=False, timeout=DEADLINE
    )
    return client.get(back.headers["Location"], follow=True)


def sign_in_at_entra(client: Client, **claims: Any) -> Any:
    """Microsoft's UserInfo has the address, but only the ID token has optional claims and groups."""
    token = {"tid": "9b1c", "preferred_username": EVA["email"], "email": EVA["email"], **claims}
    return sign_in(client, email_verified=None, preferred_username=None, id_token=token)


@pytest.mark.slow
def test_an_invited_user_is_found_by_the_verified_address(client: Client) -> None:
    eva = factories.user("eva.m", "operator", email="eva@example.org")
    assert "Sign in with single sign-on" in client.get("/login/").content.decode()
    assert sign_in(client).redirect_chain[-1][0] == "/runs/"
    assert client.get("/runs/").context["user"] == eva
    entry = Entry.objects.filter(action="signed in")[0]
    assert (entry.by, entry.changes) == ("eva.m", {"method": [None, "single sign-on"]})
    User.objects.update(email="")
    client.post("/logout/")
    sign_in(client)  # is known by the number at the provider from now on
    assert client.get("/runs/").context["user"] == eva
    assert role_of(eva) == Role.OPERATOR


@pytest.mark.parametrize(
    ("changed", "said"),
    [
        ({}, "No user has the address eva@example.org. Ask an administrator for an invitation."),
        ({"email_verified": False}, "sent no verified e-mail address"),
        ({"email": "twice@example.org"}, "Several users have the address twice@example.org"),
        ({"email": "off@example.org"}, "This account is disabled."),
    ],
)
def test_others_are_refused_in_words(client: Client, changed: dict[str, Any], said: str) -> None:
    for name in ("one", "two"):
        factories.user(name, email="twice@example.org")
    factories.user("off", email="off@example.org", is_active=False)
    assert said in sign_in(client, **changed).content.decode()
    assert client.get("/runs/").status_code == 302


def test_new_users_are_viewers_where_the_setting_allows_them(client: Client, settings: Any) -> None:
    settings.OIDC_CREATE_USERS = True
    factories.user("eva")
    sign_in(client)
    user = client.get("/runs/").context["user"]
    assert (user.email, role_of(user), user.has_usable_password()) == ("eva@example.org", Role.VIEWER, False)
    assert user.username != "eva"


def test_groups_give_roles_at_each_sign_in(client: Client, settings: Any, admin_user: User) -> None:
    settings.OIDC_ROLES = {"sre": "operator", "platform": "administrator"}
    factories.user("eva", "editor", email="eva@example.org")
    for groups, role in ((["sre", "x"], "operator"), (["platform", "sre"], "administrator"), ([], "viewer")):
        sign_in(client, groups=groups)
        assert role_of(User.objects.get(username="eva")) == role
        client.post("/logout/")


def test_groups_give_roles_in_teams(client: Client, settings: Any) -> None:
    settings.OIDC_ROLES = {
        "pay": "Payments:owner",
        "pay-leads": "Payments:operator",
        "ads": "Adverts:viewer",
    }
    payments = teams.save("Payments")
    eva = factories.user("eva", "operator", email="eva@example.org")
    for groups, roles in ((["pay", "pay-leads", "ads"], ["editor"]), (["pay-leads"], ["operator"]), ([], [])):
        sign_in(client, groups=groups)
        assert list(payments.members.values_list("role", flat=True)) == roles
        # no group is about the rest of the board
        assert board_role_of(User.objects.get(pk=eva.pk)) == Role.OPERATOR
        client.post("/logout/")


@pytest.mark.parametrize("yes", [True, "1"])
def test_entra_id_vouches_for_an_address_by_its_own_claim(client: Client, yes: object) -> None:
    eva = factories.user("eva.m", email="eva@example.org")
    sign_in_at_entra(client, xms_edov=yes)
    assert client.get("/runs/").context["user"] == eva


@pytest.mark.parametrize(
    ("claims", "said"),
    [
        ({}, "add the optional claims email and xms_edov"),
        ({"xms_edov": False}, "no verified e-mail address"),
        ({"xms_edov": "0"}, "no verified e-mail address"),
        ({"xms_edov": True, "email_verified": False}, "no verified e-mail address"),
        ({"xms_edov": True, "email": ""}, "no verified e-mail address"),
        ({"xms_edov": True, "sub": "18"}, "no verified e-mail address"),
        ({"xms_edov": True, "email": "other@example.org"}, "No user has the address other@example.org"),
    ],
)
def test_an_unverified_address_takes_over_no_account(
    client: Client, claims: dict[str, Any], said: str
) -> None:
    factories.user("eva", email="eva@example.org")
    assert said in sign_in_at_entra(client, **claims).content.decode()
    assert client.get("/runs/").status_code == 302


def test_one_group_may_come_as_a_string(client: Client, settings: Any) -> None:
    settings.OIDC_ROLES, settings.OIDC_CREATE_USERS = {"sre": "operator", "s": "administrator"}, True
    sign_in_at_entra(client, xms_edov=True, groups="sre")
    user = client.get("/runs/").context["user"]
    assert (user.username, role_of(user)) == ("eva", Role.OPERATOR)


@pytest.mark.parametrize("overage", [{"_claim_names": {"groups": "src1"}}, {"hasgroups": True}])
def test_groups_that_do_not_fit_into_the_token_change_no_role(
    client: Client, settings: Any, overage: dict[str, Any]
) -> None:
    settings.OIDC_ROLES = {"sre": "operator"}
    factories.user("eva", "operator", email="eva@example.org")
    assert "more groups than" in sign_in_at_entra(client, xms_edov=True, **overage).content.decode()
    assert client.get("/runs/").status_code == 302
    assert role_of(User.objects.get(username="eva")) == Role.OPERATOR
    settings.OIDC_ROLES = {}
    assert sign_in_at_entra(client, xms_edov=True, **overage).redirect_chain[-1][0] == "/runs/"


def test_a_required_second_factor_is_left_to_the_provider(client: Client, settings: Any) -> None:
    settings.CHAOSBOARD_TWO_FACTOR = "all"
    factories.user("eva", email="eva@example.org")
    assert sign_in(client).redirect_chain[-1][0] == "/runs/"


@pytest.mark.slow
def test_a_provider_that_fails_is_named(client: Client, settings: Any) -> None:
    settings.OIDC_CLIENT_SECRET = "wrong"
    assert "Sign-in at the single sign-on provider failed" in sign_in(client).content.decode()
    settings.OIDC_ISSUER = f"http://127.0.0.1:{ports.choose(1)[0]}"
    assert "does not answer" in client.get("/login/sso/", follow=True).content.decode()


@pytest.mark.slow
def test_wrong_settings_are_named_at_start(settings: Any) -> None:
    assert single_sign_on_is_complete() == []
    settings.OIDC_ISSUER, settings.OIDC_CLIENT_ID = "http://id.example.org", ""
    settings.OIDC_CLIENT_SECRET, settings.OIDC_ROLES = "file:/nowhere/secret", {"sre": "boss"}
    said = " ".join(problem.msg for problem in single_sign_on_is_complete())
    for name in ("https://", "OIDC_CLIENT_ID is missing", "/nowhere/secret", "unknown role: boss"):
        assert name in said
    settings.OIDC_ISSUER = "https://login.microsoftonline.com/common/v2.0"
    assert "must name your tenant" in single_sign_on_is_complete()[0].msg
    settings.OIDC_ISSUER = ""
    assert single_sign_on_is_complete() == []
