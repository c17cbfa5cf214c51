"""Figures as people read them: with a unit, as exact as they are, and a dash where nothing was measured."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from functools import lru_cache
from html import escape
from typing import Any, NamedTuple

import orjson
from django import template
from django.utils import timezone
from django.utils.html import format_html
from django.utils.safestring import SafeString, mark_safe

from engine.formats import text
from engine.formats.text import WORDS, display_word, expectation
from engine.inspection import catalogue
from engine.judge.fault_effects.traffic import in_words
from engine.judge.result import Fault, Result
from engine.judge.users import without_margin
from engine.parameters import Parameter
from engine.records.verdict import Finding, Judgement, Verdict

register = template.Library()
register.filter("shown", display_word)
NOTHING = "–"
MISSING = (None, "")  # a template has "" for a key that a result does not have

PILLS = {
    "held": "ok",
    "violated": "bad",
    "unknown": "unknown",
    "clean": "ok",
    "unverified": "warn",
    "stuck": "bad",
    "planned": "unknown",
    "injecting": "hurt",
    "active": "hurt",
    "healing": "hurt",
}


@register.filter
def seconds(value: float | None) -> str:
    """0.13 -> "130 ms", 2.41 -> "2.41 s", 75 -> "1 min 15 s"."""
    if value in MISSING:
        return NOTHING
    return f"−{text.seconds(-value)}" if value < 0 else text.seconds(value)


@register.filter
def signed(value: float | None) -> str:
    """A difference of times: 0.13 -> "+130 ms"."""
    return seconds(value) if value is None or value <= 0 else f"+{seconds(value)}"


@register.filter
def points(value: float | None) -> str:
    """A difference of shares: 0.0123 -> "+1.23 points"."""
    if value in MISSING:
        return NOTHING
    size = f"{abs(value) * 100:.2f}"
    sign = "" if size == "0.00" else "+" if value > 0 else "−"
    return f"{sign}{size} points"


@register.filter
def moment(value: float | None) -> str:
    """A time since the start of a run: 12.3 -> "0:12.3"."""
    if value in MISSING:
        return NOTHING
    tenths = round(max(value, 0.0) * 10)
    return f"{tenths // 600}:{tenths // 10 % 60:02d}.{tenths % 10}"


@register.filter
def percent(share: float | None) -> str:
    """0.9604 -> "96.0%"; 100% only where nothing is missing."""
    return NOTHING if share in MISSING else text.share(share)


@register.filter
def count(value: int | None) -> str:
    """14882 -> "14,882"."""
    return NOTHING if value in MISSING else f"{value:,}"


@register.filter
def iso(value: datetime | str | None) -> str:
    return value.isoformat() if isinstance(value, datetime) else value or ""


@register.filter
def when(value: datetime | str | None) -> SafeString | str:
    """A time element in UTC, which the page turns into the reader's own time."""
    return _time(value, "moment")


@register.filter
def ago(value: datetime | str | None) -> SafeString | str:
    """A time element that reads "3 min ago", and says the exact time when asked."""
    return _time(value, "ago")


def _time(value: datetime | str | None, form: str) -> SafeString | str:
    if isinstance(value, str):
        try:
            value = datetime.fromisoformat(value)
        except ValueError:
            return value
    if value is None:
        return NOTHING
    shown = age(value) if form == "ago" else f"{value:%Y-%m-%d %H:%M} UTC"
    return format_html('<time datetime="{}" data-form="{}">{}</time>', value.isoformat(), form, shown)


def age(value: datetime | None) -> str:
    """How long ago: "now", "35 min", "2 h", "9 d"."""
    if value is None:
        return NOTHING
    passed = (timezone.now() - value).total_seconds()
    for unit, size in (("d", 86400), ("h", 3600), ("min", 60)):
        if passed >= size:
            return f"{passed // size:.0f} {unit} ago"
    return "just now"


@register.filter
def traffic(fault: Fault, was_stopped: bool = False) -> list[str]:
    """When a fault was gone, and when traffic went again, in words. A stopped run did not wait for that."""
    if was_stopped:
        fault = replace(fault, traffic=tuple(flow for flow in fault.traffic if flow.resumed_at is not None))
    return [text.capitalize(sentence) for sentence in in_words(fault)]


@register.filter
def as_json(value: Any) -> str:
    """For a data attribute, where the template escapes it."""
    return json.dumps(value, ensure_ascii=False)


@register.filter
def data_script(value: Any, name: str) -> SafeString:
    """Django's own `json_script` for pages with thousands of intervals: a tenth of the time, and no NaN."""
    text = orjson.dumps(value).decode()
    for unsafe, safe in (("<", "\\u003C"), (">", "\\u003E"), ("&", "\\u0026")):
        text = text.replace(unsafe, safe)
    return format_html('<script id="{}" type="application/json">{}</script>', name, mark_safe(text))


@register.filter
def pill(word: str | None) -> str:
    """The class of the pill that says `word`."""
    return PILLS.get(word or "", "unknown")


@register.simple_tag
def shown_words() -> SafeString:
    """The same words and pills for `static/js/words.js`."""
    return data_script({"words": WORDS, "pills": PILLS}, "shown-words")


@register.filter
def by_reason(cannot: Mapping[str, str]) -> list[tuple[str, list[str]]]:
    """{fault: why not} -> (why not, its faults), what most faults lack first."""
    faults: dict[str, list[str]] = {}
    for fault, why in cannot.items():
        faults.setdefault(why, []).append(fault)
    return sorted(faults.items(), key=lambda item: -len(item[1]))


