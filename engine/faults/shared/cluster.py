"""What the faults on objects of a Kubernetes cluster have in common: the cluster shows their effect."""

from abc import ABC
from dataclasses import dataclass
from typing import ClassVar, Protocol, runtime_checkable

from engine.drivers import Driver
from engine.faults import Fault, Part
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack


@runtime_checkable
class ClusterEffects(Protocol):
    """Apart from the capabilities Evict, Scale, Cordon and Apply, so that a driver may offer them without these."""

    def measure_eviction(self, captured: Captured) -> Effect: ...
    def measure_scaling(self, captured: Captured, replicas: int) -> Effect: ...
    def measure_cordon(self, captured: Captured) -> Effect: ...
    def measure_injection(self, captured: Captured, mark: str) -> Effect: ...


@runtime_checkable
class Rollout(Protocol):
    """A driver whose nodes belong to a workload that can replace them gradually."""

    def capture_rollout(self, node: Node) -> Captured: ...
    def roll_out(self, captured: Captured, mark: str, until: float) -> None: ...
    def rolled_out(self, captured: Captured, lingered: dict[str, float]) -> Effect: ...
    def revert_rollout(self, captured: Captured, mark: str) -> None: ...
    def rollout_reverted(self, captured: Captured, mark: str) -> ReadBack: ...


@dataclass(frozen=True)
class ClusterFault(Fault, ABC):
    breaks: ClassVar[Part] = "Kubernetes"

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return driver.offers(ClusterEffects)
