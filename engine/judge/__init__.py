"""Computes the result of a run from the files in its directory alone, so a run can be analyzed again at any time."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

from engine.alerts import NO_ALERT
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge import _open_work, _team_alerts, load_command, result, users
from engine.judge._measurements import measurements
from engine.judge.availability import probe_recovery, untested, workload_recovery
from engine.judge.availability.causes import causes
from engine.judge.availability.doubts import Doubts, hidden_failure, with_bound
from engine.judge.availability.during_faults import steps
from engine.judge.availability.load_share import (
    Answers,
    answered_while_gone,
    by_header,
    by_statistics,
    by_workload,
    shares,
)
from engine.judge.availability.node_recovery import node_recovery, not_tested
from engine.judge.availability.readings import Readings
from engine.judge.availability.recovery import Recovery, availability, measures
from engine.judge.availability.steady_state import steady_state
from engine.judge.calls import call_table, outgoing_calls
from engine.judge.clusters import analysis, catch_up, timeline
from engine.judge.clusters.leadership import leader_changes, split_brain
from engine.judge.clusters.single_leader import AT_ONCE
from engine.judge.evidence import Known, gather
from engine.judge.expectations import clean, in_effect, judge_coverage, rollback_details
from engine.judge.fault_effects.traffic import traffic
from engine.judge.fault_effects.traffic_signs import own_load
from engine.judge.headline import headline, only_lost
from engine.judge.histories import locks as _locks
from engine.judge.histories.consistency import run_checkers
from engine.judge.histories.convergence import convergence, looks_of
from engine.judge.histories.stored_history import check as check
from engine.judge.journey_outcomes import journeys
from engine.judge.journey_outcomes.journey_effects import is_of_effect
from engine.judge.limits import limits, with_service_name
from engine.judge.node_states import end_state, ended_by_restart, stopped_nodes
from engine.judge.recording import Instrument, Recording, load, subject
from engine.judge.result import Result
from engine.judge.result_parts import power_result
from engine.judge.result_parts.cluster_result import Cluster
from engine.judge.result_parts.lock_result import Locks
from engine.records.samples import WRITE, LineTail, Outcome
from engine.records.verdict import Judgement, Verdict, worst
from engine.runtime import dictionaries
from engine.runtime.crash import log_wording_errors


@dictionaries.returns_dictionaries
def judge(directory: Path, *, ending: str = "finished", reason: str = "") -> Result:
    """Returns the result of the run recorded in `directory`. `reason` says why the run ended early, if it did.

    A run with gaps or on an overloaded host is also analyzed at best and at worst. Its verdict counts only if the
    doubtful checks can't change it.
    """
    run = load(directory)
    checks, operations = _check_history(run)
    cluster = analysis.read_cluster(run, _leader_views(run), checks, operations)
    if cluster and operations:
        operations = analysis.add_shard_losses(operations, cluster.shards)
    locks = None if power_result.restored_nodes(run.faults) else _locks.from_recording(run, cluster)
    analyze = partial(_analyze, ending, reason, measurements(run), checks, operations, cluster, locks)
    # Checks are in doubt if this host was overloaded or skipped them. At best they succeeded, and at worst they failed.
    doubts = Doubts.of(run, lambda best: analyze(best, Doubts()))
    final = analyze(run, doubts)
    if final.verdict is Verdict.HELD and (gap := hidden_failure(run, lambda worst: analyze(worst, Doubts()))):
        final = replace(analyze(run, doubts, gap), doubt=doubts.reason)
    at_end = end_state.nodes(run, ending, final.measurements.get("exits", ()), final.failed_starts)
    final = replace(final, nodes_at_end=at_end, test_data=end_state.workload_data(run))
    with log_wording_errors("the timeline"):
        final = replace(final, timeline=timeline.from_recording(run, cluster, operations))
    return final


def _analyze(
    ending: str,
    reason: str,
    collected: Json,
    checks: list[Judgement],
    operations: result.Operations | None,
    cluster: Cluster | None,
    locks: Locks | None,
    run: Recording,
    doubts: Doubts,
    gap: Judgement | None = None,
) -> Result:
    """Computes the result of one version of the recording: as measured, at best or at worst.

    `collected` has the collectors' summaries. `gap` is given if a gap in the checks may hide a failure.
    """
    # Measure the recovery of each probe and journey.
    instruments = run.instruments
    recoveries = probe_recovery.recoveries(run)
    faults = tuple(
        ended_by_restart.mark_if_ended_by_restart(
            run, traffic(fault, run.flows_of(fault.service), run.ns), collected.get("exits", ())
        )
        for fault in run.faults
    )
    faults = catch_up.mark_without_test_data(run, faults)
    probes = [
        probe_recovery.figures(run, state, ended_by_restart.without_recovery(recoveries[state.name], faults))
        for state in instruments
    ]
    services = _worst_recovery_by_service(probes)
    worst_recovery = probe_recovery.slowest(services)
    views = _leader_views(run)

    # Judge the limits that the experiment states, and whether the nodes were restored.
    stated = probe_recovery.name_slowest_probes(
        run, limits(run, recoveries, operations, ending, checks), recoveries
    )
    journey_results, journey_judgements = journeys.judge_journeys(run, recoveries, ending)
    call_results, call_judgements = outgoing_calls.judge_outgoing_calls(run)
    traced, arrows, single_call_judgements = call_table.judge_single_calls(run, collected.get("exits", ()))
    stated += [
        *power_result.judge_starts(faults),
        *single_call_judgements,
        *journey_judgements,
        *call_judgements,
        *_judge_steady_states(run, recoveries),
        *load_command.judge_load(run),
    ]
    restored = [*([_judge_node_recovery(run, ending)] if run.faults else []), clean(run.faults)]
    stated, unchecked = (
        ended_by_restart.invalidate_recovery_limits(stated, faults),
        untested.judge_missing_checks(run),
    )
    stated, restored = (
        untested.excuse_failed_recoveries(stated, unchecked),
        untested.excuse_failed_recoveries(restored, unchecked),
    )

    # Add the impact on users, and excuse the failures that are in doubt.
    draft = users.from_recording(
        run,
        Result(
            ending=ending,
            target=run.target.name,
            faults=faults,
            recovery=worst_recovery,
            probes=tuple(probes),
            journeys=tuple(journey_results),
            started=run.started(ending),
        ),
    )
    draft = replace(
        draft,
        services=tuple(sorted(services, key=_first_outage_start)) if run.watched or len(services) > 1 else (),
        operations=operations,
        stopped=tuple(
            stopped_nodes.services(run, collected.get("exits", ())) if ending == "finished" else ()
        ),
    )
    draft = users.mark_needed_rollbacks(run, draft)
    is_unchecked = draft.user_recovery.service in unchecked
    stated = [*users.judge_user_limits(run, users.with_late_work(draft), unchecked=is_unchecked), *stated]
    excused = partial(doubts.excused, met=draft)
    stated, restored = excused(stated), excused(restored)
    stated += analysis.judge_cluster(run, cluster, ending, doubts.reason)
    catch_ups = catch_up.measure(run, cluster, views) if ending == "finished" else ()
    restored = [*catch_up.judge_catch_ups(catch_ups, cluster, doubts.reason), *restored]
    alerting, alert_judgements = _team_alerts.judge_alerts(run, doubts.marked(draft))
    stated, draft = [*alert_judgements, *stated], replace(draft, alerting=alerting)

    # Add what was not tested and the evidence, and reach the verdict.
    coverage = [
        *([gap or judge_coverage(run.gaps, run.at(run.end))] if run.gaps else []),
        *unchecked.values(),
    ]
    coverage += untested.not_scraped(run)
    *node_recoveries, rollback = restored
    expected = [
        *stated,
        *node_recoveries,
        *(in_effect(f) for f in faults if f.untested),
        rollback,
        *coverage,
        *_judge_skipped_faults(run, ending),
    ]
    evidence: list[Judgement] = []
    if run.has_evidence:
        counted = _counted_checks(checks, stated)
        stopped = doubts.marked(draft).stopped or draft.stopped
        known = Known(stated, counted, restored, coverage, recoveries, faults, views, stopped, excused)
        evidence, listed = gather(run, known, ending, reason)
        expected += [judgement for judgement in listed if judgement not in expected]
    verdict = _overall_verdict(expected, checks, ending)

    # Complete the figures, and word the result.
    worst_instrument = next(state for state in instruments if state.name == worst_recovery.probe)
    leftovers = [
        row.headline for row in evidence if row.name == "restored" and row.verdict is Verdict.VIOLATED
    ]
    draft = replace(
        doubts.marked(draft), leadership=tuple(views), leader_changes=tuple(leader_changes(views))
    )
    draft = replace(draft, cluster=analysis.with_pause(run, cluster, draft, doubts.reason), locks=locks)
    draft = replace(draft, outage_parts=analysis.split_failover_outage(run, draft))
    draft = users.with_outage_end(run, users.with_late_work(draft))
    rolled_back = rollback.verdict is Verdict.HELD
    summary = "No summary because of an error in chaosboard, but the verdict is valid"
    with log_wording_errors("the run in a headline"):
        summary = headline(run, draft.recovery, operations, expected, checks, verdict, ending, reason, draft)
    first_errors: tuple[result.Cause, ...] = ()
    with log_wording_errors("the first errors"):
        first_errors = tuple(causes(run))
    return replace(
        draft,
        verdict=verdict,
        headline=summary,
        ending_reason=reason,
        limits=run.experiment.limits,
        lost_for=users.time_of_loss(draft),
        name=run.experiment.name,
        started_at=run.started_at,
        duration=run.at(run.end),
        phases=tuple(run.phases),
        unmeasured=tuple(run.gaps),
        time_to_alert=alerting.fired_after if alerting and faults else None,
        phases_measured=_figures_by_phase(run, worst_instrument),
        split_brain=tuple(split_brain(views)),
        convergence=_convergence(run),
        load=_load_shares(run),
        application_clients=analysis.read_application_clients(run),
        versions=run.versions,
        settings=run.settings,
        duties=run.duties,
        catch_ups=catch_ups,
        checks=tuple(checks),
        expectations=tuple(with_bound(judgement, draft) for judgement in expected),
        clean=rolled_back and not leftovers,
        clean_text=leftovers[0] if leftovers and rolled_back else rollback_details(run.faults),
        evidence=tuple(evidence),
        causes=first_errors,
        calls=tuple(call_results),
        traced_calls=tuple(traced),
        traced_arrows=tuple(arrows),
        failed_starts=tuple(_failed_starts(run)),
        open_work=tuple(_open_work.measure_open_work(run)),
        not_running=() if run.faults else _services_not_running(run),
        health_only=tuple(journeys.health_only(run)),
        own_load=own_load.measure_own_load(run),
        load_output=load_command.output(run),
        measurements=collected,
    )


def _judge_skipped_faults(run: Recording, ending: str) -> list[Judgement]:
    """Returns an inconclusive judgement if a finished run did not inject all its faults.

    A run skips faults after a failed start of a node, and with `after_each` if it does not see a recovery.
    """
    skipped = len(run.experiment.faults) - len(steps(run.faults))
    failed = list(dict.fromkeys(start.node for start in _failed_starts(run)))
    may_skip_faults = run.experiment.recovery.after_each or failed
    if not skipped or ending != "finished" or not may_skip_faults:
        return []
    why = f"{text.count(skipped, 'fault')} not injected"
    why += f" after the failed start of {text.join(failed)}" if failed else ""
    return [Judgement("faults", Verdict.UNKNOWN, why, "each fault injected", "not tested")]


def _failed_starts(run: Recording) -> list[result.FailedStart]:
    """Returns the nodes that chaosboard could not start again, from the notes of the run."""
    notes = (event.data for event in run.events if event.kind == "note" and event.data.get("failed_start"))
    return [result.FailedStart(note["service"], note["node"], note["text"]) for note in notes]


def _services_not_running(run: Recording) -> tuple[str, ...]:
    """Returns the services with a node whose process was gone when the run last looked."""
    notes = (event.data for event in run.events if event.kind == "note" and "running" in event.data)
    latest = {(note.get("service") or run.target.name, note["node"]): note["running"] for note in notes}
    return tuple(dict.fromkeys(service for (service, _), is_running in latest.items() if not is_running))


def _worst_recovery_by_service(probes: list[result.Recovery]) -> list[result.Recovery]:
    """Returns the recovery of the target and of each watched service, as its worst probe measured it."""
    return [
        probe_recovery.slowest(probe for probe in probes if probe.service == service)
        for service in dict.fromkeys(probe.service for probe in probes)
    ]


def _first_outage_start(recovery: result.Recovery) -> float:
    return recovery.outages[0].start if recovery.outages else float("inf")


def _judge_node_recovery(run: Recording, ending: str) -> Judgement:
    """Judges whether each node works again after the faults, except those that were scaled away."""
    if ending != "finished":
        return not_tested()
    stable_ns = int(run.experiment.recovery.stable * 1e9)
    first_injection = min(injected for injected, _ in run.windows)
    scaled_away = run.unwanted
    wanted = (node.name for node in run.target.nodes if (run.target.name, node.name) not in scaled_away)
    checks_by_node = {name: run.flows[name] for name in wanted}
    faults = run.faults_on()
    for service in run.experiment.fault_services:  # their nodes may have the same names as the target's
        checks = run.flows_of(service)
        checks_by_node |= {f"{n} of {service}": checks[n] for n in checks if (service, n) not in scaled_away}
        faults += [
            replace(f, nodes=tuple(f"{n} of {service}" for n in f.nodes)) for f in run.faults_on(service)
        ]
    return node_recovery(faults, checks_by_node, run.end - stable_ns, first_injection, run.recovered)


def _judge_steady_states(run: Recording, recoveries: dict[str, list[Recovery]]) -> list[Judgement]:
    """Judges the steady state of each service by its worst probe, and then that of each journey."""
    worst_by_subject: dict[str, Judgement] = {}
    for state in run.instruments:
        judgement = steady_state(
            run.readings[state.name], state.tolerance, run.windows, recoveries[state.name]
        )
        worst_so_far = worst_by_subject.get(subject(state))
        if worst_so_far is None or judgement.verdict > worst_so_far.verdict:
            worst_by_subject[subject(state)] = judgement
    return [with_service_name(service, judgement) for service, judgement in worst_by_subject.items()]


def _counted_checks(checks: list[Judgement], expected: list[Judgement]) -> list[Judgement]:
    """Returns the checkers' judgements that count toward the verdict.

    If the experiment limits lost writes, that expectation replaces a checker that found only lost writes.
    """
    limits_lost_writes = any(judgement.name == "lost writes" for judgement in expected)
    return [check for check in checks if check.counted and not (limits_lost_writes and only_lost(check))]


def _overall_verdict(expected: list[Judgement], checks: list[Judgement], ending: str) -> Verdict:
    """Returns the worst verdict of all expectations and counted checks.

    A run that ended early is inconclusive, unless it found a failure that more time could not undo: a failed rollback, lost
    writes, differing replicas, two leaders at once, an unexpected alert, or a failed checker or data check.
    """
    counted = _counted_checks(checks, expected)
    if ending == "finished":
        return worst(judgement.verdict for judgement in (*expected, *counted))
    # `is_of_effect` selects the data checks, which verify that what a journey (a scripted user) wrote is stored once.
    lasting = [
        j
        for j in expected
        if j.name in ("clean", "lost writes", analysis.REPLICAS, AT_ONCE, NO_ALERT) or is_of_effect(j)
    ]
    is_violated = any(judgement.verdict is Verdict.VIOLATED for judgement in (*lasting, *counted))
    return Verdict.VIOLATED if is_violated else Verdict.UNKNOWN


def _figures_by_phase(run: Recording, instrument: Instrument) -> tuple[result.PhaseFigures, ...]:
    """Returns availability and latency before the first injection, until the last rollback, and after it."""
    if run.zero is None:
        return ()
    first = min((injected for injected, _ in run.windows), default=run.end)
    last = max((healed or run.end for _, healed in run.windows), default=run.end)
    spans = (("before", run.zero, first), ("during", first, last), ("after", last, run.end))
    return tuple(_phase_figures(run, instrument, *span) for span in spans)


def _phase_figures(
    run: Recording, instrument: Instrument, phase: str, start: int, end: int
) -> result.PhaseFigures:
    """Returns one probe's or journey's availability and latency between `start` and `end`, in monotonic ns."""
    readings = _between(run.readings[instrument.name], start, end)
    judged = _between(run.judged[instrument.name], start, end)
    figures = measures(readings) | {"availability": availability(judged)}
    return result.PhaseFigures(phase=phase, samples=len(readings.good), **figures)


def _between(readings: Readings, start: int, end: int) -> Readings:
    return readings.where((readings.scheduled >= start) & (readings.scheduled < end))


def _leader_views(run: Recording) -> list[result.LeaderView]:
    """Reads each change of the leader that a node reported, with its times in seconds of the run."""
    if run.zero is None:
        return []
    changes = LineTail(run.directory / "leaders.jsonl").read()
    return [
        result.LeaderView.from_dict(
            {
                **change,
                "at": run.at(change["time"]),
                "confirmed": (ns := change.get("confirmed")) and run.at(ns),
            }
        )
        for change in changes
    ]


def _check_history(run: Recording) -> tuple[list[Judgement], result.Operations | None]:
    """Runs the checkers on the workload's history. Returns their judgements and the counts of the operations."""
    if run.experiment.workload is None:
        return [], None
    name, _ = run.experiment.workload
    if run.zero is None or run.history is None:
        return [Judgement(name, Verdict.UNKNOWN, "the workload never began", "", "unknown")], None
    checks, operations = run_checkers(run.experiment, run.history, run.at, run.zero)
    checks = [_locks.with_evidence(run, check) for check in checks]
    if nodes := power_result.restored_nodes(run.faults):  # older files would explain any loss or wrong read
        checks = [
            Judgement(name, Verdict.UNKNOWN, f"{nodes} got the files from before the run", "", "unknown")
        ]
        operations = replace(
            operations, read_back=None, lost=None, checked=None, lost_span=None, lost_updates=None
        )
    # The table or other container of the test data no longer exists, so all acknowledged writes are lost.
    elif gone := run.dataset.get("gone"):
        total = operations.acknowledged
        operations = replace(operations, gone=gone, read_back=0, lost=total, checked=total)
        operations = replace(operations, lost_span=_span_of_writes(run))
    return checks, replace(operations, write_latency=workload_recovery.usual_write_latency(run))


