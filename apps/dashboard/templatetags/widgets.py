"""The repeated parts of forms. With a choice for each of 1,000 services, loops in a template take too long."""

from collections.abc import Iterable, Mapping
from html import escape
from typing import Any

from django import template
from django.forms import BoundField
from django.utils.safestring import SafeString

register = template.Library()


@register.filter
def attributes(attrs: Mapping[str, object]) -> SafeString:
    """As Django's own template: True is the name alone, and False nothing."""
    given = ((escape(name), value) for name, value in attrs.items() if value is not False)
    return SafeString(
        "".join(f" {name}" if value is True else f' {name}="{escape(str(value))}"' for name, value in given)
    )


@register.filter
def options(groups: Iterable[tuple[str | None, list[Mapping[str, Any]], int]]) -> SafeString:
    """The content of a select, from the `optgroups` of its widget."""
    parts = []
    for label, choices, _index in groups:
        inner = "".join(map(_option, choices))
        parts.append(f"<optgroup{attributes({'label': label})}>{inner}</optgroup>" if label else inner)
    return SafeString("".join(parts))


@register.filter
def checkboxes(field: BoundField) -> SafeString:
    """A labelled checkbox for each choice of a field."""
    return SafeString("".join(_checkbox(box.data) for box in field))


def _option(choice: Mapping[str, Any]) -> str:
    attrs = attributes({"value": str(choice["value"]), **choice["attrs"]})
    return f"<option{attrs}>{escape(str(choice['label']))}</option>"


def _checkbox(choice: Mapping[str, Any]) -> str:
    attrs = attributes({"name": choice["name"], "value": str(choice["value"]), "checked": choice["selected"]})
    return f'<label class="row"><input type="checkbox"{attrs}> {escape(str(choice["label"]))}</label>'
