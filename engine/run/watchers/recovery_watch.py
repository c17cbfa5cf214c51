"""Tells from the live figures whether the services have recovered from a fault. Times are monotonic ns."""

from engine.run.preparation.parts import RunParts
from engine.runtime.clock import now_ns

MAX_DRAIN = 20.0  # seconds that the next fault waits for a backlog, once the target is steady


def is_as_before(run: RunParts, over: float, since: int) -> bool:
    """Returns whether the steady state holds, and all that worked before the faults works again.

    It looks at the last `over` seconds, which must all lie after `since`.
    """
    hit = run.injector.nodes_hit - run.nodes.unwanted.get(run.target.name, set())
    if run.injector.keeps_exiting or not run.metrics.has_measured(over, since):
        return False
    if run.metrics.steady_state_problems(over) or run.metrics.unhealthy_nodes(
        hit & run.healthy_before_faults, over
    ):
        return False
    if run.metrics.failing(
        hit & run.healthy_before_faults
    ):  # as when Patroni stops a former leader to rewind it
        return False
    return run.baseline is None or run.baseline.is_matched(
        run.metrics.latest(over), since, run.nodes.unwanted
    )


def confirm_early_recovery(run: RunParts, since: int) -> bool:
    """Returns whether nothing has failed for long enough `since` the rollback, and if so records that for the analysis."""
    span = run.early_ends.good_span(is_last=not run.injector.held)
    if not (span and run.baseline) or run.injector.keeps_exiting:
        return False
    if not run.baseline.is_matched(run.metrics.since(since), since, run.nodes.unwanted):
        return False
    text = "all requests and checks since the rollback succeeded"
    run.report.emit("fact", name="steady_at_once", value=span, text=text)
    return True


def is_hopeless(run: RunParts, over: float, since: int) -> bool:
    """Returns whether waiting is useless: a crashed node stays down, and no other service may still be recovering."""
    if not run.left_down.services() or not run.metrics.has_measured(over, since):
        return False
    return run.left_down.breaks_journeys() or not run.metrics.journeys.steady_state_problems(over)


def must_drain_backlog(run: RunParts, steady_since: int) -> bool:
    """Returns whether the next fault must wait for queued passes, which would time out under it and prove nothing."""
    may_wait = run.injector.held and run.experiment.pace and not run.experiment.surge
    is_early = now_ns() < steady_since + MAX_DRAIN * 1e9
    return bool(may_wait) and is_early and run.metrics.journeys.has_backlog(run.experiment.recovery.stable)
