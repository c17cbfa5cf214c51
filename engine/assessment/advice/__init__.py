"""The one source of advice, for reports, findings, the terminal and exports. Each piece is an `Advice`. Pure.

A rule words only the general fix for its findings. A store's folder has its facts: its safeguards, and its `diagnosis.py`.
`choice` picks among those, `libraries` knows client libraries, and `next_steps` lists all advice on one run.
"""

from engine.assessment.advice import entry, outage
from engine.assessment.advice.advice import Advice, Change
from engine.assessment.advice.balancers import advise_on_skipped_nodes
from engine.assessment.advice.causes import (
    NO_START,
    PLANNED,
    advise_on_anomaly,
    advise_on_deleted_data,
    advise_on_loss,
    advise_on_loss_at_shutdown,
    advise_on_remaining_loss,
    advise_on_slow_failover,
    advise_on_slow_shutdown,
    advise_on_unsynced_writes,
    cause_of_loss,
    has_failed_over,
    lost_in_failover,
    suffix_of_loss,
)
from engine.assessment.advice.choice import USUAL, Store
from engine.assessment.advice.locks import advise_on_lock

__all__ = [
    "NO_START",
    "PLANNED",
    "USUAL",
    "Advice",
    "Change",
    "Store",
    "advise_on_anomaly",
    "advise_on_deleted_data",
    "advise_on_lock",
    "advise_on_loss",
    "advise_on_loss_at_shutdown",
    "advise_on_remaining_loss",
    "advise_on_skipped_nodes",
    "advise_on_slow_failover",
    "advise_on_slow_shutdown",
    "advise_on_unsynced_writes",
    "cause_of_loss",
    "entry",
    "has_failed_over",
    "lost_in_failover",
    "outage",
    "suffix_of_loss",
]
