"""Assessments: experiments that are planned from the service map, and what their runs show.

Nothing here runs an experiment. `planning.plan` makes the steps, `course.next_action` says which one is next, and
the report reads the runs. The state of an assessment is its plan and its tries, so it can stop and resume at any run.
"""

from engine.assessment.plan_parts import NotTested, Options, Plan, Step, Try

__all__ = ["NotTested", "Options", "Plan", "Step", "Try"]