@register.filter
def default_of(parameter: Parameter) -> str:
    return catalogue.format_default(parameter)


@register.filter
def beats(recent: Iterable[Any]) -> SafeString:
    """Checks, oldest first, as bars of the class up, down, part or none. A list has thousands: too many for a template."""
    return mark_safe("".join(map(_bar, recent or [])))


@lru_cache
def _bar(check: str | bool | None) -> str:
    if isinstance(check, str):
        name = check
    elif check is None:
        name = "none"
    else:
        name = "up" if check else "down"
    return f'<i class="{escape(name)}"></i>'


@register.filter
def label(name: str) -> str:
    """time_to_detect -> "Time to detect"."""
    return text.capitalize(str(name).replace("_", " ").strip())


@register.simple_tag
def current(request: Any, *prefixes: str) -> SafeString | str:
    """aria-current on the link to the place that holds the open page."""
    path = getattr(request, "path", "")
    here = path == "/" if prefixes == ("/",) else path.startswith(prefixes)
    return mark_safe(' aria-current="page"') if here else ""


@register.filter
def since(end: float | None, start: float | None) -> float | None:
    """How long from `start` to `end`; None where one of them never came."""
    return None if end is None or start is None else end - start


@register.filter
def violations(result: Result) -> list[dict[str, object]]:
    """The violated expectations and checks of a result, each once, with their lost elements and other findings."""
    violated = [check for check in result.checks if check.verdict is Verdict.VIOLATED]
    named = {check.name for check in violated}
    if any(finding.get("kind") == "lost" for check in violated for finding in check.findings):
        named.add("lost writes")
    expectations = [e for e in result.expectations if e.verdict is Verdict.VIOLATED and e.name not in named]
    found = [*expectations, *violated]
    return [_evidence(judgement) | {"heading": _heading(result, judgement)} for judgement in found]


def _heading(result: Result, judgement: Judgement) -> str:
    """What is violated, with the name of its service where several were watched."""
    heading = judgement.headline or judgement.name
    service, _ = _service_and_name(result, judgement)
    if service or not result.services:
        return heading if service else text.capitalize(heading)
    return f"{result.target}: {text.uncapitalize(heading)}"


def _evidence(judgement: Judgement) -> dict[str, object]:
    """`other` are the findings of which no story tells."""
    lost = [finding for finding in judgement.findings if finding.get("kind") == "lost"]
    other = [finding for finding in judgement.findings if finding.get("kind") != "lost"]
    return {
        "name": judgement.name,
        "headline": judgement.headline,
        "expected": text.bound(judgement.expected),
        "lost": lost,
        "other": [] if judgement.stories else other,
    }


@register.filter
def finding(data: Finding) -> str:
    """A finding in words: its parts by name."""
    return ", ".join(f"{label(name)}: {value}" for name, value in data.items())


class Judged(NamedTuple):
    """A row of what was expected and measured; `verdict` is also that of a rollback: clean or stuck."""

    name: str
    verdict: str
    headline: str
    expected: str = ""
    measured: str = ""
    counted: bool = True
    service: str = ""  # a watched service; the target if empty

    @property
    def label(self) -> str:
        return expectation(self.name)

    @property
    def title(self) -> str:
        """`Recovery time`, or `shop: Recovery time` of a watched service."""
        return f"{self.service}: {self.label}" if self.service else self.label


def _service_and_name(result: Result, judgement: Judgement) -> tuple[str, str]:
    """`shop: recovers` -> shop, recovers; "" for the target, and for what is judged of the whole run.

    A journey stands in place of its service.
    """
    watched = filter(None, (recovery.service for recovery in result.services))
    for service in (*watched, *(journey.name for journey in result.journeys)):
        if judgement.name.startswith(f"{service}: "):
            return service, judgement.name.removeprefix(f"{service}: ")
    return "", judgement.name


def by_service(result: Result) -> list[tuple[str, list[Judged]]]:
    """The rows of `judged` of each service, the worst first; one group without a name where none was watched."""
    worst = result.recovery
    groups: dict[str, list[Judged]] = {worst.probe if worst.journey else worst.service: []}
    for row in judged(result):
        groups.setdefault(row.service, []).append(row)
    names = {journey.name: f"Journey {journey.name}" for journey in result.journeys}
    names |= {recovery.service: recovery.service for recovery in result.services}
    names[""] = result.target if names else ""
    return [(names.get(service, service), rows) for service, rows in groups.items() if rows]


def judged(result: Result) -> list[Judged]:
    """Every expectation and check of a result; the rollback is always one of them."""
    named = {expectation.name for expectation in result.expectations}  # of which a check says the same
    judgements = [*result.expectations, *(check for check in result.checks if check.name not in named)]
    rows = []
    for j in judgements:
        service, name = _service_and_name(result, j)
        expected, measured = text.bound(j.expected), without_margin(j.measured)
        rows.append(Judged(name, j.verdict.value, j.headline, expected, measured, j.counted, service))
    if any(row.name == "clean" for row in rows):
        return rows
    verdict = {True: "clean", False: "stuck"}.get(result.clean, "unknown")
    measured = result.clean_text or "not verified"
    return [*rows, Judged("clean", verdict, measured, "all faults rolled back", measured)]


@register.filter
def only_service_differs(result: Result) -> bool:
    """Each fault is rolled back, but the service is not as before the run."""
    is_violated = bool(result.evidence) and result.evidence[-1].verdict == Verdict.VIOLATED
    return is_violated and all(fault.state == "clean" for fault in result.faults)
