"""Which services of a run call a given one, directly or through others."""

from engine.json_object import Json


def paths_to_callers(service: str, target: str, summary: Json) -> dict[str, list[str]]:
    """The shortest path from `service` to itself and to each caller, the nearest first.

    `summary` is the first event of the run.
    """
    watched = summary.get("watched", ())
    calls = {each["name"]: each["depends_on"] for each in watched}
    calls[target] = [each["name"] for each in watched if each.get("called")]
    paths = {service: [service]}
    for name in (queue := [service]):
        for caller in calls:
            if name in calls[caller] and caller not in paths:
                paths[caller] = [*paths[name], caller]
                queue.append(caller)
    return paths
