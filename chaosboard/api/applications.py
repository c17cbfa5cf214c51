"""Applications, and the list of tests of each."""

from collections.abc import Sequence
from datetime import datetime
from typing import Any

from django.db import transaction
from django.http import HttpRequest
from ninja import Field, Query, Router, Schema

from apps.accounts.visibility import all_that_is_seen
from apps.applications import lookup
from apps.applications.content import Content, Row, offer_value
from apps.assessments import services
from apps.assessments.lists import editing, joining, proposals, running, states
from apps.assessments.lists.models import SETTINGS, ListedTest, ListOfTests, shown_name
from apps.audit import versions
from apps.experiments.models import Experiment
from apps.targets.models import Target
from chaosboard.api.answers import VERSION, body, optional_body, request_schema, take_version
from chaosboard.api.approvals import CONFIRM
from chaosboard.api.assessments import OPTIONS, STARTED, answer_start
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem, Refused
from engine.formats.json_object import Json

router = Router()
_IDS = {"type": "array", "items": {"type": "integer"}}
CHANGE = {
    "name": {"type": "string", "description": "if empty, it is named after its services"},
    "settings": {"type": "object", "properties": {name: OPTIONS[name] for name in SETTINGS}},
    **VERSION,
}
ADD = {
    "tests": {
        "type": "array",
        "items": {"type": ["string", "integer"]},
        "description": "the `offer` of each proposal, which gets 409 if that has changed since; or its `id`",
    },
    "experiments": _IDS | {"description": "the ids of saved experiments"},
}
REMOVE = {"tests": _IDS | {"description": "the ids of tests, or of proposals to decline"}}
RUN = {
    "tests": _IDS | {"description": "the ids of some tests; without it, all tests run"},
    "version": {"type": "string", "description": "of the application under test"},
    **CONFIRM,
}


class CountsOfTests(Schema):
    passed: int
    failed: int
    outdated: int
    never_run: int


class ApplicationSummary(Schema):
    id: int = Field(description="that of its entry service")
    name: str
    service: str = Field(description="its entry service")
    environment: str
    counts: CountsOfTests


class ApplicationFilter(Page):
    name: str = ""
    environment: str = ""


class Applications(Listed):
    applications: list[ApplicationSummary]


class ResultInList(Schema):
    verdict: str = Field(description="`held`, `violated` or `unknown`")
    at: datetime
    run: int | None = Field(alias="run_id")
    version: str = Field(description="of the application, if it was named")
    recovery_time: float | None = Field(description="seconds; 0 without an outage, null if unknown")
    has_recovered: bool
    lost: int | None = Field(description="acknowledged writes; null if they were not checked")


class NamedTest(Schema):
    id: int
    title: str
    service: str = Field(description="the service that fails")
    question: str = Field(description="such as hanging; empty for a saved experiment")
    experiment: int | None
    warning: str = Field(description="what it kills, stops, restarts or changes")


class ListedTestInfo(NamedTest):
    state: str = Field(description=", ".join(states.WORDS))
    reason: str = Field(description="why it has failed or is outdated")
    problem: str = Field(description="why it can't run now")
    result: ResultInList | None = Field(description="the latest one with a verdict")
    inconclusive: ResultInList | None = Field(description="the latest result, if it has no verdict")


class Proposal(NamedTest):
    offer: str = Field(description="send this to add the test")
    is_declined: bool = Field(description="whether a user has declined it, or taken it off the list")


class ScheduleOfList(Schema):
    id: int
    cron: str
    timezone: str
    enabled: bool


class ObjectiveInfo(Schema):
    key: str = Field(description="rto, rpo or max_lost_writes")
    limit: float | None = Field(description="in seconds, or a number of writes")
    state: str = Field(description="met, exceeded, open or not-set")
    exceeded_in: list[int] = Field(description="the ids of the tests that are Failed on it")
    open_in: list[int] = Field(description="the ids of those that keep it open")


class Application(ApplicationSummary):
    version: int = Field(description="of its name and settings")
    settings: dict[str, bool | str]
    confirmation: str = Field(description="what its environment requires: typed, approval or nothing")
    objectives: list[ObjectiveInfo]
    tests: list[ListedTestInfo]
    proposals: list[Proposal]
    needs_proposals: bool = Field(description="whether the map has changed since the last `propose`")
    tested_versions: list[str] = Field(description="those that its results name, the latest first")
    schedule: ScheduleOfList | None
    next_run: datetime | None
    active_assessment: int | None = Field(description="no other can start until it has ended")


def _summary(application: lookup.Application, tally: states.Tally) -> Json:
    return {
        "id": application.pk,
        "name": application.name,
        "service": application.entry.name,
        "environment": application.entry.environment.name,
        "counts": tally._asdict(),
    }


def _describe_test(test: ListedTest) -> Json:
    return {
        "id": test.pk,
        "title": test.title,
        "service": shown_name(test.subject),
        "question": test.question,
        "experiment": test.experiment_id,
        "warning": test.warning,
    }


def _with_state(row: Row) -> Json:
    return _describe_test(row.test) | {
        "state": row.state.state,
        "reason": row.state.why_outdated or row.headline,
        "problem": row.problem,
        "result": row.state.result,
        "inconclusive": row.state.inconclusive,
    }


