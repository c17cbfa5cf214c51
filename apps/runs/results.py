"""The result of a stored run, with the figures that earlier versions did not store."""

from apps.runs.models import Run
from engine.judge.result import Result


def result_of(run: Run) -> Result:
    """Returns the result as the present reader may see it."""
    return Result.from_dict(run.result or {})
