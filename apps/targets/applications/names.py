"""What pages call an application, and the services inside it. Stored names do not change."""

import re
from collections import Counter
from collections.abc import Collection, Mapping
from typing import NamedTuple

from apps.targets.applications.projects import projects
from apps.targets.applications.service_map import ServiceMap
from apps.targets.dependencies import dependent_keys, needed_by
from apps.targets.models import Target
from engine.target import WORKER

_PROXY = re.compile(
    r"(.*[-_./ ])?(nginx|openresty|haproxy|envoy|traefik|caddy|apache2?|httpd|lighttpd|varnishd?|kong"
    r"|proxy|ingress|balancer|lb)[-_]?\d*",
    re.IGNORECASE,
)


class Application(NamedTuple):
    entry: int
    label: str
    labels: dict[int, str]  # of its services, by their keys
    guests: set[int]  # those of them that belong to another project

    def matches(self, search: str) -> bool:
        return all(word in self.label.casefold() for word in search.casefold().split())


def applications(names: Mapping[int, str], kinds: Mapping[int, str]) -> list[Application]:
    """Returns the applications on the map with their labels, from each visible service's name and kind."""
    arrows, project_of = needed_by(), projects()
    callers = {caller for keys in arrows.values() for caller in keys}
    members = ServiceMap(kinds, arrows).applications()
    homes = {entry: _main_project(entry, keys, callers, project_of) for entry, keys in members.items()}
    titles = {
        entry: homes[entry] or _title(entry, {key: names[key] for key in keys}, kinds, arrows)
        for entry, keys in members.items()
    }
    wanted = Counter(titles.values())
    chosen = dict(Target.objects.exclude(application_name="").values_list("pk", "application_name"))
    found = []
    for entry, keys in members.items():
        home, title = homes[entry], titles[entry]
        labels = _without_prefix(title, {key: names[key] for key in keys})
        is_ambiguous = wanted[title] > 1 and (home or title != names[entry])
        label = chosen.get(entry) or (f"{title}/{labels[entry]}" if is_ambiguous else title)
        guests = {key for key in keys if project_of.get(key, home) != home}
        found.append(Application(entry, label, labels, guests))
    return found


def visible_applications() -> list[Application]:
    rows = list(Target.objects.values_list("pk", "name", "kind"))
    return applications({key: name for key, name, _ in rows}, {key: kind for key, _, kind in rows})


def applications_with(service: int) -> list[Application]:
    return [one for one in visible_applications() if service in one.labels]


def members_of(entry: int) -> set[int]:
    """Returns the keys of the visible services of the application with this entry service."""
    return ServiceMap(dict(Target.objects.values_list("pk", "kind")), needed_by()).members(entry)


def is_proxy(name: str) -> bool:
    """Returns whether the name is that of a proxy, by its program, such as nginx, or by its job."""
    return bool(_PROXY.fullmatch(name))


def _title(
    entry: int, names: Mapping[int, str], kinds: Mapping[int, str], arrows: Mapping[int, list[int]]
) -> str:
    """Returns the name of the outermost service with the application's own code, or a prefix that most share."""
    own = entry
    if is_proxy(names[entry]):
        coded = [key for key in names if kinds[key] in ("http", "grpc", WORKER) and not is_proxy(names[key])]
        own = min(
            coded,
            key=lambda key: (kinds[key] == WORKER, len(dependent_keys(key, arrows)), key),
            default=entry,
        )
    name = names[own]
    for start in _word_prefixes(name):
        sharing = sum(bool(re.match(rf"{re.escape(start)}([-_ ]|$)", other)) for other in names.values())
        if sharing > 1 and 2 * sharing >= len(names):
            return start
    return name


def _word_prefixes(name: str) -> list[str]:
    """Returns the name and its shorter prefixes: `my shop api`, `my shop` and `my`."""
    separators = re.finditer(r"(?<=.)[-_ ](?=[^\W\d_])", name)
    return [name, *reversed([name[: separator.start()] for separator in separators])]


def short_name(name: str, beside: str) -> str:
    """Returns the name without the prefix that it shares with `beside`: `db` for `shop-db` beside `shop-api`."""
    shared = next((start for start in _word_prefixes(name) if start in _word_prefixes(beside)), name)
    rest = name[len(shared) + 1 :]
    return rest if len(rest) > 1 else name


def with_short_name(text: str, name: str, beside: str) -> str:
    """Shortens the service's name in the text, except within an address or another name."""
    return re.sub(rf"(?<!\S){re.escape(name)}(?=[.,]?(\s|$))", lambda _: short_name(name, beside), text)


def _main_project(
    entry: int, keys: Collection[int], callers: Collection[int], project_of: Mapping[int, str]
) -> str:
    """Returns the project of most services that call others, since an ingress or a store may be in another one.

    It is "" if they are in none, and for a single service, which keeps its own name.
    """
    if len(keys) == 1:
        return ""
    calling = Counter(project_of.get(key, "") for key in sorted(keys) if key in callers)
    sizes = Counter(project_of.get(key, "") for key in keys)
    return max(
        calling, key=lambda one: (calling[one], sizes[one], one == project_of.get(entry, "")), default=""
    )


def _without_prefix(prefix: str, names: Mapping[int, str]) -> dict[int, str]:
    """Removes the prefix from each name, unless only a number or another service's name would be left."""
    short = {
        key: re.sub(rf"^{re.escape(prefix)}[-_./ ](?=[^\W\d_])", "", name) for key, name in names.items()
    }
    times = Counter(short.values())
    return {key: name if times[name] == 1 else names[key] for key, name in short.items()}
