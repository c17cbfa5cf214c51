"""The interface of a fault that hits one zone or host in all services, as an ordinary fault in each."""

from collections.abc import Sequence
from typing import Protocol, Self, runtime_checkable

from engine.faults import Fault
from engine.target.places import Place


@runtime_checkable
class Loss(Protocol):
    @property
    def place(self) -> Place: ...

    @property
    def services(self) -> list[str]:
        """The services that it hits. The list is empty until they are known."""

    def with_services(self, names: Sequence[str]) -> Self: ...

    def part(self) -> tuple[str, Fault]:
        """Returns the name and the parameters of the fault that each of the services gets."""
