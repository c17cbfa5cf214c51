"""Finds the health page of a web service by trying the usual ones. It sends only GET."""

import re
import time
from collections.abc import Callable, Iterator

from engine.inspection.ports.protocols import HEALTH_PATHS
from engine.journeys.expiry import names_login
from engine.journeys.recording.answers.reply import Reply
from engine.journeys.trial import Exchange

Get = Callable[[str], Exchange]  # of a path; it follows no redirect

PATIENCE = 20.0  # seconds for all pages
MAX_HTML = 4000  # characters of a health page that doesn't have “health” in its path
NO_SUCH_PAGE = "chaosboard-no-such-page"
OF_MANAGEMENT = ("/health/ready", "/q/health/ready")  # Keycloak and Quarkus serve them at a port of their own
PATHS = (  # those that check dependencies come before those that only say that the process lives
    "/health/ready",
    "/health",  # Superset, Mastodon, ASP.NET Core and many others
    "/readyz",
    "/healthz",
    "/api/health",  # Grafana, Metabase, PocketBase
    "/api/healthz",  # Gitea, Forgejo
    "/actuator/health",
    "/q/health/ready",
    "/q/health",
    "/server/health",  # Directus
    "/status.php",  # Nextcloud, ownCloud
    "/ht/",  # django-health-check, as are the next two
    "/health/",
    "/api/health/",
    "/up",  # Rails, Laravel
    "/healthcheck",
    "/health_check",
    "/health-check",
    "/_health",  # Strapi, Sentry
    "/api/v1/health",
    "/-/health/ready/",  # authentik
    "/-/readiness",  # GitLab
    "/-/ready",
    "/__heartbeat__",  # Dockerflow
    "/srv/status",  # Discourse
    "/api/v4/system/ping",  # Mattermost
    *HEALTH_PATHS,
    "/server/ping",  # Directus, where its health page needs a login
    "/alive",
    "/livez",
)
_NAMED = re.compile(
    r"health|heartbeat|read(y|iness)|(?<![a-z])(status|ping|a?live(z|ness)?|up|ht|hc)(?![a-z])", re.IGNORECASE
)
_SAYS_WELL = re.compile(r"\b(ok|up|pass|healthy|pong|ready|alive)\b", re.IGNORECASE)


def looks_like_health_path(path: str) -> bool:
    return bool(_NAMED.search(path.partition("?")[0]))


def is_login_page(path: str, answer: Exchange) -> bool:
    return names_login(path) or any(field.kind == "password" for field in _reply(answer).form_fields)


def find(get: Get, given: str) -> str:
    """Returns the path of the best health page, or "". The application may lie below a part of `given`."""
    end = time.monotonic() + PATIENCE
    for path in _candidates(given):
        answer = get(path)
        if answer.status == 429 or time.monotonic() > end:
            break
        if 300 <= (answer.status or 0) < 400 and _reply(answer).redirect.endswith(f"{path}/"):
            answer = get(path := f"{path}/")
        if _is_health_page(get, path, answer):
            return path
    return ""


def find_of_management(get: Get) -> str:
    """Returns a MicroProfile health path at a management port, or "". Other pages may be another app's."""
    for path in OF_MANAGEMENT:
        if (answer := get(path)).status is None:  # it speaks no HTTP
            break
        data = _reply(answer).data
        if isinstance(data, dict) and data.get("status") == "UP" and "checks" in data:
            return path
    return ""


def _candidates(given: str) -> Iterator[str]:
    first = given.partition("?")[0].strip("/").partition("/")[0]
    for path in dict.fromkeys(PATHS):
        yield from (f"/{first}{path}", path) if first and "." not in first else (path,)


def _is_health_page(get: Get, path: str, answer: Exchange) -> bool:
    """Returns whether the answer is a real health page, and not what the application answers for any path."""
    reply = _reply(answer)
    if not 200 <= reply.status < 300 or is_login_page(path, answer):
        return False
    if reply.page and "health" not in path and len(reply.text) > MAX_HTML:
        return False
    other = _reply(get(re.sub(r"[^/]+(/?)$", rf"{NO_SUCH_PAGE}\1", path)))
    if not 200 <= other.status < 300:
        return True
    if reply.page:
        return False
    return bool(other.page) or (bool(_SAYS_WELL.search(reply.text)) and not _SAYS_WELL.search(other.text))


def _reply(answer: Exchange) -> Reply:
    return Reply(answer.status or 0, answer.headers, answer.body)
