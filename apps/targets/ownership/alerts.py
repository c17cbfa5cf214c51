"""Which alerts a team's run may record."""

from collections.abc import Callable

from apps.accounts.models import Team
from apps.accounts.visibility import everything
from apps.targets import hidden
from apps.targets.models import Target, qualified_names
from apps.targets.names import keys_in
from engine.alerts import Labels, Subject


def _alert_subject(service: Target) -> Subject:
    nodes = [node.to_engine().to_dict() for node in service.nodes.all()]
    return Subject.from_service({"name": service.name, "selector": service.selector, "nodes": nodes})


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def namesake_filter(target: Target) -> Callable[[Labels], bool]:
    """Returns a test of whether an alert is about a namesake in another environment, by its label `environment` or `env`."""
    rows = Target.objects.filter(pk__in=qualified_names(Target)).select_related("environment")
    own = keys_in(target.environment.name, [row.name for row in rows]).values()
    others = [(row.environment.name, _alert_subject(row)) for row in rows if row.pk not in own]

    def is_of_namesake(labels: Labels) -> bool:
        environment = labels.get("environment") or labels.get("env")
        return any(place == environment and subject.is_named_in(labels) for place, subject in others)

    return is_of_namesake


def alert_filter(target: Target) -> Callable[[Labels], bool]:
    """Returns `permit_alert` for a run on `target`. It refuses alerts that name another team, its services or a namesake."""
    with hidden.as_team_of(target):
        unseen = hidden.known().hidden
    is_of_namesake = namesake_filter(target)
    with everything():
        own = set(keys_in(target.environment.name).values())
        rows = sorted(Target.objects.prefetch_related("nodes"), key=lambda row: row.pk in own)
        by_name = {row.name: row for row in rows}  # the later of two with one name counts
        subjects = {name: _alert_subject(row) for name, row in by_name.items()}
        names = {name for name, row in by_name.items() if row.pk in unseen}
        teams = {team.name.lower() for team in Team.objects.all() if team.pk != target.team_id}

    def permits(labels: Labels) -> bool:
        if (service := labels.get("service")) in names or is_of_namesake(labels):
            return False
        if service in subjects and subjects[service].is_named_in(labels):
            return True
        if named := [name for name, subject in subjects.items() if subject.is_named_in(labels)]:
            return names.isdisjoint(named)
        return labels.get("team", "").lower() not in teams

    return permits
