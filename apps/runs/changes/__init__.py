"""What got worse or better: each run against the earlier runs of its experiment."""

from apps.runs.changes.pairs import compare_pair, have_same_test
from apps.runs.changes.reading import (
    Change,
    Changes,
    change_brought_by,
    changes_between,
    describe_suspicion,
    main_change,
)
from apps.runs.changes.settings import changed_settings
from apps.runs.changes.storing import compare, compare_pending, reset_comparisons, shift_in_recovery_times

__all__ = [
    "Change",
    "Changes",
    "change_brought_by",
    "changed_settings",
    "changes_between",
    "compare",
    "compare_pair",
    "compare_pending",
    "describe_suspicion",
    "have_same_test",
    "main_change",
    "reset_comparisons",
    "shift_in_recovery_times",
]
