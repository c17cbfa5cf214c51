"""Sign-in through an OpenID Connect provider: which user somebody is, and which role their groups give."""

import re
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from typing import Any, NoReturn

from allauth.account.adapter import get_adapter as get_account_adapter
from allauth.account.models import EmailAddress
from allauth.core.exceptions import ImmediateHttpResponse
from allauth.socialaccount.adapter import DefaultSocialAccountAdapter
from allauth.socialaccount.models import SocialApp, SocialLogin
from allauth.socialaccount.providers.openid_connect import views
from allauth.socialaccount.providers.openid_connect.provider import OpenIDConnectProvider
from django.conf import settings
from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.contrib.auth.models import User
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect
from requests import RequestException

from apps.accounts import services, teams
from apps.accounts.roles import Role, board_role_of, more_roles
from apps.audit.origin import acting
from engine import credentials
from engine.errors import Refused

PROVIDER = "sso"  # the provider in addresses
LOCAL = ("http://localhost", "http://127.0.0.1")
ANY_TENANT = re.compile(r"https://login\.microsoftonline\.\w+/(common|organizations)\b")
NO_ENTRA_ADDRESS = "Entra ID sent no verified e-mail address. Ask an administrator to add the optional claims email and xms_edov."
TOO_MANY_GROUPS = (
    "You are in more groups than the provider can send. "
    "Ask an administrator to send only the groups assigned to this application."
)


def problems() -> Iterator[str]:
    """What is wrong with the settings."""
    if not settings.OIDC_ISSUER:
        return
    if not settings.OIDC_ISSUER.startswith(("https://", *LOCAL)):
        yield f"OIDC_ISSUER must start with https://, but it is {settings.OIDC_ISSUER}."
    if ANY_TENANT.match(settings.OIDC_ISSUER):
        yield "OIDC_ISSUER must name your tenant, as in https://login.microsoftonline.com/TENANT_ID/v2.0."
    for name in ("OIDC_CLIENT_ID", "OIDC_CLIENT_SECRET"):
        if not getattr(settings, name):
            yield f"OIDC_ISSUER is set, but {name} is missing."
    try:
        credentials.reveal(settings.OIDC_CLIENT_SECRET)
    except Refused as error:
        yield f"OIDC_CLIENT_SECRET: {error}"
    for group, given in settings.OIDC_ROLES.items():
        team, _, role = given.rpartition(":")
        known = [other.name.lower() for other in Role if not team or other != Role.ADMINISTRATOR]
        if role not in known:
            yield f"OIDC_ROLES gives {group} an unknown role: {role}. Use one of {', '.join(known)}."


@login_not_required
def start(request: HttpRequest) -> HttpResponse:
    """Leads to the provider."""
    try:
        return views.login(request, PROVIDER)
    except RequestException:
        return _back(request, "The single sign-on provider does not answer. Try again later.")


class Provider(OpenIDConnectProvider):
    def extract_uid(self, data: dict[str, Any]) -> str:
        """The number of a user counts for its issuer alone: another one may give it to somebody else."""
        return sha256(f"{settings.OIDC_ISSUER} {super().extract_uid(data)}".encode()).hexdigest()

    def extract_email_addresses(self, data: dict[str, Any]) -> list[EmailAddress]:
        """The verified address. Entra ID vouches for one in the ID token alone, and with a claim of its own.

        A claim counts only for the address beside it.
        """
        parts = [data[name] for name in ("userinfo", "id_token") if name in data]
        if len({str(claims.get("sub")) for claims in parts}) > 1:
            return []
        for claims in parts:
            verified = claims.get("email_verified", claims.get("xms_edov"))
            if claims.get("email") and verified is not None:
                return [EmailAddress(email=claims["email"], verified=_is_true(verified), primary=True)]
        return []


