"""The Docker engines and Kubernetes clusters of services, in pages."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from django import template

from apps.targets import backends
from apps.targets.models import Target

if TYPE_CHECKING:
    from engine.assessment.plan_parts import Service

register = template.Library()


@register.filter
def backend_lines(services: Iterable["Service"], entry: Target) -> list[str]:
    return backends.lines(
        (service.name for service in services if service.has_backend), entry.environment.name
    )
