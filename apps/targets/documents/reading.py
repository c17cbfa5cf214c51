"""Reads and checks the document of a service, with the keys that only the board knows."""

from collections.abc import Mapping
from typing import Any, TypedDict

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.visibility import everything
from apps.targets import dashboard, guard_rails, team_choice
from apps.targets.documents import url_settings
from apps.targets.models import Target
from apps.targets.names import find_row, services_in
from engine import probes
from engine.assessment.lists.file import BOARD_KEYS
from engine.drivers.shared.host_nodes import fill_process_ports
from engine.errors import BadInput, Problem
from engine.experiment import objectives
from engine.formats import units
from engine.target import TARGET_KEYS, why_too_many_nodes
from engine.target import Target as EngineTarget

KEYS = set(TARGET_KEYS)
MAX_THRESHOLD = 100  # checks, nodes and days
CHECK_INTERVALS = (1.0, 3600.0)  # seconds: the shortest and the longest
_LAGS = (1.0, 30 * 86400.0)  # likewise


class OwnFields(TypedDict, total=False):
    """What the board knows of a service beside what the engine needs."""

    description: str
    needed: dict[str, Target]  # the services that it depends on, by their names in the document
    names_needed: bool  # whether the services that it depends on were named
    names_optional: bool  # likewise, the optional ones
    look_every: float | None  # seconds; None leaves it as it is
    incident_checks: int | None
    incident_nodes: int | None
    certificate_days: int | None
    max_lag: float | None
    objectives: dict[str, float | None]  # those that were given, by their keys
    dashboard: str | None
    team: Team | None  # absent: as it is


def read(data: object, instance: Target | None) -> tuple[EngineTarget, OwnFields]:
    """Validates a service's document, and returns the engine's part and the dashboard's own. Raises BadInput."""
    if not isinstance(data, Mapping):
        raise BadInput([Problem("", "must be a mapping with name, kind and nodes")])
    if why := why_too_many_nodes(data.get("nodes"), node_count(instance)):
        raise BadInput([Problem("nodes", why)])
    rest = {key: value for key, value in data.items() if key in KEYS and value is not None}
    problems = [
        Problem(str(key), "unknown key; there are: " + ", ".join(sorted(KEYS.union(BOARD_KEYS))))
        for key in data
        if key not in KEYS.union(BOARD_KEYS)
    ]
    problems += _problems_of_texts(data)
    problems += url_settings.problems_of_two_logins(rest.get("nodes"), rest.get("connection"))
    if instance is not None and "connection" not in rest and "://" not in str(rest.get("nodes")):
        rest["connection"] = instance.connection
    if instance is not None and "entry" not in data:
        rest["entry"] = instance.entry
    if instance is not None and "logs" not in rest:
        rest["logs"] = instance.logs
    if instance is not None and "stateless" not in rest:
        rest["stateless"] = instance.stateless
    rest["environment"] = _environment_name(data, instance)
    problems += guard_rails.problems_of_spelling(rest["environment"])
    if instance is None and data.get("team") is None:
        problems += team_choice.problems_without_team()
    described = None
    try:
        described = EngineTarget.from_dict(rest)
    except BadInput as error:
        problems += [Problem(p.where.removeprefix("target.").strip("."), p.message) for p in error.problems]
    if described is not None and described.kind not in probes.kinds():
        known = ", ".join(probes.kinds())
        problems.append(Problem("kind", f"Unknown type {described.kind!r}. Available: {known}"))
    name = str(rest.get("name") or "").strip()
    same = Target._base_manager.filter(name=name, environment__name=rest["environment"])
    if name and same.exclude(pk__in=[instance.pk] if instance else []).exists():
        problems.append(Problem("name", name_taken(name)))
    if instance is not None and instance.environment.name != rest["environment"]:
        problems += _problems_of_move(instance, rest["environment"])
    needed: dict[str, Target] = {}
    if described is not None:
        needed, unknown = _resolve_dependencies(described, instance)
        problems += unknown
    if described is not None and "max_down" in rest:
        problems += guard_rails.problems_of_blast_radius(described.max_down, described.environment)
    own: OwnFields = {
        "description": str(data.get("description") or "").strip(),
        "needed": needed,
        "names_needed": data.get("depends_on") is not None,
        "names_optional": data.get("optional") is not None,
    }
    try:
        own["look_every"] = _check_interval(data.get("look_every"))
        own["incident_checks"] = _read_threshold("incident_checks", data)
        own["incident_nodes"] = _read_threshold("incident_nodes", data)
        own["certificate_days"] = _read_threshold("certificate_days", data)
        own["max_lag"] = _max_lag(data.get("max_lag"))
        own["objectives"] = objectives.read(data)
        if data.get("team") is not None:
            own["team"] = teams.named(str(data["team"]))
        own["dashboard"] = None if data.get("dashboard") is None else dashboard.check(str(data["dashboard"]))
    except BadInput as error:
        problems += error.problems
    if problems or described is None:
        raise BadInput(problems)
    return fill_process_ports(described), own