def _describe_application(pk: int, version: str = "") -> Json:
    with all_that_is_seen():
        application = lookup.get_application(pk)
        content, test_list = Content(application, version), application.test_list
        active = services.active_of(application.entry)
        return _summary(application, content.tally) | {
            "version": versions.version_of(test_list),
            "settings": {name: getattr(test_list.options, name) for name in SETTINGS},
            "confirmation": application.entry.environment.confirmation,
            "objectives": content.objectives,
            "tests": [_with_state(row) for _, rows in content.groups for row in rows],
            "proposals": [
                _describe_test(test) | {"offer": value, "is_declined": test.state == ListedTest.State.REMOVED}
                for _, offers in content.offers
                for test, value, _ in offers
            ],
            "needs_proposals": content.needs_planning,
            "tested_versions": [each.name for each in content.versions],
            "schedule": getattr(test_list, "schedule", None),
            "next_run": content.next_run,
            "active_assessment": active.pk if active else None,
        }


def _list_of(pk: int) -> ListOfTests:
    return proposals.list_of(lookup.get_application(pk).entry)


def _read_string(data: Json, key: str) -> str:
    if not isinstance(text := data.get(key, ""), str):
        raise BadInput([Problem(key, "Send a string.")])
    return text


def _pick_rows(data: Json, key: str, rows: dict[Any, Any]) -> list[Any]:
    """Returns the rows that the list at `key` names. Raises BadInput, so that none is left out in silence."""
    asked = data.get(key, [])
    if not isinstance(asked, list) or any(type(each) not in (int, str) for each in asked):
        raise BadInput([Problem(key, "Send a list of ids, such as [1, 2].")])
    if unknown := [each for each in asked if each not in rows]:
        raise BadInput(Problem(key, f"{each!r} is not one of this application's {key}.") for each in unknown)
    return list(dict.fromkeys(rows[each] for each in asked))


@router.get("", response=Applications, summary="List applications, with the counts of their tests")
def index(request: HttpRequest, asked: Query[ApplicationFilter]) -> Any:
    """`name` may be ENVIRONMENT/NAME. The list then has that application, or the status is 400."""
    matching = [lookup.find(asked.name, asked.environment)] if asked.name else lookup.search(asked.q)
    found = {one.pk: one for one in matching if asked.environment in ("", one.entry.environment.name)}

    def summarize(entries: Sequence[Target]) -> list[Json]:
        by_entry = states.states_by_application(entry.pk for entry in entries)
        return [_summary(found[entry.pk], states.tally(by_entry[entry.pk])) for entry in entries]

    entries = Target.objects.filter(pk__in=found).only("name").order_by("name", "pk")
    return page_or_all(request, Applications, entries, asked, prepare=summarize)


@router.get("/{int:pk}", response=Application, summary="Get an application with the state of each test")
def get(request: HttpRequest, pk: int, version: str = "") -> Any:
    """With `version`, only the results of that version of the application count."""
    joining.catch_up(lookup.get_application(pk).members)
    return _describe_application(pk, version.replace("\0", ""))


@router.put(
    "/{int:pk}",
    response=Application,
    summary="Change the name or the settings of an application",
    openapi_extra=request_schema(CHANGE, []),
)
def change(request: HttpRequest, pk: int) -> Any:
    test_list, data = _list_of(pk), body(request, keys=CHANGE)
    if not isinstance(settings := data.get("settings", {}), dict):
        raise BadInput([Problem("settings", "Send a JSON object.")])
    with versions.lock_unless_stale(test_list, take_version(data)):
        if "name" in data:
            editing.save_name(test_list, _read_string(data, "name"), request.user)
        editing.save_settings(test_list, settings, request.user)
    return _describe_application(pk)


@router.post("/{int:pk}/propose", response=Application, summary="Propose tests for the present map")
def propose(request: HttpRequest, pk: int) -> Any:
    running.propose(_list_of(pk), request.user)
    return _describe_application(pk)


@router.post(
    "/{int:pk}/tests",
    response=Application,
    summary="Add proposals or saved experiments to the list",
    openapi_extra=request_schema(ADD, []),
)
def add_tests(request: HttpRequest, pk: int) -> Any:
    test_list, data = _list_of(pk), body(request, keys=ADD)
    known = ListedTest.objects.existing().filter(test_list=test_list).in_bulk()
    offers = {offer_value(test): test for test in known.values()}
    for offer in data["tests"] if isinstance(data.get("tests"), list) else ():
        if isinstance(offer, str) and ":" in offer and offer not in offers:
            raise Refused(f"Nothing added: the proposal {offer!r} has changed.", "Get the application again.")
    tests = _pick_rows(data, "tests", {**known, **offers})
    experiments = _pick_rows(data, "experiments", Experiment.objects.listed().in_bulk())
    with transaction.atomic():
        editing.add(test_list, tests, request.user)
        for experiment in experiments:
            editing.add_experiment(test_list, experiment, request.user)
    return _describe_application(pk)


@router.post(
    "/{int:pk}/tests/remove",
    response=Application,
    summary="Take tests off the list, and keep their results",
    openapi_extra=request_schema(REMOVE, ["tests"]),
)
def remove_tests(request: HttpRequest, pk: int) -> Any:
    test_list, data = _list_of(pk), body(request, keys=REMOVE)
    known = ListedTest.objects.existing().filter(test_list=test_list).in_bulk()
    editing.remove_tests(test_list, _pick_rows(data, "tests", known), request.user)
    return _describe_application(pk)


@router.post(
    "/{int:pk}/run",
    response=STARTED,
    summary="Run all tests of an application, or some, as one assessment",
    openapi_extra=request_schema(RUN, []),
)
def run(request: HttpRequest, pk: int) -> Any:
    test_list, data = _list_of(pk), optional_body(request, keys=RUN)
    chosen = _pick_rows(data, "tests", ListedTest.objects.listed().filter(test_list=test_list).in_bulk())
    assessment = running.start(
        test_list,
        by=request.user,
        chosen=[test.pk for test in chosen] if "tests" in data else None,
        trigger="api",
        confirmation=_read_string(data, "confirm"),
        version=_read_string(data, "version"),
    )
    return answer_start(assessment)
