"""Values, quantities and lists as people read them, on pages, in e-mail and in the terminal."""

import difflib
import re
from collections.abc import Iterable, Sequence
from decimal import ROUND_HALF_UP, Decimal

from engine.formats import units

WORDS = {
    # verdicts
    "held": "Passed",
    "violated": "Failed",
    "unknown": "Inconclusive",
    # the end of a run
    "finished": "Finished",
    "aborted": "Aborted",
    "halted": "Halted",
    "failed": "Errored",
    # runs and their phases
    "queued": "Queued",
    "running": "Running",
    "done": "Done",
    "preflight": "Preflight",
    "baseline": "Baseline",
    "fault": "Fault active",
    "recovery": "Recovery",
    "judging": "Analyzing",
    # uploaded histories
    "waiting": "Queued",
    "judged": "Analyzed",
    "unreadable": "Unreadable",
    # faults
    "planned": "Planned",
    "injecting": "Injecting",
    "active": "Active",
    "healing": "Rolling back",
    "clean": "Rolled back",
    "unverified": "Unverified",
    "stuck": "Rollback failed",
    "acknowledged": "Resolved manually",
    # scheduled runs
    "started": "Started",
    "skipped": "Skipped",
    "missed": "Missed",
    "refused": "Refused",
    # services
    "up": "Up",
    "part": "Degraded",
    "failing": "Degraded",
    "down": "Down",
    # impact on users, with `down`
    "unaffected": "Unaffected",
    "slower": "Slower",
    "errors": "Errors",
    # what started a run
    "hand": "Manual",
}

EXPECTATIONS = {  # whose names are not those of what is measured
    "alert": "Time to alert",
    "calls per pass": "Calls per journey",
    "passes": "Requests during faults",
    "clean": "Rollback",
    "detects": "Time to detect",
    "gives up": "Longest wait for a call",
    "in effect": "Faults in effect",
    "instruments": "Checks worked before the fault",
    "effect": "Fault took effect",
    "promise": "Expectations met",
    "recovery": "Everything recovered",
    "restored": "System as before",
    "recovers": "Recovery time",
    "impact": "Impact on users",
    "users p99": "Latency (p99) for users",
    "users recover": "Recovery time for users",
    "users recover after rollback": "Recovery after rollback for users",
}

_UNPRINTABLE = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
_UNIT = re.compile(r"(\d)(ms\b|s\b)")  # without a space before it


def display_word(value: str) -> str:
    """Returns the word that people see for a stored value, as `Passed` for `held`, or else the value."""
    return WORDS.get(value, value)


def expectation(name: str) -> str:
    """Returns the title of an expectation, as `Recovery time` for `recovers`. A service prefix stays."""
    service, colon, own = name.rpartition(": ")
    if own.startswith("effect "):
        return f"{service}{colon}Data check “{own.removeprefix('effect ')}”"
    return f"{service}{colon}{EXPECTATIONS.get(own) or capitalize(own)}"


def verdict_line(verdict: str, headline: str) -> str:
    """Returns `FAILED (violated): …` for the terminal: the shown word, and the one of files and the API."""
    return f"{display_word(verdict).upper()} ({verdict}): {headline}"


def seconds(value: float | None) -> str:
    """Formats a duration as `1 min 15 s`, `1.42 s`, `130 ms` or `45.0 µs`, and None as "unknown".

    `static/js/format.js` has the same rules.
    """
    if value is None:
        return "unknown"
    size = abs(value)
    if size >= 59.95:
        return f"{'-' if value < 0 else ''}{_format_minutes(round(size))}"
    for unit, factor in (("s", 1.0), ("ms", 1e3), ("µs", 1e6)):
        if size * factor >= 1 or unit == "µs":
            scaled = value * factor
            digits = 0 if abs(scaled) >= 100 else 1 if abs(scaled) >= 10 else 2
            return f"{_round_half_up(scaled, digits)} {unit}" if size else "0 s"
    raise AssertionError


def recovery_time(took: float | None, *, broken: bool, measured: bool, has_wrong_data: bool = False) -> str:
    """Formats a recovery time, or says why there is none. `broken` means the steady state was lost."""
    if took is not None:
        return seconds(took)
    if broken:
        return "Not recovered"
    if not measured:
        return "Not measured"
    return "No errors" if has_wrong_data else "No outage"


