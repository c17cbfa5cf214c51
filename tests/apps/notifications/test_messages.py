"""What each service receives: its length, its markup, and where the request goes."""

import html
import logging
import random
import re
from collections.abc import Callable
from typing import Any

import markdown
import pytest
from django.test import Client

from apps.notifications import markup, sender, services
from apps.notifications.message import Entry, Message, size
from apps.notifications.models import Delivery, Severity
from engine.errors import BadInput
from tests.apps.notifications.conftest import route_to, send_all
from tests.support.servers.addresses import state
from tests.support.servers.mail_server import sink
from tests.support.servers.webhook import Receiver

__all__ = ["state"]
pytestmark = pytest.mark.django_db

TOKEN = "s3cr3tt0k3n0123456789abcdefghi"
NAME = "<b>x</b> @channel @everyone <!here> *stars* _a_ [b](c) <at>d</at> <users/all> orders_db"
BOARD = "http://localhost:8000"


def _teams(body: Any) -> str:
    return "\n\n".join(block.get("text", "") for block in body["attachments"][0]["content"]["body"])


# the URL, the text in a request, and the documented limit
CHATS: dict[str, tuple[str, Callable[[Any], str], int]] = {
    "discord": (f"discord://111111111111111111/{TOKEN}", lambda body: body["content"], 2000),
    "mattermost": (f"mmosts://chat.example/{TOKEN}", lambda body: body["text"], 4000),
    "teams": (f"workflows://flows.example/abc123/{TOKEN}", _teams, 28_000),
    "telegram": (f"tgram://123456789:{TOKEN}/12345", lambda body: body["text"], 4096),
    "rocket": (f"rockets://abc/{TOKEN}@chat.example", lambda body: body["text"], 5000),
    "google": (f"gchat://space/key/{TOKEN}", lambda body: body["text"], 4096),
    "matrix": (f"matrixs://bot:{TOKEN}@chat.example?mode=matrix", lambda body: body["text"], 65_000),
    "slack": (
        f"slack://xoxb-1234-1234-{TOKEN}/#ops",
        lambda body: "{title}\n{text}".format(**body["attachments"][0]),
        40_000,
    ),
    "pagerduty": (f"pagerduty://key@{TOKEN}", lambda body: body["payload"]["summary"], 1024),
}


def seen(service: str, text: str) -> str:
    """What a reader sees of `text`; markup that takes effect stays visible as tags."""
    if service in ("mattermost", "teams"):
        text = re.sub(r"</?p>", "", markdown.markdown(text))
        assert "<" not in text
    elif service == "discord":
        assert not re.search(r"(?<!\\)[*<\[]|(?<![\\\w])_", text)
        return re.sub(r"\\(\W|_)", r"\1", text)
    elif service in ("rocket", "google"):
        assert not re.search(r"[*<\[]|\b_", re.sub(r"`[^`]+`", "", text))
        return text.replace("`", "")
    elif service in ("slack", "telegram"):
        assert "<" not in text
    return html.unescape(text)


@pytest.mark.parametrize("service", CHATS)
def test_a_name_is_shown_as_typed_and_mentions_nobody(receiver: Receiver, service: str) -> None:
    url, text_of, _ = CHATS[service]
    route_to(url)
    services.notify(Severity.CRITICAL, f"{NAME} is down", f"n1: {NAME}\nRun 3", target=None, path="/a-b/1/")
    send_all(1)
    shown = seen(service, text_of(receiver.posts[0].json))
    assert not re.search(r"@\w|<!here|<at>|<users/", shown)
    lines = [line for line in shown.replace(markup.BREAK, "").splitlines() if line]
    assert lines == [f"{NAME} is down", f"n1: {NAME}", "Run 3", f"{BOARD}/a-b/1/"]


@pytest.mark.slow
@pytest.mark.parametrize("service", CHATS)
def test_a_large_outage_fits_and_counts_what_is_left_out(receiver: Receiver, service: str) -> None:
    url, text_of, limit = CHATS[service]
    route_to(url)
    for i in range(24):
        services.notify(Severity.WARNING, f"<倉庫>-{i} is degraded", "n1: " + "*&" * 150, target=None)
    services.notify(Severity.CRITICAL, "till is down", target=None)
    send_all(1)
    text = text_of(receiver.posts[0].json)
    assert len(text) <= limit
    assert "till is down" in text
    assert text.count(" is degraded") + 1 + int(re.findall(r"(\d+) more", text)[0]) == 25
    assert text.endswith(BOARD)


def test_any_message_fits_any_length_and_keeps_its_link() -> None:
    chance = random.Random(28)

    def text(most: int) -> str:
        return "".join(chance.choices("ab <>&*_`@\\\n\x00é倉😀", k=chance.randint(1, most)))

    for dialect in {markup.TEXT, markup.HTML, *markup.DIALECTS.values()}:
        for room, title_room in ((160, 0), (240, 64), (1000, 250), (2000, 0)):
            entries = [Entry(text(60), text(200), f"{BOARD}/1/") for _ in range(chance.choice((1, 1, 5)))]
            title, body = Message("x" + text(200), entries).fit_to_limits(
                dialect, lambda *parts, room=room: size("".join(parts)) <= room, title_room
            )
            assert size(title + body) <= room
            assert size(title) <= title_room
            assert BOARD in body