def _environment_name(data: Mapping[Any, Any], instance: Target | None) -> str:
    """Returns the document's environment. Without one, a stored service stays where it is."""
    given = data.get("environment")
    if instance is not None and given in (None, instance.environment.name):
        return instance.environment.name
    return str(given or "").replace("\x00", "").strip() or "default"


def _resolve_dependencies(
    described: EngineTarget, instance: Target | None
) -> tuple[dict[str, Target], list[Problem]]:
    """Returns the services in `depends_on`, and a problem for each other name. A stored dependency keeps its name."""
    stored = {row.name: row for row in Target.objects.filter(needed_by=instance)} if instance else {}
    meant = services_in(described.environment, described.depends_on) | stored
    needed, problems = {}, list[Problem]()
    for name in described.depends_on:
        where = "optional" if name in described.optional else "depends_on"
        try:
            row = meant.get(name) or find_row(Target.objects.all(), name, where=where)
        except BadInput as error:
            problems += error.problems
            continue
        if row is None or row == instance or name == described.name:
            problems.append(Problem(where, f"Unknown service “{name}”. Add it first."))
        else:
            needed[name] = row
    return needed, problems


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def _problems_of_move(instance: Target, environment: str) -> list[Problem]:
    """Returns a problem if the new environment already has an experiment named like one of the service's."""
    there = instance.experiments.model.objects.filter(target__environment__name=environment)
    taken = instance.experiments.listed().filter(name__in=there.values("name"))
    return [
        Problem(
            "environment", f"{environment} already has an experiment “{row.name}”. Rename one of them first."
        )
        for row in taken[:1]
    ]


def _check_interval(value: object) -> float | None:
    """Parses the seconds between two checks from `5s` or a number, or returns None. Raises BadInput."""
    if value in (None, ""):
        return None
    if not CHECK_INTERVALS[0] <= (pace := _parse_seconds(value)) <= CHECK_INTERVALS[1]:
        raise BadInput([Problem("look_every", f"{value!r} is not between 1s and 1h. Example: 5s")])
    return pace


def _max_lag(value: object) -> float | None:
    if value in (None, ""):
        return None
    if not _LAGS[0] <= (seconds := _parse_seconds(value)) <= _LAGS[1]:
        raise BadInput([Problem("max_lag", "Enter a duration from 1s to 30d, for example 30s.")])
    return seconds


def _parse_seconds(value: object) -> float:
    """Returns a number or a duration as seconds, and -1 for anything else."""
    try:
        return float(value) if isinstance(value, int | float) else float(units.parse(value, "duration"))
    except ValueError:
        return -1.0


def _read_threshold(key: str, data: Mapping[Any, Any]) -> int | None:
    value = data.get(key)
    if value in (None, ""):
        return None
    is_number = isinstance(value, int | str) and str(value).isdecimal() and len(str(value)) < 10
    if not is_number or not 1 <= int(value) <= MAX_THRESHOLD:
        raise BadInput([Problem(key, f"Enter a number from 1 to {MAX_THRESHOLD}, for example 3.")])
    return int(value)


def name_taken(name: str) -> str:
    return f"Service “{name}” already exists. Choose another name."


def _problems_of_texts(data: Mapping[Any, Any]) -> list[Problem]:
    problems = []
    for key, most in {
        "name": 100,
        "kind": 40,
        "environment": 100,
        "description": 5000,
        "dashboard": 1000,
    }.items():
        value = data.get(key)
        if value is not None and not isinstance(value, str):
            problems.append(Problem(key, f"must be text, not {value!r}"))
        elif value and len(value) > most:
            problems.append(Problem(key, f"has {len(value)} characters. Use at most {most}."))
        elif value and "\x00" in value:
            problems.append(Problem(key, "contains an invalid character"))
    return problems


def node_count(instance: Target | None) -> int:
    return instance.nodes.count() if instance else 0