class Adapter(DefaultSocialAccountAdapter):
    def list_apps(self, request: HttpRequest, provider: Any = None, client_id: Any = None) -> list[SocialApp]:
        """The one provider of the settings."""
        if not settings.OIDC_ISSUER:
            return []
        options = {
            "server_url": settings.OIDC_ISSUER.rstrip("/"),
            "scope": settings.OIDC_SCOPES,
            "oauth_pkce_enabled": True,
        }
        secret = credentials.reveal(settings.OIDC_CLIENT_SECRET)
        return [
            SocialApp(
                provider="openid_connect",
                provider_id=PROVIDER,
                name="OpenID Connect",
                client_id=settings.OIDC_CLIENT_ID,
                secret=secret,
                settings=options,
            )
        ]

    def pre_social_login(self, request: HttpRequest, sociallogin: SocialLogin) -> None:
        with transaction.atomic():
            if not sociallogin.is_existing:
                email = next((known.email for known in sociallogin.email_addresses if known.verified), "")
                if not email and _is_entra(sociallogin.account.extra_data):
                    _refuse(request, NO_ENTRA_ADDRESS)
                user = _known(request, email) or _new(request, email, sociallogin)
                with acting(str(user), "OpenID Connect"):
                    sociallogin.connect(request, user)
            if settings.OIDC_ROLES:
                with (
                    acting(str(sociallogin.user), "OpenID Connect"),
                    suppress(Refused),
                ):  # the last administrator
                    _follow_groups(sociallogin.user, _groups(request, sociallogin.account.extra_data))

    def on_authentication_error(self, request: HttpRequest, *args: Any, **kwargs: Any) -> NoReturn:
        _refuse(request, "Sign-in at the single sign-on provider failed. Try again.")


def _known(request: HttpRequest, email: str) -> User | None:
    """The user with this address, which the provider has verified."""
    if not email:
        _refuse(request, "The single sign-on provider sent no verified e-mail address.")
    users = User.objects.filter(email__iexact=email)[:2]
    if len(users) > 1:
        _refuse(request, f"Several users have the address {email}. Ask an administrator.")
    return users[0] if users else None


def _new(request: HttpRequest, email: str, sociallogin: SocialLogin) -> User:
    if not settings.OIDC_CREATE_USERS:
        _refuse(request, f"No user has the address {email}. Ask an administrator for an invitation.")
    wished = [sociallogin.user.get_username(), email, "user"]
    user = User(username=get_account_adapter().generate_unique_username(wished), email=email)
    user.set_unusable_password()
    with acting(user.username, "OpenID Connect"):
        user.save()
        services.set_role(user, Role.VIEWER)
    return user


def _is_true(claim: object) -> bool:
    return str(claim).lower() in ("true", "1")


def _is_entra(data: dict[str, Any]) -> bool:
    return "tid" in data.get("id_token", {})  # the tenant


def _groups(request: HttpRequest, data: dict[str, Any]) -> set[str]:
    """Refuses a user whose groups did not fit into the token: any role would be a guess."""
    listed = [claims["groups"] for claims in data.values() if claims.get("groups")]
    if not listed and any(
        "groups" in claims.get("_claim_names", ()) or _is_true(claims.get("hasgroups"))
        for claims in data.values()
    ):
        _refuse(request, TOO_MANY_GROUPS)
    return {str(group) for groups in listed for group in (groups if isinstance(groups, list) else [groups])}


def _follow_groups(user: User, groups: set[str]) -> None:
    """Gives the highest role that a group of the user has, in each team and for all that has no team."""
    given: dict[str, list[Role]] = {}  # by team
    for group, text in settings.OIDC_ROLES.items():
        team, _, role = text.rpartition(":")
        given.setdefault(team, []).extend([Role(role)] if group in groups else [])
    highest = {team: max(roles, key=list(Role).index, default=None) for team, roles in given.items()}
    for team in filter(None, highest):
        teams.follow(user, team, highest[team])
    if "" in highest:
        _give_board_role(user, highest[""])


def _give_board_role(user: User, role: Role | None) -> None:
    """None: the user is a viewer, or has roles in teams alone."""
    before = board_role_of(user)
    if role is None and before is None and more_roles(user):
        return
    if (wanted := role or Role.VIEWER) != before:
        services.set_role(user, wanted)


def _refuse(request: HttpRequest, why: str) -> NoReturn:
    raise ImmediateHttpResponse(_back(request, why))


def _back(request: HttpRequest, why: str) -> HttpResponse:
    messages.error(request, why)
    return redirect("login")
