"""What got worse or better: each run against the earlier runs of its experiment."""

from apps.runs.changes.pairs import decide, have_same_test
from apps.runs.changes.reading import Change, Changes, between, main_change, of_run, undecided
from apps.runs.changes.settings import changed_settings
from apps.runs.changes.storing import compare, compare_pending, forget, of_recovery_times

__all__ = [
    "Change",
    "Changes",
    "between",
    "changed_settings",
    "compare",
    "compare_pending",
    "decide",
    "forget",
    "have_same_test",
    "main_change",
    "of_recovery_times",
    "of_run",
    "undecided",
]
