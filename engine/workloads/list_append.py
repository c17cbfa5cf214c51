from dataclasses import dataclass
from typing import ClassVar

from engine.workloads._transactions import Transactions


@dataclass(frozen=True)
class ListAppend(Transactions):
    """Append to and read lists in transactions, and detect isolation anomalies."""

    title = "Transactions on lists"
    keeps: ClassVar[str] = "list-append"
    checkers: ClassVar[tuple[str, ...]] = ("list-append",)
    WRITE: ClassVar[str] = "append"
