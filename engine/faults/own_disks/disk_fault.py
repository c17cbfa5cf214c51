"""The base of the faults that hit the disk image on which a node runs."""

from abc import abstractmethod
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, ClassVar

from engine import kinds
from engine.drivers import Driver, RemoteDriver
from engine.drivers.ephemeral import Ephemeral
from engine.drivers.local import with_manager
from engine.drivers.shared import data_directories
from engine.errors import EngineError, Refused
from engine.faults import Fault
from engine.faults.kill import Kill
from engine.faults.own_disks import MoveToDisks, OnDisks, strangers, survey
from engine.formats.text import join
from engine.host.storage.disks import DataDisk
from engine.target import Node, Target
from engine.target.capabilities import Captured

_KILL = Kill(keep_down=True)


@dataclass(frozen=True, kw_only=True)
class DiskFault(OnDisks):
    """All nodes that it may hit move onto images before the baseline, and its victims are chosen afterwards."""

    ends_by_record: ClassVar[bool] = True
    continuous: ClassVar[bool] = True
    setup: ClassVar[float] = 0.0

    @abstractmethod
    def note(self, name: str, directories: str) -> str:
        """Returns a sentence for the plan that says what happens to these directories."""

    @classmethod
    def accepted_by(cls, driver: type[Driver]) -> bool:
        return not issubclass(driver, Ephemeral)

    def why_not_inject(self, driver: Driver, node: Node) -> str:
        if not self.accepted_by(type(driver)):
            return self.why_not_available(node)
        of_host = (
            "" if isinstance(driver, RemoteDriver) else self.why_not_here()
        )  # `rehearse` asks another host
        return of_host or _KILL.why_not_inject(driver, node)

    def rehearse(self, target: Target) -> None:
        super().rehearse(target)
        by_host: dict[str, list[str]] = {}
        for node in self.candidates(target):
            found = by_host.setdefault(survey.host_of(node), [])
            found += survey.find_data_directories(node, self.directory, self.largest, found)
        self._refuse_needless_loss(target)

    def plan_notes(self, target: Target) -> list[str]:
        return [self._plan_note(target, node) for node in self.candidates(target)]

    def _plan_note(self, target: Target, node: Node) -> str:
        name = target.name if len(target.nodes) == 1 else f"{node.name} in {target.name}"
        with suppress(EngineError):  # the run says why
            found = survey.find_data_directories(node, self.directory, self.largest)
            return self.note(name, join(found))
        return f"The data directory of {name} is not known yet."

    def _refuse_needless_loss(self, target: Target) -> None:
        """Raises Refused if moving all candidates onto images would restart spared nodes and lose their data."""
        from engine.clients import usage  # not above: a remote host has no clients

        if self.max_nodes(target) < len(self.candidates(target)):
            try:
                why = usage.usage_of(target).why_volatile
            except EngineError:  # it is not a store
                return
            if why:
                raise Refused(
                    f"This fault would restart all nodes of {target.name} first. {why}",
                    "Name the nodes to target, or select all.",
                )

    def beneath(self, node: Node, other: Fault | None) -> Fault:
        own = survey.find_data_directories(node, self.directory, self.largest)
        earlier = other.directories if isinstance(other, MoveToDisks) else []
        directories = data_directories.outermost([*earlier, *own])
        return MoveToDisks(directories=directories, largest=self.largest, grace=self.grace, watch=self.watch)

    def capture(self, driver: Any, node: Node) -> Captured:
        disks = DataDisk.of_node(node.key)
        if not disks:
            raise Refused(f"{node.name} does not run on a copy of its data.", "Start the experiment again.")
        driver = with_manager.wrap_with_manager(driver, node)
        captured = _KILL.capture(driver, node)
        family = driver.family(captured)
        strangers.refuse_newcomers(node, disks, [process["pid"] for process in family])
        return {
            **captured,
            "processes": family,
            "disks": [(str(disk.directory), disk.mark) for disk in disks],
            "has_written": any(disk.was_written() for disk in disks),
        }

    def places(self, captured: Captured) -> str:
        """Lists the affected directories in words."""
        return join([directory for directory, _ in captured["disks"]])

    def why_untested(self, node: Node, captured: Captured) -> str:
        """Returns why the fault proves nothing if the node never wrote to these directories, or else ""."""
        is_in_memory = kinds.facts_of(node.kind).in_memory and not self.directory
        if captured["has_written"] or is_in_memory:
            return ""
        return f"{node.name} had written nothing to {self.places(captured)}"
