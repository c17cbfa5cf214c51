"""The Docker engines and Kubernetes clusters of services, in pages."""

from collections.abc import Iterable
from typing import Protocol

from django import template

from apps.targets import _backends

register = template.Library()


class _Named(Protocol):
    name: str


@register.filter
def backend_lines(services: Iterable[_Named]) -> list[str]:
    return _backends.lines(service.name for service in services)
