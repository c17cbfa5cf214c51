from typing import Any

from django.conf import settings
from django.http import HttpRequest
from ninja.errors import HttpError
from ninja.security import APIKeyCookie, HttpBearer
from ninja.utils import check_csrf

from apps.accounts.models import Token
from chaosboard.access import refusal


class Bearer(HttpBearer):
    """A token, which may do what both its scope and its user's role allow."""

    def authenticate(self, request: HttpRequest, token: str) -> Any:
        known = Token.find(token)
        if known is None:
            return None
        request.user, request.token = known.user, known  # type: ignore[attr-defined]  # the audit log names it
        if why := refusal(request, known.user, known):
            raise HttpError(403, why)
        return known.user


class Session(APIKeyCookie):
    """The session of a browser. Requests that change something also need the CSRF token of the page."""

    param_name = settings.SESSION_COOKIE_NAME

    def __init__(self) -> None:
        super().__init__(csrf=False)  # checked below, after the user

    def authenticate(self, request: HttpRequest, key: str | None) -> Any:
        if "Authorization" in request.headers or not request.user.is_authenticated:
            return None
        if check_csrf(request):
            raise HttpError(403, "CSRF token missing. Send X-CSRFToken, or use an API token.")
        if why := refusal(request, request.user):
            raise HttpError(403, why)
        return request.user


CALLERS: list[Any] = [Bearer(), Session()]
