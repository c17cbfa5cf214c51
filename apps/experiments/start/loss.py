"""The choice Lose zone: its experiment and its summary."""

from collections.abc import Iterator
from dataclasses import dataclass

from django.utils.html import format_html

from apps.experiments.start.form import workloads
from apps.experiments.start.recipe import Recipe
from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.formats.text import capitalize, join, limit
from engine.target.places import Place, read_place

MAX_NAMES = 6  # nodes of one service


@dataclass(frozen=True)
class LossRecipe(Recipe):
    """`service` is the entry of the application. A cluster without one gets a workload in place of journeys."""

    @property
    def place(self) -> Place:
        place = read_place(self.values["place"])
        assert place
        return place

    @property
    def kills(self) -> bool:
        return bool(self.values["fault"] != "cut")

    @property
    def name(self) -> str:
        return f"{capitalize(str(self.place))} {'crashes' if self.kills else 'is cut off'}"

    @property
    def has_workload(self) -> bool:
        return bool(self._workload) and not self.service.connection.get("port_only")

    @property
    def _workload(self) -> str:
        return next(iter(workloads(self.service)), "")

    def fault(self) -> Json:
        return {"lose": {self.place.kind: self.place.name, "by": self.values["fault"]}}

    def _also_watched(self) -> list[Target]:
        others = [row for row in self._lost_nodes() if row != self.service]
        return list(dict.fromkeys([*super()._also_watched(), *others]))

    def _lost_nodes(self) -> dict[Target, list[str]]:
        """Returns the names of the lost nodes, by their service."""
        members = self.application.members(self.service)
        nodes = {row: [node.name for node in self.place.nodes_of(row.to_engine())] for row in members}
        return {row: names for row, names in nodes.items() if names}

    def sentences(self) -> Iterator[str]:
        hit = join(
            [f"{row.name} ({join(names, most=MAX_NAMES)})" for row, names in self._lost_nodes().items()]
        )
        lasts = f"{'at least ' if self.tests_rto else ''}{limit(self.duration, 'duration')}"
        if self.kills:
            yield format_html(
                "Kills all nodes of <b>{}</b> at once, and keeps them down for {}.", self.place, lasts
            )
        else:
            yield format_html("For {}, the nodes of <b>{}</b> reach only each other.", lasts, self.place)
        yield f"This hits {hit}."
        if self.has_workload:
            yield f"Test clients write to {self.service.name}, and remove their data."
