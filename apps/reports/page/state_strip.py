"""A strip whose bars have words, such as the roles of a node. `reports/timeline/_state_strip.html` shows it."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from apps.reports.page.tracks import Scale
from engine.formats import text
from engine.judge.result_parts.timeline_result import Period

WIDE, NARROW = 800, 320  # pixels that a strip has at least: on a desktop, and on a phone or on paper
LETTER, PADDING = 6.4, 8  # pixels
MAX_BARS = 60  # with words or a tooltip
USUAL, TALL = (6, 18), (3, 24)  # top and height: a bar that is too short for its word still stands out


class Look(NamedTuple):
    style: str  # a class of report.css
    size: tuple[int, int]
    with_nodes: tuple[str, ...] = ()  # its words where the nodes are known, the longest first


LOOKS = {  # later ones are drawn over earlier ones
    "acknowledged": Look("served", USUAL),
    "answered": Look("served", USUAL),
    "up": Look("following", USUAL),
    "follower": Look("following", USUAL),
    "writable": Look("leading", USUAL),
    "leader": Look("leading", USUAL),
    "no leader": Look("undecided", USUAL),
    "uncertain": Look("undecided", TALL),
    "old leader": Look("degraded", TALL),
    "stale": Look("degraded", TALL, ("stale on {}",)),
    "inconsistent": Look("degraded", TALL),
    "down": Look("absent", TALL),
    "lost": Look("losing", TALL, ("acknowledged by {}, then lost", "lost by {}")),
    "stopped": Look("absent", TALL),
    "unconfirmed": Look("undecided", USUAL),
    "has the lock": Look("served", USUAL),
    "lease ended": Look("degraded", USUAL),
    "two holders": Look("losing", TALL),
    "failover": Look("degraded", TALL),
    "routing": Look("undecided", TALL),
    "application": Look("absent", TALL),
}


class Bar(NamedTuple):
    """`wide` and `narrow` are the words that fit into it on such a screen."""

    style: str
    x: str
    width: str
    title: str
    wide: str
    narrow: str


class StateStrip(NamedTuple):
    name: str
    note: str
    paths: list[tuple[str, str]]  # each after its style
    bars: list[Bar]


def _format_run_times(period: Period) -> str:
    return f"{period.start:.1f} to {period.end:.1f} s"


def state_strip(
    name: str,
    note: str,
    periods: Sequence[Period],
    scale: Scale,
    when: Callable[[Period], str] = _format_run_times,
) -> StateStrip:
    """Builds a strip with a labeled bar for each period. `when` formats a period's time for its tooltip."""
    paths = [
        (
            look.style,
            "".join(scale.box(one.start, one.end, *look.size) for one in periods if one.state == state),
        )
        for state, look in LOOKS.items()
    ]
    longest = sorted(periods, key=lambda one: one.start - one.end)[:MAX_BARS]
    bars = [_build_bar(one, periods, scale, when(one)) for one in sorted(longest, key=lambda one: one.start)]
    return StateStrip(name, note, [(style, path) for style, path in paths if path], bars)


def _build_bar(period: Period, others: Sequence[Period], scale: Scale, when: str) -> Bar:
    look = LOOKS[period.state]
    words = [*(one.format(text.join(period.nodes)) for one in look.with_nodes if period.nodes), period.state]
    above = list(LOOKS)[list(LOOKS).index(period.state) + 1 :]
    covered_from = (other.start for other in others if other.state in above and other.end > period.start)
    free = (min([period.end, *covered_from]) - period.start) / scale.end

    def longest_fitting_words(pixels: int) -> str:
        return next((one for one in words if len(one) * LETTER + PADDING <= free * pixels), "")

    title = f"{text.capitalize(words[0])}: {when}"
    x, width = scale.percent(period.start), scale.percent(period.end - period.start)
    return Bar(look.style, x, width, title, longest_fitting_words(WIDE), longest_fitting_words(NARROW))
