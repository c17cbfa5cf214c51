"""A message in the markup and within the length that a service takes."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from apps import links
from apps.notifications.event_kinds import About
from apps.notifications.markup import Dialect
from apps.notifications.models import Delivery, Notice
from engine.formats.json_object import Json

MAX_UNTIMED = timedelta(minutes=1)  # after which a message says when something happened
MAX_LISTED = 20  # notices in one message
MIN_TITLE = 16  # characters that matter more than the link
PLAIN = Dialect("text", str, str)


@dataclass(frozen=True)
class Paragraph:
    """Lines of text, and the address of a page of chaosboard."""

    text: str
    link: str = ""

    def render(self, dialect: Dialect) -> str:
        lines = [dialect.escape(strip_control_characters(line)) for line in self.text.splitlines()]
        return dialect.newline.join(filter(None, [*lines, self.link]))


@dataclass(frozen=True)
class Entry:
    title: str
    text: str = ""
    link: str = ""
    time: str = ""
    severity: int = 0
    about: Json | None = field(default=None, compare=False)


@dataclass(frozen=True)
class Message:
    title: str
    entries: Sequence[Entry]

    def text(self) -> str:
        """Returns the whole body as plain text, for a service without a limit."""
        return _render_paragraphs(next(self._ever_shorter_bodies()), PLAIN)

    def facts(self) -> Json:
        """Returns the webhook's JSON fields, from the most severe entry. One with a verdict wins a tie."""
        main = max(self.entries, key=lambda entry: (entry.severity, bool((entry.about or {}).get("verdict"))))
        return {
            "service": None,
            **asdict(About()),
            **(main.about or {}),
            "link": main.link or dashboard_url(),
        }

    def fit_to_limits(
        self, dialect: Dialect, fits: Callable[[str, str], bool], title_room: int
    ) -> tuple[str, str]:
        """Returns the title and the longest body that `fits` with it. A cut title is repeated in the body."""
        whole = strip_control_characters(self.title)
        title = next((t for t in map(dialect.title, _ever_shorter_texts(whole)) if size(t) <= title_room), "")
        heading = "" if title == dialect.title(whole) else whole
        for paragraphs in self._ever_shorter_bodies():
            first, *rest = paragraphs
            body = _render_paragraphs([replace(first, text=f"{heading}\n{first.text}"), *rest], dialect)
            if fits(title, body):
                return title, body
        link = paragraphs[-1].link
        last_resorts = [
            Paragraph(cut, link)
            for cut in _ever_shorter_texts(whole)
            if len(cut) >= min(MIN_TITLE, len(whole))
        ]
        bodies = [
            _render_paragraphs([last], dialect)
            for last in (*last_resorts, *map(Paragraph, _ever_shorter_texts(whole)))
        ]
        return "", next((body for body in bodies if fits("", body)), bodies[-1])

    def _ever_shorter_bodies(self) -> Iterator[list[Paragraph]]:
        """Yields ever shorter bodies. Details are dropped before titles, and the most severe entries stay longest."""
        if len(self.entries) == 1:
            (only,) = self.entries
            for text in _ever_shorter_texts(only.text):
                yield [Paragraph(f"{only.time}\n{text}", only.link)]
            return
        ranked = sorted(range(len(self.entries)), key=lambda i: -self.entries[i].severity)[:MAX_LISTED]
        for detailed in range(len(ranked), 0, -1):
            yield self._list_entries(ranked, set(ranked[:detailed]))
        for named in range(len(ranked), -1, -1):
            yield self._list_entries(ranked[:named], set())

    def _list_entries(self, named: list[int], detailed: set[int]) -> list[Paragraph]:
        paragraphs = []
        for i in sorted(named):
            entry = self.entries[i]
            if i in detailed:
                paragraphs.append(Paragraph(f"{entry.time}\n{entry.title}\n{entry.text}", entry.link))
            else:
                paragraphs.append(Paragraph(f"{entry.time} {entry.title}".lstrip()))
        if len(detailed) < len(self.entries):
            more = len(self.entries) - len(named)
            paragraphs.append(Paragraph(f"{more:,} more:" if more and named else "Details:", dashboard_url()))
        return paragraphs


def message_for(delivery: Delivery) -> Message:
    notices = list(delivery.notices.all()) if delivery.pk else []
    if not notices:
        return Message(
            delivery.title, [Entry(delivery.title, delivery.text, dashboard_url(), about={"event": "test"})]
        )
    return Message(delivery.title, entries(notices, delivery.created_at, ZoneInfo(delivery.route.timezone)))


def entries(notices: Sequence[Notice], now: datetime, zone: ZoneInfo) -> list[Entry]:
    """Returns an entry for each notice, with its time if the notices have waited."""
    waited = now - notices[0].at > MAX_UNTIMED
    return [
        Entry(
            notice.title,
            notice.text,
            f"{dashboard_url()}{notice.path}" if notice.path else "",
            f"{notice.at.astimezone(zone):%a %H:%M %Z}" if waited else "",
            notice.severity,
            notice.about,
        )
        for notice in notices
    ]


def dashboard_url() -> str:
    return links.absolute()


def strip_control_characters(line: str) -> str:
    """Replaces control characters, which could end a header or set a color, by spaces."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\ud800-\udfff]+", " ", line)


def size(text: str) -> int:
    """Returns the length in bytes. Services count characters, UTF-16 units or bytes, and bytes are the most."""
    return len(text.encode())


def _render_paragraphs(paragraphs: Sequence[Paragraph], dialect: Dialect) -> str:
    return (
        dialect.paragraph.join(filter(None, (part.render(dialect) for part in paragraphs))) or dashboard_url()
    )


def _ever_shorter_texts(text: str) -> Iterator[str]:
    """Yields the text, and then ever shorter beginnings of it."""
    yield text
    length = len(text)
    while length:
        length = length * 9 // 10
        yield f"{text[:length].rstrip()}…"
