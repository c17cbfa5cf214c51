"""The routes of an alert in Alertmanager's configuration. Of a receiver, only its name and types are kept."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass

from engine.alerts import time_intervals
from engine.alerts.subjects import Labels
from engine.formats import units
from engine.formats.json_object import Json

INHERITED: Json = {"receiver": "", "group_by": [], "group_wait": "30s", "group_interval": "5m"}
UNREADABLE = (AttributeError, LookupError, TypeError, ValueError, re.error)
_MATCHER = re.compile(r'"?(.+?)"?(=~|!~|!=|=)(".*")', re.DOTALL)


@dataclass(frozen=True)
class Route:
    receiver: str
    integrations: frozenset[str]  # such as slack
    tells_someone: bool
    group: str  # equal for alerts that are sent together
    group_wait: float
    group_interval: float
    muted: str  # the reason, if a time interval mutes it


class Routing:
    def __init__(self, configuration: str) -> None:
        """Parses Alertmanager's configuration. Raises one of UNREADABLE if it is invalid."""
        import yaml

        try:
            config = yaml.load(configuration, yaml.BaseLoader)  # builds only texts, lists and mappings
        except yaml.YAMLError:
            raise ValueError("not YAML") from None
        self._root = config["route"]
        self._integrations = {
            each["name"]: frozenset(_configs_by_integration(each)) for each in config["receivers"]
        }
        self.silent = {each["name"] for each in config["receivers"] if not _notifies_a_person(each)}
        intervals = (*config.get("mute_time_intervals", ()), *config.get("time_intervals", ()))
        self._intervals = {each["name"]: each["time_intervals"] for each in intervals}

    def routes(self, labels: Labels, at: float) -> list[Route]:
        """Returns the routes that an alert takes, or none if a matcher or interval can't be evaluated."""
        try:
            return list(self._matching_routes(INHERITED | self._root, "", labels, at))
        except UNREADABLE:
            return []

    def _matching_routes(self, route: Json, path: str, labels: Labels, at: float) -> Iterator[Route]:
        has_child = False
        for i, child in enumerate(route.get("routes", ())):
            if _route_matches(child, labels):
                has_child = True
                yield from self._matching_routes(
                    {key: route[key] for key in INHERITED} | child, f"{path}/{i}", labels, at
                )
                if child.get("continue") != "true":
                    break
        if not has_child:
            names = sorted(labels) if "..." in route["group_by"] else route["group_by"]
            yield Route(
                receiver=route["receiver"],
                integrations=self._integrations[route["receiver"]],
                tells_someone=route["receiver"] not in self.silent,
                group=f"{path} {[(name, labels.get(name)) for name in names]}",
                group_wait=units.parse(route["group_wait"], "duration"),
                group_interval=units.parse(route["group_interval"], "duration"),
                muted=self._why_muted(route, at),
            )

    def _why_muted(self, route: Json, at: float) -> str:
        def is_now(name: str) -> bool:
            return any(time_intervals.contains(each, at) for each in self._intervals[name])

        if name := next(filter(is_now, route.get("mute_time_intervals", ())), ""):
            return f"The time interval “{name}” mutes the alert's route."
        if (active := route.get("active_time_intervals")) and not any(map(is_now, active)):
            return f"The alert's route is active only in the time interval “{'” or “'.join(active)}”."
        return ""


def _configs_by_integration(receiver: Json) -> dict[str, list[Json]]:
    return {
        key.removesuffix("_configs"): own for key, own in receiver.items() if key.endswith("_configs") and own
    }


def _notifies_a_person(receiver: Json) -> bool:
    """Returns whether the receiver has more than chaosboard's own webhook, which tells no one.

    Newer Alertmanagers hide the webhook's URL, so its name counts too.
    """
    configs = _configs_by_integration(receiver)
    urls = [each.get("url", "").partition("?")[0] for each in configs.pop("webhook", ())]
    is_own = receiver["name"] == "chaosboard" or all(url.endswith("/api/v1/alerts") for url in urls)
    return bool(configs) or not is_own


def _route_matches(route: Json, labels: Labels) -> bool:
    matchers = [(name, "=", value) for name, value in route.get("match", {}).items()]
    matchers += [(name, "=~", value) for name, value in route.get("match_re", {}).items()]
    for line in route.get("matchers", ()):
        [(name, sign, quoted)] = _MATCHER.findall(line)
        matchers.append((name, sign, json.loads(quoted, strict=False)))
    return all(_matcher_holds(labels.get(name, ""), sign, value) for name, sign, value in matchers)


def _matcher_holds(actual: str, sign: str, value: str) -> bool:
    is_match = bool(re.fullmatch(value, actual)) if "~" in sign else actual == value
    return not is_match if "!" in sign else is_match
