import orjson
from django import template

from apps.journeys import services
from apps.journeys.models import Journey
from apps.targets.models import Target
from engine.exchange.journeys.calls import parse_json
from engine.formats.text import limit
from engine.journeys import Journey as Definition
from engine.probes import REGISTRY as PROBES

register = template.Library()


@register.simple_tag
def journeys_of(target: Target) -> list[tuple[Journey, Definition]]:
    return [(row, services.definition_of(row.document)) for row in target.journeys.all()]


@register.filter
def health_check(target: Target) -> str:
    """Returns what is checked of a web service that has no journey, such as `GET /health`."""
    connection = target.to_engine().connection
    return "the port" if connection.port_only else PROBES.get(target.kind)().line(connection)


@register.filter
def interval(seconds: float) -> str:
    return limit(seconds, "duration")


@register.filter
def indented(body: str) -> str:
    """Returns JSON indented on several lines, and any other text as it is."""
    data = parse_json(body)
    return orjson.dumps(data, option=orjson.OPT_INDENT_2).decode() if isinstance(data, dict | list) else body
