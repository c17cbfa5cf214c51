"""What happened to users or their data, in one sentence."""

from collections.abc import Collection

from engine import faults
from engine.experiment import Step, losses
from engine.formats import text
from engine.judge.clusters.leadership import leaders
from engine.judge.journey_outcomes import journey_words
from engine.judge.recording import Recording
from engine.judge.result import Fault, Result, Users
from engine.judge.result_parts.outage_result import OutageParts
from engine.judge.result_parts.recovery_result import ENDS_WITH_BACKLOG
from engine.judge.users.basis import (
    CHECKS_PASSED,
    HEALTH_CHECKS,
    LATE_WORK,
    MOSTLY_TIMEOUTS,
    TIMEOUTS,
    WRONG_DATA,
    checks_a_process,
)
from engine.judge.users.fault_words import FaultWords, fault_words
from engine.judge.users.impact import DOWN, MIN_REQUESTS, SLOWER, UNAFFECTED
from engine.target import Node
from engine.target.topology import CLIENTS

MOST = 0.75  # share of slow requests from which the sentence speaks of all
MIN_DELAY, MIN_DELAY_SHARE = (
    2.0,
    0.25,
)  # seconds, and share of an outage, from which a delay after a failover is news


def fault_of(run: Recording, fault: Fault) -> faults.Fault | None:
    """Returns the fault as the experiment has it, with its parameters."""
    step = _step_of(run, fault)
    return step.fault if step else None


def first_part(run: Recording, fault: Fault) -> str:
    """Returns the id of the first part of the lost zone or host to which the fault belongs, or else ""."""
    step = _step_of(run, fault)
    return losses.first_part(run.experiment.faults, step) if step else ""


def _step_of(run: Recording, fault: Fault) -> Step | None:
    steps = {f"f{i}": step for i, step in enumerate(run.experiment.faults)}
    return steps.get(fault.id.partition(".")[0])


def victims(run: Recording, fault: Fault) -> tuple[str, ...]:
    """Returns the nodes that a fault hit. Of a partition, only the side without a majority counts."""
    links, names = run.blocked_links(fault), [node.name for node in run.target.nodes]
    if fault.service or not links:
        return fault.nodes
    views = (event for event in run.events if event.kind == "leader" and event.at < fault.injected_at)
    sees = {view.data["node"]: view.data["sees"] for view in views}
    if len(names) == len(fault.nodes) == 2:  # of a pair, the leader counts as cut off
        return tuple(node for node in names if sees.get(node) == node) or fault.nodes
    unreached = {a: sum((a, b) in links or (b, a) in links for b in names) for a in fault.nodes}
    return tuple(node for node, count in unreached.items() if 2 * count >= len(names)) or fault.nodes


def breaks_one_link(run: Recording, fault: Fault) -> bool:
    """Returns whether the fault separates only two nodes, which both still reach the others."""
    ends = {end for link in run.blocked_links(fault) for end in link}
    return (
        not fault.service
        and len(ends) == len(fault.nodes) == 2 < len(run.target.nodes)
        and CLIENTS not in ends
    )


def is_graceful(run: Recording, fault: Fault) -> bool:
    """Returns whether the fault asked its nodes to shut down, rather than crashing them."""
    planned = fault_of(run, fault)
    return bool(planned and planned.is_graceful(_nodes_of(run, fault)))


def kind_of(run: Recording, fault: Fault) -> str:
    """Returns the kind of fault that really hit the nodes. A `kill` may only have deleted a pod."""
    planned = fault_of(run, fault)
    return (planned and planned.amounts_to(_nodes_of(run, fault))) or fault.name


def _nodes_of(run: Recording, fault: Fault) -> list[Node]:
    services = (
        each for each in (run.target, *run.watched) if each.name == (fault.service or run.target.name)
    )
    return [node for service in services for node in service.nodes if node.name in fault.nodes]


def words_of(run: Recording, fault: Fault) -> FaultWords:
    if (step := _step_of(run, fault)) and step.loss:
        place = str(step.loss.place)
        return FaultWords(f"{place} lost", f"while {place} was lost", place, True)
    planned = fault_of(run, fault)
    to = planned.destination if planned else None
    name = fault.service or run.target.name
    size = next((len(s.nodes) for s in (run.target, *run.watched) if s.name == name), 0)
    if breaks_one_link(run, fault):
        link = f"the link between {text.join(fault.nodes)}"
        return FaultWords(f"{link.removeprefix('the ')} broken", f"while {link} was broken", link, True)
    return fault_words(kind_of(run, fault), name, victims(run, fault), size, to.name if to else "")


def when(run: Recording, ids: Collection[str] = ()) -> str:
    """Returns a clause such as `when redis was killed` for the faults with these ids, or else for all."""
    blamed = [fault for fault in run.faults if fault.id in ids] or run.faults
    clauses = {words_of(run, fault).clause for fault in blamed}
    return clauses.pop() if len(clauses) == 1 else f"during {len(blamed)} faults"


def when_lost(run: Recording, ids: Collection[str] = ()) -> str:
    """Returns a clause such as `when db was killed`. A failover gets `after`, as it can lose writes later."""
    return as_after(when(run, ids)) if run.last_demotion else when(run, ids)


def as_after(clause: str) -> str:
    """Turns `while db was paused` into `after db was paused`."""
    return f"after {clause.partition(' ')[2]}"


