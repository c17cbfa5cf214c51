"""The result of a stored run of any release."""

from apps.runs._results.record import record_of
from apps.runs._results.stored import MAX_DELAY, complete, complete_certainty, complete_newest, result_of

__all__ = ["MAX_DELAY", "complete", "complete_certainty", "complete_newest", "record_of", "result_of"]
