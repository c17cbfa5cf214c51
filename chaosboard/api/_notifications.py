from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.accounts import teams
from apps.audit import versions
from apps.notifications import services
from apps.notifications.event_kinds import Event
from apps.notifications.forms import RouteForm
from apps.notifications.models import Delivery, Route
from apps.notifications.providers import AddressForm, Provider, provider_of, unused_fields
from apps.targets.names import find_service
from chaosboard.api.answers import VERSION, body, request_schema, take_version
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json

router = Router()
NAMES = {"type": "array", "items": {"type": "string"}, "description": "their names; all if empty"}
PROPERTIES: Json = {
    **{name: {"type": "string"} for name in (*AddressForm.base_fields, "team", "quiet_hours", "timezone")},
    "provider": {"type": "string", "enum": Provider.values, "default": "other"},
    "events": {"type": "array", "items": {"type": "string", "enum": Event.values}},
    "services": NAMES,
    "environments": NAMES,
    "enabled": {"type": "boolean", "default": True},
}
DESTINATION = request_schema(PROPERTIES, [])
TYPES = {"string": str, "array": list, "boolean": bool}


class DestinationInfo(Schema):
    id: int
    version: int
    name: str
    provider: str
    address: str = Field(alias="shown_url", description="without its secrets")
    events: list[str] = Field(alias="selected_events")
    services: list[str]
    environments: list[str]
    team: str | None = Field(None, alias="team.name")
    quiet_hours: str
    timezone: str
    enabled: bool

    @staticmethod
    def resolve_provider(route: Route) -> str:
        return provider_of(route.shown_url)

    @staticmethod
    def resolve_services(route: Route) -> list[str]:
        return [target.label for target in route.targets.all()]

    @staticmethod
    def resolve_environments(route: Route) -> list[str]:
        return [environment.name for environment in route.environments.all()]


class Destinations(Listed):
    destinations: list[DestinationInfo]


class TestMessage(Schema):
    sent: bool
    answer: str


@router.get("", response=Destinations, summary="Destinations of notifications, by name")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    rows = Route.objects.select_related("team").prefetch_related("targets", "environments")
    return page_or_all(request, Destinations, rows, asked, "name", prepare=versions.with_versions)


@router.post("", response={201: DestinationInfo}, summary="Add a destination", openapi_extra=DESTINATION)
def create(request: HttpRequest) -> Any:
    route = Route(created_by=request.user.get_username())
    return Status(201, _save(route, {"provider": Provider.OTHER, **body(request, keys=PROPERTIES)}))


@router.put(
    "/{int:pk}",
    response=DestinationInfo,
    summary="Change a destination",
    openapi_extra=request_schema(PROPERTIES | VERSION, []),
)
def change(request: HttpRequest, pk: int) -> Any:
    route, given = get_object_or_404(Route, pk=pk), body(request, keys=PROPERTIES | VERSION)
    with versions.lock_unless_stale(route, take_version(given)):
        return _save(route, given)


@router.post("/{int:pk}/test", response=TestMessage, summary="Send a test message")
def test(request: HttpRequest, pk: int) -> Any:
    delivery = services.send_test(get_object_or_404(Route, pk=pk))
    return {"sent": delivery.state == Delivery.State.SENT, "answer": delivery.answer}


@router.delete("/{int:pk}", response={204: None}, summary="Delete a destination")
def delete(request: HttpRequest, pk: int) -> Any:
    services.delete_route(get_object_or_404(Route, pk=pk))
    return Status(204, None)


def _save(route: Route, given: Json) -> Route:
    """Saves the destination through the page's form, with names in place of keys. Missing fields stay."""
    for key, value in given.items():
        if not isinstance(value, TYPES[PROPERTIES[key]["type"]]):
            raise BadInput([Problem(key, f"Send a JSON {PROPERTIES[key]['type']}.")])
    form = RouteForm({}, instance=route)
    form.data = {**form.initial, **given}
    if given.get("url") and form.data.get("provider") in (Provider.EMAIL, Provider.PAGERDUTY):
        form.data = {**form.data, "provider": Provider.OTHER}  # their forms have no URL
    if "services" in given:
        keys = [find_service(str(name), where="services").pk for name in given["services"]]
        form.data = {**form.data, "targets": keys}
    for name in ("environments", "team"):
        if name in given and name in form.fields:
            form.fields[name].to_field_name = "name"  # type: ignore[attr-defined]  # each selects rows
    if "team" in given:
        teams.named(given["team"])  # the form has no such field where there is nothing to choose
    if not form.is_valid():
        errors = form.errors.items()
        raise BadInput([Problem(key.replace("targets", "services"), str(said[0])) for key, said in errors])
    provider = form.data.get("provider") or Provider.OTHER
    if unused := sorted(key for key in unused_fields(provider) if given.get(key)):
        raise BadInput(
            Problem(key, f"The provider {provider} does not use this. Remove it.") for key in unused
        )
    return versions.with_versions([form.store()])[0]
