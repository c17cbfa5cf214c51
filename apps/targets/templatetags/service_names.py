"""The names that pages give to an application, and to the services in a list of its entries."""

from django import template

from apps.targets.applications import applications_with, short_name, visible_applications, with_short_name
from apps.targets.models import Target
from engine.assessment.result import Finding

register = template.Library()
register.filter("beside", short_name)
register.filter("applications_with", applications_with)


@register.filter
def application_name(service: Target) -> str:
    """Returns what the Overview calls the application that users enter at this service, or else the service's name."""
    return next((one.label for one in visible_applications() if one.entry == service.pk), service.name)


@register.filter
def short_names(text: str, finding: Finding) -> str:
    return with_short_name(text, finding.dependency, finding.service)
