"""The table of single calls, for the pages of assessments and runs."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from django import template
from django.utils.html import format_html_join
from django.utils.safestring import SafeString, mark_safe

from apps.reports import _call_tree
from engine.assessment import rules
from engine.assessment.result import Finding
from engine.assessment.wording import call_title, columns_of
from engine.formats import text
from engine.judge.calls.call_table import circumstance
from engine.judge.result_parts import traced_calls

register = template.Library()
MAX_UNFOLDED = 30  # calls without a problem, on one card
MAX_DEPTH = 4  # levels that are indented
PILLS = {
    traced_calls.DEFECT: "bad",
    traced_calls.RISK: "warn",
    traced_calls.DOUBT: "warn",
    traced_calls.SOUND: "ok",
}
Links = Mapping[tuple[str, str], str]  # addresses of findings, by a dependency and an entry of `shown_by`


class Pill(NamedTuple):
    """`label` is empty where the fault does not apply to the call."""

    column: str
    label: str = ""
    tone: str = ""
    note: str = ""
    sentence: str = ""
    url: str = ""


class Row(NamedTuple):
    """`left` and `width` place its bar, in percent of the card's time."""

    call: traced_calls.TracedCall
    title: str
    left: str
    width: str
    pills: list[Pill]
    depth: int = 0


class Card(NamedTuple):
    journey: str
    summary: str
    columns: list[str]
    has_several_callers: bool
    rows: list[Row]
    folded: list[Row]


@register.simple_tag
def call_cards(calls: Iterable[traced_calls.TracedCall], links: Links | None = None) -> list[Card]:
    """Returns a card with the calls of each journey, and then one for background calls."""
    journeys: dict[str, list[traced_calls.TracedCall]] = {}
    for call in sorted((call for call in calls if call.results), key=lambda call: not call.journey):
        journeys.setdefault(call.journey, []).append(call)
    return [_card(journey, own, links or {}) for journey, own in journeys.items()]


@register.simple_tag
def call_links(findings: Iterable[Finding], url: str) -> Links:
    return {cell: url for finding in findings for cell in cells_of(finding)}


def cells_of(finding: Finding) -> list[tuple[str, str]]:
    """Returns the finding's keys in `Links`. The dependency is empty if it covers the calls to all."""
    dependency = finding.dependency if "dependency" in rules.get_rule(finding.kind).identity else ""
    return [(dependency, entry) for entry in finding.shown_by]


@register.filter
def breakable(call: str) -> SafeString:
    """Lets a line break after a slash, as between the service and the method of a gRPC call."""
    return format_html_join(mark_safe("<wbr>"), "{}", ([part] for part in re.split(r"(?<=\w/)(?=\w)", call)))


def _card(journey: str, calls: Sequence[traced_calls.TracedCall], links: Links) -> Card:
    columns, end = columns_of(calls), max(max(c.pass_took, c.at + (c.took or 0)) for c in calls) or 1.0
    rows: list[Row] = []
    folded: list[Row] = []
    plain = 0
    for call, depth in _call_tree.branches(calls):
        left, width = (f"{100 * seconds / end:.1f}" for seconds in (call.at, call.took or 0))
        row = Row(
            call, call_title(call), left, width, list(_pills(call, columns, links)), min(depth, MAX_DEPTH)
        )
        has_problem = any(result.problems for result in call.results)
        plain += not has_problem
        (rows if has_problem or plain <= MAX_UNFOLDED else folded).append(row)
    has_several_callers = len({call.service for call in calls}) > 1
    return Card(journey, _summary(calls), [*columns.values()], has_several_callers, rows, folded)


def _summary(calls: Sequence[traced_calls.TracedCall]) -> str:
    """Returns a line such as `6 calls from shop in 97 ms · 16 of 24 faults tried`."""
    results = [result for call in calls for result in call.results]
    tried = sum(result.level != traced_calls.UNTESTED for result in results)
    callers = text.join(list(dict.fromkeys(call.service for call in calls)))
    took = f" in {text.seconds(calls[0].pass_took)}" if calls[0].pass_took else ""
    share = f"{tried:,} of " if tried < len(results) else ""
    return f"{text.count(len(calls), 'call')} from {callers}{took} · {share}{text.count(len(results), 'fault')} tried"


def _pills(call: traced_calls.TracedCall, columns: Mapping[str, str], links: Links) -> Iterator[Pill]:
    results = {result.fault: result for result in call.results}
    for fault, column in columns.items():
        if result := results.get(fault):
            sentence = result.problems and f"{result.problems[0].text} {circumstance(call, result)}"
            entry = call.entry(fault)
            url = links.get((call.dependency, entry)) or (
                links.get(("", entry), "") if result.problems else ""
            )
            yield Pill(
                column, result.label, PILLS.get(result.level, "unknown"), _note(result), sentence or "", url
            )
        else:
            yield Pill(column)


def _note(result: traced_calls.CallResult) -> str:
    if result.level == traced_calls.DOUBT and result.problems:
        return f"{result.problems[0].agreeing} of {result.tries} {'try' if result.tries == 1 else 'tries'}"
    return "Risk" if result.level == traced_calls.RISK else ""