def _format_minutes(whole: int) -> str:
    minutes, rest = divmod(whole, 60)
    hours, minutes = divmod(minutes, 60)
    if hours:
        return f"{hours} h {minutes} min"
    return f"{minutes} min {rest} s" if rest else f"{minutes} min"


def _round_half_up(value: float, digits: int) -> str:
    """Formats a number like JavaScript's `toFixed`, so that pages and reports show the same."""
    return f"{Decimal(value).quantize(Decimal(1).scaleb(-digits), ROUND_HALF_UP)}"


def share(value: float | None) -> str:
    """Formats a share as `53.7%` or `99.95%`. It never rounds up to 100% or down to 0%."""
    if value is None:
        return "unknown"
    text = _round_half_up(value * 100, 2 if value > 0.99 else 1)
    if text == "100.00":
        return "100%" if value == 1 else "> 99.99%"
    if text == "0.0":
        return "0%" if value == 0 else "< 0.1%"
    return f"{text}%"


def quantity(value: float | None, unit: str) -> str:
    """Formats a value whose `unit` is "share" or "duration", as in `engine.formats.units`."""
    return share(value) if unit == "share" else seconds(value)


def bound(text: str) -> str:
    """Formats a comparison for people, so that `>= 200ms` becomes `≥ 200 ms`."""
    return _UNIT.sub(r"\1 \2", text.replace(">=", "≥").replace("<=", "≤"))


def limit(value: float, unit: str) -> str:
    """Formats a limit as people set it: `10 s` and `60%`, not `10.0 s` and `60.0%`."""
    long = unit == "duration" and value >= 60
    return seconds(value) if long else bound(units.show(value, unit))


def count(number: int, noun: str) -> str:
    """Returns the number with its noun, as in `1 write` and `3,214 writes`."""
    return f"{number:,} {noun}{'' if number == 1 else 'es' if noun.endswith('ss') else 's'}"


def join(items: Sequence[str], *, most: int | None = None) -> str:
    """Joins items as `n1, n2 and n3`. Those beyond `most` are only counted: `n1, n2 and 5 more`."""
    if most is not None and len(items) > most:
        items = [*items[:most], f"{len(items) - most:,} more"]
    *first, last = items
    return f"{', '.join(first)} and {last}" if first else last


def in_order(name: str) -> list[str | int]:
    """Returns a sort key that puts api-2 before api-10."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def capitalize(text: str) -> str:
    """Puts the first letter in upper case. Unlike `str.capitalize`, it leaves the others alone."""
    return text[:1].upper() + text[1:]


def uncapitalize(text: str) -> str:
    return text[:1].lower() + text[1:]


def printable(value: object) -> str:
    """Returns the value as text, with the characters that XML 1.0 forbids replaced."""
    return _UNPRINTABLE.sub("\ufffd", str(value))


def shorten(line: str, length: int) -> str:
    """Cuts the line at a word if it has more than `length` characters."""
    return line if len(line) <= length else f"{line[: length - 1].rpartition(' ')[0].rstrip(',;:')}…"


def shorten_sentence(line: str, length: int) -> str:
    """Cuts the line at a word, and drops the whole of a bracket that the cut would leave open."""
    cut, opened = shorten(line, length), []
    for place, letter in enumerate(cut if cut != line else ""):
        if letter in "([":
            opened.append(place)
        elif letter in ")]" and opened:
            opened.pop()
    return f"{cut[: opened[0]].rstrip(' ,;:')}…" if opened and opened[0] else cut


def group_by_text(texts: Iterable[tuple[str, str]]) -> list[str]:
    """Returns each text of the (name, text) pairs once, behind all its names: `n1 and n2: gone`."""
    names_of: dict[str, dict[str, None]] = {}
    for name, text in texts:
        names_of.setdefault(text, {})[name] = None
    return [f"{join(list(names))}: {text}" for text, names in names_of.items()]


def document_changes(base: str, other: str) -> list[tuple[str, str]]:
    """Returns the diff of two documents as (kind, line), where kind is add, del, at or same."""
    kinds = {"+": "add", "-": "del", "@": "at"}
    lines = difflib.unified_diff(base.splitlines(), other.splitlines(), n=2, lineterm="")
    return [(kinds.get(line[:1], "same"), line) for line in list(lines)[2:]]
