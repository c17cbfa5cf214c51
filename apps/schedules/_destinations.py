"""The destinations that a schedule notifies. They belong to the team of its service."""

from apps.accounts import visibility
from apps.notifications.models import Route
from apps.notifications.providers import AddressForm
from apps.notifications.services import save_route, why_not_addable
from apps.schedules.models import Schedule
from apps.targets.models import Target
from engine.errors import BadInput, Problem


def find_destinations(wanted: object, service: Target) -> list[Route]:
    """Returns the destinations in `wanted`, a list of rows or names. Raises BadInput unless all are the team's."""
    if not isinstance(wanted, list) or not all(isinstance(each, str | Route) for each in wanted):
        raise _bad_destination("Send a list with the names of destinations.")
    names = [str(each) for each in wanted]
    routes = {route.name: route for route in Route.objects.filter(name__in=names)}
    for name in names:
        if name not in routes:
            raise _bad_destination(f"Unknown destination “{name}”. Add it under Notifications.")
        if routes[name].team_id != service.team_id:
            raise _bad_destination(
                f"{name} and {service} belong to different teams. Select another destination."
            )
    return list(routes.values())


def active(schedule: Schedule) -> list[Route]:
    """Returns the destinations that get the schedule's messages now."""
    team = schedule.experiment.target.team_id
    return [route for route in schedule.notify.all() if route.enabled and route.team_id == team]


def add(form: AddressForm, service: Target | None, by: str) -> Route:
    """Stores a destination that gets only what schedules send to it. Raises BadInput."""
    team = service.team_id if service else visibility.team_of_new_rows()
    if why := why_not_addable(team):
        raise _bad_destination(why)
    route = Route(name=form.cleaned_data["name"], team_id=team, events=[], created_by=by)
    save_route(route, form.cleaned_data["url"])
    return route


def _bad_destination(why: str) -> BadInput:
    return BadInput([Problem("notify", why)])
