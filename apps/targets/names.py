"""What the name of a service or an experiment means. Each is unique only within its environment.

The engine knows services by their names alone, so no environment may use two services of one name.
"""

from collections.abc import Collection, Iterable
from typing import Any

from django.apps import apps
from django.db.models import Exists, F, OuterRef, Q, QuerySet, Subquery

from apps.accounts.visibility import all_that_is_seen
from apps.targets.models import Target, has_namesake
from engine.errors import BadInput, Problem

MAX_ENVIRONMENT = 100  # characters of its name


def find_row(rows: QuerySet[Any], text: str, environment: str = "", where: str = "") -> Any:
    """Returns the service or experiment that a user calls `NAME` or `ENVIRONMENT/NAME`, or None.

    An exact name wins, since names may contain a slash. With `environment`, no other one is searched.
    Raises BadInput at the field `where` if several rows have the name.
    """
    text = text.replace("\0", "")
    rows = rows.annotate(place=F(rows.model.ENVIRONMENT)).order_by("place")
    rows = rows.filter(place=environment) if environment else rows
    meant = Q(name=text)
    for i in (i for i, character in enumerate(text[: MAX_ENVIRONMENT + 1]) if character == "/"):
        meant |= Q(place=text[:i], name=text[i + 1 :])
    found = list(rows.filter(meant))
    found = [row for row in found if row.name == text] or found
    if len(found) > 1:
        ways = " or ".join(f"{row.place}/{row.name}" for row in found)
        raise BadInput([Problem(where, f"“{text}” exists in several environments. Write {ways}.")])
    return found[0] if found else None


def find_service(text: str, environment: str = "", where: str = "service") -> Target:
    """Returns the visible service that `find_row` finds. Raises BadInput if it is unknown or ambiguous."""
    service: Target | None = find_row(Target.objects.select_related("environment"), text, environment, where)
    if service is None:
        place = f" in {environment}" if environment else ""
        raise BadInput([Problem(where, f"Unknown service “{text}”{place}.")])
    return service


def services_in(
    environment: str, names: Collection[str] | None = None, rows: QuerySet[Target] | None = None
) -> dict[str, Target]:
    """Returns the visible services that these names, or all names, mean in an environment.

    That is its own service, else the only one of the name, else the one that the environment already uses.
    A hidden service still has its name, so that the name never falls to a namesake.
    """
    rows = Target.objects.all() if rows is None else rows
    rows = rows if names is None else rows.filter(name__in=names)
    own = Q(environment__name=environment)
    is_taken = Exists(Target._base_manager.filter(own, name=OuterRef("name")))
    found: list[Any] = list(rows.filter(own | ~is_taken).annotate(is_open=has_namesake(Target) & ~is_taken))
    used = find_used_services(environment) if environment and any(row.is_open for row in found) else set()
    return {row.name: row for row in found if not row.is_open or row.pk in used}


def keys_in(environment: str, names: Collection[str] | None = None) -> dict[str, int]:
    """Returns the keys of the visible services that these names, or all names, mean in the environment, by name."""
    rows = Target.objects.only("name")
    return {name: row.pk for name, row in services_in(environment, names, rows).items()}


def distinct_names(environment: str) -> dict[int, str]:
    """Returns a name for the key of each visible service. Only a namesake elsewhere has its environment in it."""
    meant = {key: name for name, key in keys_in(environment).items()}
    rows = Target.objects.values_list("pk", "environment__name", "name")
    return {key: meant.get(key) or f"{place}/{name}" for key, place, name in rows}


def find_used_services(environment: str) -> set[int]:
    """Returns the keys of the services that the environment's runs and assessments may name, of all teams."""
    return _Uses().find_used_services(environment)


def refuse_namesakes() -> None:
    """Raises BadInput if an environment uses two services of one name. Call it after a change, in its transaction."""
    if not Target._base_manager.filter(has_namesake(Target)).exists():
        return
    uses = _Uses()
    for environment in sorted({place for place, _ in uses.services.values()}):
        places: dict[str, str] = {}
        for place, name in sorted(uses.services[key] for key in uses.find_used_services(environment)):
            if places.setdefault(name, place) != place:
                with all_that_is_seen():
                    shown = f"named “{name}”" if Target.objects.filter(name=name).exists() else "of one name"
                why = f"{environment} would use two services {shown}, in {places[name]} and {place}."
                remedy = (
                    "Rename one, or remove the dependency, journey or experiment that links the environments."
                )
                raise BadInput([Problem("", f"{why} {remedy}")])


class _Uses:
    """The references between the services of all teams. The other apps import this one, so their models are looked up."""

    def __init__(self) -> None:
        rows = Target._base_manager.values_list("pk", "environment__name", "name")
        self.services: dict[int, tuple[str, str]] = {key: (place, name) for key, place, name in rows}
        self._arrows = list(
            Target.depends_on.through.objects.order_by("pk").values_list("from_target", "to_target")
        )
        journeys = apps.get_model("journeys.Journey")._base_manager.values_list("target", "services")
        self._of_journeys = [(own, key) for own, named in journeys for key in named.values()]
        versions = apps.get_model("experiments.ExperimentVersion")._base_manager
        newest = versions.filter(experiment=OuterRef("pk")).order_by("-number").values("references")[:1]
        experiments = apps.get_model("experiments.Experiment")._base_manager.filter(archived=False)
        self._of_experiments = [
            (own, key)
            for own, references in experiments.values_list("target", Subquery(newest))
            for key in (references or {}).get("services", {}).values()
        ]

    def find_used_services(self, environment: str) -> set[int]:
        """Returns the environment's services, all that the map connects to them, and those that its runs name.

        A caller from another environment is left out if it would bring a second service of a name. The earlier one stays.
        """
        own = {key for key, (place, _) in self.services.items() if place == environment}
        mapped, refused = self._add_dependencies(own), set[int]()
        used = self._add_named(mapped | _arrow_targets(self._of_experiments, own))
        while callers := [
            start
            for start, to in self._arrows
            if to in mapped and start not in mapped and start not in refused
        ]:
            with_caller = mapped | self._add_dependencies({callers[0]})
            more = self._add_named(with_caller) - used
            names = [self.services[key][1] for key in more]
            if len(set(names)) < len(names) or any(self.services[key][1] in names for key in used):
                refused.add(callers[0])
            else:
                mapped, used = with_caller, used | more
        return used

    def _add_dependencies(self, keys: set[int]) -> set[int]:
        while more := _arrow_targets(self._arrows, keys) - keys:
            keys = keys | more
        return keys

    def _add_named(self, keys: set[int]) -> set[int]:
        """Returns these keys, with the services that they depend on directly or that their journeys call."""
        return (keys | _arrow_targets([*self._arrows, *self._of_journeys], keys)) & self.services.keys()


def _arrow_targets(arrows: Iterable[tuple[int, int]], starts: Collection[int]) -> set[int]:
    return {end for start, end in arrows if start in starts}
