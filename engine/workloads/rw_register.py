from dataclasses import dataclass
from typing import ClassVar

from engine.workloads._transactions import Transactions


@dataclass(frozen=True)
class RwRegister(Transactions):
    """Write and read keys in transactions, and detect isolation anomalies."""

    title = "Transactions on keys"
    keeps: ClassVar[str] = "rw-register"
    checkers: ClassVar[tuple[str, ...]] = ("rw-register",)
    WRITE: ClassVar[str] = "w"
