"""The pages of a web service that are safe to request: its front page, and the plain links on it."""

import re
from collections.abc import Iterator
from urllib.parse import urljoin, urlsplit

from selectolax.lexbor import LexborHTMLParser

from engine.journeys import Journey, Request, trial
from engine.journeys.answers import names_action
from engine.journeys.sending import Sent
from engine.target import Target

MAX_LINKS = 8
_PLAIN_PATH = re.compile(r"(/[A-Za-z0-9_-]{1,24}){1,4}(/|\.html|\.php)?")  # no query, download or long token


def journey_of(path: str) -> Journey:
    return Journey("page", (Request("GET", path),))


async def find(service: Target, *, follow_links: bool) -> list[str]:
    """Returns the front page and its safe links, or no path if the front page fails or redirects to another site."""
    sent: list[Sent] = []
    tried = await trial.perform(journey_of("/"), [service], listener=sent.append)
    if not (tried.ok and (answer := sent[-1].answer) and sent[-1].endpoint.origin == sent[0].endpoint.origin):
        return []
    paths = links(answer.text, tried.exchanges[-1].url) if follow_links else ()
    return ["/", *list(dict.fromkeys(paths))[:MAX_LINKS]]


def links(page: str, url: str) -> Iterator[str]:
    for link in LexborHTMLParser(page).css("a[href]:not([rel~=nofollow], [data-method], [download])"):
        try:
            parts = urlsplit(urljoin(url, link.attributes["href"]))
        except ValueError:
            continue
        is_plain = parts[:2] == urlsplit(url)[:2] and not parts.query and _PLAIN_PATH.fullmatch(parts.path)
        if is_plain and not names_action(f"{parts.path} {link.text()}"):
            yield parts.path
