"""An entry of a list names its application once."""

from django import template

from apps.targets._applications import short_name, with_short_name
from engine.assessment.result import Finding

register = template.Library()
register.filter("beside", short_name)


@register.filter
def short_names(text: str, finding: Finding) -> str:
    return with_short_name(text, finding.dependency, finding.service)