def sentences(run: Recording, result: Result) -> list[str]:
    """Returns headlines on what users met, the most detailed first, or none if no request shows that."""
    if not (users := result.users):
        return []
    if not result.impact:
        return [f"The impact on users is uncertain: {result.doubt}"] if result.doubt else []
    what, clause = what_users_met(result, users), when(run, users.faults)
    if result.impact == UNAFFECTED and _has_unchecked_jobs(run):
        return [f"No request failed{part}, but its jobs were not checked" for part in (f" {clause}", "")]
    if users.recovery.work in ENDS_WITH_BACKLOG and (late := journey_words.latest(result.journeys)):
        both = what if what == late.sentence else f"{what}, and {text.uncapitalize(late.sentence)}"
        return [f"{both} {clause}", both, late.sentence]
    if (parts := result.users_outage_parts) and users.recovery.broken:
        return _failover_sentences(result, users, parts, clause)
    if result.impact != UNAFFECTED and _kept_its_leader(run, result):
        return [f"{what} {clause}. No other node took over", f"{what}. No other node took over", what]
    return [f"{what} {clause}", what]


def outage_in_words(result: Result, users: Users) -> str:
    """Returns words such as `Users were out for 40.0 s`."""
    what = "Users were out" if result.impact == DOWN else "Requests failed"
    if result.impact_basis == HEALTH_CHECKS:
        what = f"Health checks of {users.recovery.service} failed"
    took = users.recovery.time_to_recover_from_injected
    what += (
        " until the end of the run"
        if took is None
        else f" for {text.seconds(took + users.recovery.own_wait)}"
    )
    return what


def _failover_sentences(result: Result, users: Users, parts: OutageParts, clause: str) -> list[str]:
    """Says how long the users' outage lasted, and how soon the store was ready if that was much sooner."""
    what = outage_in_words(result, users)
    if parts.total - parts.failover < max(MIN_DELAY, MIN_DELAY_SHARE * parts.total):
        return [f"{what} {clause}", what]
    if not parts.failover:
        return [f"{what} after {store} had a new leader" for store in (result.target, "the store")]
    ready = "had a new leader" if parts.to else "took writes again"
    after = text.seconds(parts.failover)
    return [
        *(f"{what}, although {store} {ready} after {after}" for store in (result.target, "the store")),
        what,
    ]


def _kept_its_leader(run: Recording, result: Result) -> bool:
    """Returns whether the only fault took the leader away, and none of the other nodes replaced it."""
    if len(result.faults) != 1 or (fault := result.faults[0]).service or len(run.target.nodes) < 2:
        return False
    before = leaders(result.leadership, 0.0)
    claims = {view.node for view in result.leadership if view.sees == view.node}
    is_away = fault.has(faults.FaultTrait.ENDS_NODE | faults.FaultTrait.FREEZES)
    return is_away and len(before) == 1 and list(fault.nodes) == before and claims == set(before)


def what_users_met(result: Result, users: Users) -> str:
    if result.impact_basis == LATE_WORK and (late := journey_words.latest(result.journeys)):
        return late.sentence
    if result.impact == UNAFFECTED:
        narrower = {WRONG_DATA: "No request failed", HEALTH_CHECKS: CHECKS_PASSED}
        return narrower.get(result.impact_basis, "Users noticed nothing")
    if users.source == "workload" and users.recovery.broken:
        took = users.recovery.worst_outage
        return (
            f"Writes stopped{_duration_phrase(users, took)}" if took else "Writes stopped and did not resume"
        )
    if result.impact == SLOWER:
        who = "Requests" if users.slow_share >= MOST else "Some requests"
        times = round(float(f"{users.slowdown:.2g}"))
        return f"{who} took {'twice' if times == 2 else f'{times:,} times'} as long"
    if result.impact_basis == HEALTH_CHECKS:
        return _failed_checks(result, users)
    timeouts = f"{users.timed_out:,} of {text.count(users.requests, 'request')} timed out"
    if result.impact_basis == TIMEOUTS:
        return timeouts
    if result.impact_basis == MOSTLY_TIMEOUTS:
        return f"{timeouts} and {users.errors:,} got an error"
    if users.errors < MIN_REQUESTS:
        errors = f"{users.errors} of {text.count(users.requests, 'request')} failed"
    else:
        errors = f"Users got errors{_duration_phrase(users, users.errors_lasted)}"
    unanswered = f"{text.count(users.timed_out, 'request')} timed out"
    return f"{errors}, and {unanswered}" if users.timed_out else errors


def timeout_phrase(users: Users) -> str:
    """Returns words such as `waited more than 5 s`."""
    return f"waited more than {text.limit(users.timeout, 'duration')}" if users.timeout else "got no answer"


def _failed_checks(result: Result, users: Users) -> str:
    service = users.recovery.service or result.target
    if users.failed < MIN_REQUESTS:
        return f"{users.failed} of {text.count(users.requests, 'health check')} of {service} failed"
    how = "failed" if users.errors else "timed out"
    return f"Health checks of {service} {how}{_duration_phrase(users, users.failures_lasted)}"


def _duration_phrase(users: Users, seconds: float) -> str:
    return "" if users.recovery.in_doubt else f" for {text.seconds(seconds)}"


def _has_unchecked_jobs(run: Recording) -> bool:
    """Returns whether the faults hit only workers, and no data check verifies their work."""
    hit = {fault.service for fault in run.faults}
    states = [state for state in run.experiment.steady_state if state.service in hit]
    is_of_workers = bool(states) and all(checks_a_process(run, state) for state in states)
    return is_of_workers and not any(state.journey.effects for state in run.journeys)