def _span_of_writes(run: Recording) -> float | None:
    """Returns the seconds from the first acknowledged write to the last."""
    ops = run.operation_samples
    is_write = ops["node"] >= WRITE  # this column also encodes the kind of operation
    is_acknowledged = ops["status"] == Outcome.OK
    times = (ops["scheduled"] + ops["latency"])[is_acknowledged & is_write]
    return round(float(times.max() - times.min()) / 1e9, 6) if len(times) else None


def _convergence(run: Recording) -> result.Convergence | None:
    """Returns when all nodes gave the same answers again after the last rollback, if the history shows that."""
    healed = [end for _, end in run.windows if end is not None]
    if run.history is None or not healed or len(healed) < len(run.windows):
        return None
    converged = convergence(looks_of(run.history), max(healed))
    if converged is None:
        return None
    return result.Convergence(
        healed_at=run.at(int(converged.healed)),
        at=None if converged.at is None else run.at(int(converged.at)),
        took=None if converged.took is None else converged.took / 1e9,
        nodes=tuple(converged.nodes),
        differed=tuple(
            replace(difference, until=None if difference.until is None else run.at(int(difference.until)))
            for difference in converged.differed
        ),
    )


def _load_shares(run: Recording) -> result.Load | None:
    """Returns how the requests were spread over the nodes, from the first source that knows."""
    windows = [(injected, run.end if healed is None else healed) for injected, healed in run.windows]
    answers_of_down_nodes = answered_while_gone(run.history, run.absences)
    for source, service, answers in _answers_by_source(run):
        if nodes := shares(answers, windows, run.zero or run.end, run.end):
            return result.Load(nodes, answers_of_down_nodes, source, service)
    return result.Load(nodes=(), while_gone=answers_of_down_nodes) if answers_of_down_nodes else None


def _answers_by_source(run: Recording) -> Iterator[tuple[str, str, Answers]]:
    """Yields each source that knows which node answered, with the service and those answers.

    A balancer's statistics come first, then a header of the responses, and last the workload's history.
    """
    lines = LineTail(run.directory / "balance.jsonl").read()
    for service in dict.fromkeys(state.service for state in run.experiment.steady_state):
        if answers := by_statistics(line for line in lines if line["service"] == service):
            yield "statistics", service, answers
    for i, state in enumerate(run.experiment.steady_state):
        if answers := by_header(run.samples, i, run.check_errors):
            yield "header", state.service, answers
    if answers := by_workload(run.history, [node.name for node in run.target.nodes]):
        yield "workload", "", answers
