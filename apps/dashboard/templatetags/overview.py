"""Small elements of the Overview."""

import re
from collections.abc import Sequence
from datetime import datetime

from django import template
from django.utils import dateformat, timezone
from django.utils.html import format_html

from engine.formats.text import count

register = template.Library()
register.filter("counted", count)
WIDTH, HEIGHT = 64, 24  # of a sparkline, in pixels


@register.simple_tag(takes_context=True)
def link(context: template.Context, url: str, text: str) -> str:
    """Returns the text as a link, or plain for a PDF and for readers without a login."""
    return text if context.get("paper") or not url else format_html('<a href="{}">{}</a>', url, text)


@register.filter
def unbroken(text: str) -> str:
    """Keeps each number on one line with its unit."""
    return re.sub(r"(?<=\d) (?=(?:[mµ]?s|min|h)\b)", "\N{NO-BREAK SPACE}", text)


@register.filter
def clock(at: datetime) -> str:
    """Formats a time as `Mon 17 Dec 14:40 CET`, in the active time zone."""
    return dateformat.format(timezone.localtime(at), "D j M H:i T")


@register.filter
def local_time(at: datetime) -> str:
    """Returns a `<time>` element, which the browser converts to its own zone."""
    return format_html('<time datetime="{}" data-form="moment">{}</time>', at.isoformat(), clock(at))


@register.filter
def sparkline(scores: Sequence[int]) -> str:
    """Draws scores on a fixed scale from 0 to 100, so that a small change looks small."""
    if len(scores) < 2:
        return ""
    step = WIDTH / (len(scores) - 1)
    points = (f"{i * step:.1f},{1 + (HEIGHT - 2) * (1 - score / 100):.1f}" for i, score in enumerate(scores))
    return format_html(
        '<svg class="sparkline {}" width="{}" height="{}" role="img"><title>Score went from {} to {}</title>'
        '<polyline points="{}" fill="none" stroke="currentColor" stroke-width="1.6"/></svg>',
        *("bad-text" if scores[-1] < scores[0] else "ok-text", WIDTH, HEIGHT, scores[0], scores[-1]),
        " ".join(points),
    )
