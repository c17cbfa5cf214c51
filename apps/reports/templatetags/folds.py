"""The folded parts of a report."""

from django import template
from django.utils.html import format_html

register = template.Library()


@register.simple_block_tag(takes_context=True)
def fold(
    context: template.Context, content: str, title: str, hint: str = "", unfolded: object = False
) -> str:
    """Wraps the content in a collapsible section, except in exports and shared links or if it is empty."""
    if context.get("paper") or not content.strip():
        return content
    return format_html(
        '<details class="fold"{}><summary><strong>{}</strong> <span>{}</span></summary>{}</details>',
        " open" if unfolded else "",
        title,
        hint,
        content,
    )
