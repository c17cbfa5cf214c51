"""Which services of a run call a given one, directly or through others."""

from engine.formats.json_object import Json


def declared_calls(target: str, summary: Json) -> dict[str, list[str]]:
    """Returns the dependencies of each service. `summary` is the first event of the run."""
    watched = summary.get("watched", ())
    calls = {each["name"]: each["depends_on"] for each in watched}
    calls[target] = [each["name"] for each in watched if each.get("called")]
    return calls


def paths_to_callers(service: str, target: str, summary: Json) -> dict[str, list[str]]:
    """Returns the shortest path from `service` to itself and to each of its callers, the nearest first."""
    calls, paths = declared_calls(target, summary), {service: [service]}
    for name in (queue := [service]):
        for caller in calls:
            if name in calls[caller] and caller not in paths:
                paths[caller] = [*paths[name], caller]
                queue.append(caller)
    return paths
