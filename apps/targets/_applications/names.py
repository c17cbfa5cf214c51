"""What pages call an application, and the services inside it. Stored names do not change."""

import re
from collections import Counter
from collections.abc import Collection, Mapping
from typing import NamedTuple

from apps.targets._applications.projects import projects
from apps.targets._applications.service_map import ServiceMap
from apps.targets.dependencies import needed_by


class Application(NamedTuple):
    entry: int
    label: str
    labels: dict[int, str]  # of its services, by their keys
    guests: set[int]  # those of them that belong to another project

    def matches(self, search: str) -> bool:
        return all(word in self.label.casefold() for word in search.casefold().split())


def applications(names: Mapping[int, str], kinds: Mapping[int, str]) -> list[Application]:
    """Takes the name and the kind of each visible service by its key."""
    arrows, project_of = needed_by(), projects()
    callers = {caller for keys in arrows.values() for caller in keys}
    members = ServiceMap(kinds, arrows).applications()
    homes = {entry: _home(entry, keys, callers, project_of) for entry, keys in members.items()}
    wanted = Counter(home or names[entry] for entry, home in homes.items())
    found = []
    for entry, keys in members.items():
        home = homes[entry]
        labels = _without_prefix(home or names[entry], {key: names[key] for key in keys})
        is_ambiguous = home and wanted[home] > 1
        label = f"{home}/{labels[entry]}" if is_ambiguous else home or names[entry]
        guests = {key for key in keys if project_of.get(key, home) != home}
        found.append(Application(entry, label, labels, guests))
    return found


def _home(entry: int, keys: Collection[int], callers: Collection[int], project_of: Mapping[int, str]) -> str:
    """The project of most services that call others, since an ingress or a shared store may be in another one.

    Is empty if they are in none, and for a single service, which keeps its own name.
    """
    if len(keys) == 1:
        return ""
    calling = Counter(project_of.get(key, "") for key in sorted(keys) if key in callers)
    sizes = Counter(project_of.get(key, "") for key in keys)
    return max(
        calling, key=lambda one: (calling[one], sizes[one], one == project_of.get(entry, "")), default=""
    )


def _without_prefix(prefix: str, names: Mapping[int, str]) -> dict[int, str]:
    """`db` for `voting-db`. A name stays whole if only a number or the name of another service would be left."""
    short = {
        key: re.sub(rf"^{re.escape(prefix)}[-_./ ](?=[^\W\d_])", "", name) for key, name in names.items()
    }
    times = Counter(short.values())
    return {key: name if times[name] == 1 else names[key] for key, name in short.items()}
