"""Planned maintenance. `POST /services/{id}/monitoring` adds it."""

from datetime import datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Query, Router, Schema, Status

from apps.monitors.maintenance import plans
from apps.monitors.models import PlannedMaintenance
from apps.targets.models import Target
from chaosboard.api.lists import Listed, Page, page_or_all

router = Router()


class MaintenancePlan(Schema):
    id: int
    when: str
    timezone: str
    next_at: datetime


class MaintenancePlans(Listed):
    maintenance: list[MaintenancePlan]


@router.get(
    "/{int:pk}/maintenance", response=MaintenancePlans, summary="List the planned maintenance of a service"
)
def index(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    rows = get_object_or_404(Target, pk=pk).planned_maintenance.all()
    return page_or_all(request, MaintenancePlans, rows, asked, "when", "timezone")


@router.delete("/maintenance/{int:pk}", response={204: None}, summary="Delete planned maintenance")
def delete(request: HttpRequest, pk: int) -> Any:
    plans.delete(get_object_or_404(PlannedMaintenance, pk=pk))
    return Status(204, None)
