from datetime import datetime
from typing import Any

from django.http import HttpRequest
from ninja import Field, Router, Schema

from apps.runs import active_faults
from apps.runs.active_faults import ActiveFault

router = Router()


class ReadBack(Schema):
    gone: bool | None = Field(description="whether the fault is gone from the system; null if unreadable")
    text: str


class FaultState(Schema):
    record: str | None
    fault: str = Field(alias="line")
    node: str
    service: str | None
    run: int | None
    state: str
    text: str
    seen: ReadBack | None
    injected_at: datetime | None
    ends_at: datetime | None

    @staticmethod
    def resolve_record(fault: ActiveFault) -> str | None:
        return fault.id or None

    @staticmethod
    def resolve_service(fault: ActiveFault) -> str | None:
        return fault.service or None

    @staticmethod
    def resolve_run(fault: ActiveFault) -> int | None:
        return fault.run.pk if fault.run else None


class FaultStates(Schema):
    hurt: list[FaultState]
    healed: list[FaultState]


class Outcome(Schema):
    state: str
    text: str


@router.get(
    "/hurt",
    response=FaultStates,
    summary="List active and recently rolled back faults",
)
def index(request: HttpRequest) -> Any:
    return {"hurt": active_faults.active(), "healed": active_faults.recently_healed()}


@router.post("/hurt/{record}/heal", response=Outcome, summary="Roll back one fault")
def heal(request: HttpRequest, record: str) -> Any:
    return active_faults.heal(record) or {"state": "clean", "text": "it was clean"}


@router.post(
    "/hurt/{record}/acknowledge",
    response=Outcome,
    summary="Mark a fault as resolved manually",
)
def acknowledge(request: HttpRequest, record: str) -> Any:
    closed = active_faults.acknowledge(record, request.user.get_username())
    return {"state": "acknowledged", "text": closed.text if closed else "already resolved"}
