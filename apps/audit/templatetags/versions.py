"""The version in a form, and the notice that a newer one was saved."""

from django import template
from django.db.models import Model

from apps.audit import versions

register = template.Library()


@register.inclusion_tag("parts/version.html", takes_context=True)
def version_field(context: template.Context, row: Model | None, page: str = "") -> dict[str, object]:
    """Renders the row's version as a hidden field, with a notice if a newer one was saved.

    A form that is shown again keeps the version that it was opened with. `page` shows the saved version.
    """
    if not row or row.pk is None:
        return {}
    seen = versions.posted_version(context["request"])
    try:
        versions.refuse_stale(row, seen)
    except versions.Stale as stale:
        return {"version": seen, "stale": stale, "page": page or context["request"].path}
    return {"version": versions.version_of(row) if seen is None else seen}
