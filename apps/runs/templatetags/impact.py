"""The impact on users, as it stands beside a verdict."""

from django import template
from django.utils.html import format_html

from engine.judge.users import WRONG_DATA, impact_label

register = template.Library()


@register.simple_tag
def impact_pill(verdict: str, impact: str | None, basis: str = "") -> str:
    """Renders the impact on users as a pill. Errors are red only in a failed run, and otherwise amber."""
    if not impact:
        return ""
    tone = {"unaffected": "ok", "slower": "warn"}.get(impact, "bad" if verdict == "violated" else "warn")
    if _may_have_lost_data(verdict, impact, basis):
        tone = "unknown"
    words = impact_words(verdict, impact, basis)
    return format_html('<span class="pill {}" data-impact="{}">{}</span>', tone, impact, words)


def impact_words(verdict: str, impact: str, basis: str) -> str:
    return impact_label(impact, WRONG_DATA if _may_have_lost_data(verdict, impact, basis) else basis)


def _may_have_lost_data(verdict: str, impact: str, basis: str) -> bool:
    return impact == "unaffected" and (verdict == "violated" or basis == WRONG_DATA)