def test_a_refused_message_is_sent_again_shorter(receiver: Receiver) -> None:
    route_to(CHATS["mattermost"][0])
    receiver.status = lambda text: 400 if len(text) > 900 else 200
    for i in range(20):
        services.notify(Severity.CRITICAL, f"warehouse-{i} is down", "n1: refused " * 8, target=None)
    send_all()
    assert [post.status for post in receiver.posts] == [400, 400, 200]
    assert Delivery.objects.get().state == "sent"


def test_both_parts_of_a_letter_have_the_name_and_the_line_breaks() -> None:
    with sink() as server:
        route_to(f"mailto://127.0.0.1:{server.port}?from=board@example.com&to=anna@example.com")
        title = "<b>é</b>\r\nBcc: x@example.com =?utf-8?q?y?="
        services.notify(Severity.CRITICAL, title, f"{NAME} &amp;\nRun 3", target=None, path="/x/")
        send_all(1)
    (letter,) = server.letters
    assert letter["subject"].replace(markup.BREAK, "") == title.replace("\r\n", " ")
    assert letter["bcc"] is None
    lines = [f"{NAME} &amp;", "Run 3", f"{BOARD}/x/"]
    assert letter.get_body(("plain",)).get_content().splitlines() == lines
    assert letter.get_body(("html",)).get_content() == "<br/>".join(map(html.escape, lines))


def test_a_plain_webhook_gets_the_documented_body(admin_client: Client, receiver: Receiver) -> None:
    route_to(f"https://hooks.example/in/{TOKEN}?profile=ops")
    services.notify(Severity.CRITICAL, f"{NAME} is down", "n1: refused", target=None, path="/x/")
    send_all(1)
    (post,) = receiver.posts
    assert post.path == f"/in/{TOKEN}?profile=ops"
    assert post.json == {
        **dict.fromkeys(("service", "experiment", "run", "verdict", "impact", "change")),
        "event": "integration",
        "link": post.json["url"],
        "title": f"{NAME} is down",
        "message": f"n1: refused\n{BOARD}/x/",
        "severity": "critical",
        "resolved": False,
        "count": 1,
        "url": f"{BOARD}/x/",
    }
    page = admin_client.get("/notifications/").content.decode()
    assert "https://hooks.example/…" in page
    assert TOKEN not in page


def test_the_https_address_of_a_known_service_keeps_its_format(receiver: Receiver) -> None:
    services.send_test(route_to(f"https://discord.com/api/webhooks/111111111111111111/{TOKEN}"))
    assert "Test message" in receiver.posts[0].json["content"]


@pytest.mark.parametrize("url", ["https://", "https://a b/", "https://a:port/", "http://[::1/", "json://[/"])
def test_a_broken_address_is_refused(receiver: Receiver, url: str) -> None:
    with pytest.raises(BadInput, match="Unknown notification URL"):
        sender.check(url)


@pytest.mark.parametrize(
    "url",
    [
        *(url for url, _, _ in CHATS.values()),
        *(f"{scheme}://{TOKEN}" for scheme in ("opsgenie", "jira", "ntfy", "pbul", "pushdeer", "notica")),
        f"pover://user@{TOKEN}",
        f"jsons://hooks.example/{TOKEN}",
    ],
)
def test_no_token_reaches_dns_a_log_or_a_page(
    receiver: Receiver, caplog: pytest.LogCaptureFixture, url: str
) -> None:
    caplog.set_level(logging.DEBUG)
    route = route_to(url)
    answers = [services.send_test(route).answer]
    assert TOKEN.lower() not in receiver.looked_up
    receiver.status, receiver.location = (lambda _: 307), "nowhere://"  # a connection error
    answers.append(services.send_test(route).answer)
    assert TOKEN not in " ".join([*receiver.looked_up, caplog.text, route.shown_url, *answers]).lower()


def test_the_boards_own_redis_is_refused_by_any_way(
    receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    with sink() as own:
        monkeypatch.setenv("REDIS_URL", f"redis://127.0.0.1:{own.port}")
        for url in (
            f"https://localhost:{own.port}/",
            f"ntfy://localhost:{own.port}/topic",
            f"mailto://example.com:{own.port}?smtp=localhost&from=a@example.com",
            f"json://{receiver.address}/, json://localhost:{own.port}/",
        ):
            with pytest.raises(BadInput, match="own database or Redis"):
                sender.check(url)
        receiver.status, receiver.location = (lambda _: 307), f"http://127.0.0.1:{own.port}/"
        delivery = services.send_test(route_to(f"json://{receiver.address}/"))
    assert delivery.state == "failed"
    assert "own database or Redis" in delivery.answer
