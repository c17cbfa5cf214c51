"""Adds to a finding what its run recorded: exits, stacks, log lines and the first failed request."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import paths, rules
from engine.assessment.advice import libraries
from engine.assessment.diagnosis import liveness
from engine.assessment.finding_evidence import evidence_choice, logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.finding_evidence.server_evidence import add_server_errors
from engine.assessment.questions import Trait
from engine.assessment.result import Excerpt, Finding
from engine.assessment.rules import About
from engine.assessment.rules.crash import is_abnormal
from engine.assessment.rules.shared import pools
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.clusters.analysis import how_lost
from engine.target import WORKER

MAX_EXCERPTS = 3  # of each type
FAILURES = ("Killing", "Evicted", "FailedPreStopHook", "Unhealthy", "BackOff")  # reasons of events
STOPPING = ("Stopping container", "PreStopHook")  # how the events of a deleted pod begin


def add_evidence(finding: Finding, history: Sequence[Observation]) -> Finding:
    """Returns the finding with its evidence, its location and the fix for its library."""
    observation = next(o for o in history if (o.run, o.fault.id) == (finding.run, finding.fault))
    if observation.step.writes_data:  # no code of the user has run
        cause = how_lost(observation.result) if finding.is_about(About.LOSSES) else ""
        if cause or rules.get_rule(finding.kind).leaves_no_server_error:
            return replace(finding, cause=cause)
        return add_server_errors(finding, observation)
    if not finding.dependency:  # it happened without the fault, so the fault's evidence would mislead
        return finding
    rule = rules.get_rule(finding.kind)
    if rule.leaves_no_error(observation) and not finding.journey:
        return finding
    if About.SPARE_NODES in rule.about:
        finding = _move_to_balancer(finding, observation)
    exits = _relevant_exits(observation, finding.service)
    responses = list(_response_excerpts(finding, observation))
    if finding.is_risk:
        return replace(finding, evidence=tuple(responses))
    stacks = _ranked_stacks(observation, finding.service)
    telling = evidence_choice.choose_sources(finding, observation, exits, stacks)
    if About.EXIT in rule.about:
        telling = list(map(logged_errors.locate_in_command, telling))
    source = next((each for each in telling if each.location), telling[0] if telling else None)
    logs = [each for each in telling if each.type == "log"]
    sources = sorted([*stacks, *logs], key=lambda each: each is not source)
    events = _event_excerpts(observation, finding.service)
    evidence = _limit_excerpts([*events, *map(_exit_excerpt, exits), *map(_excerpt, sources), *responses])
    if About.HEALTH_CHECK in rule.about:
        return replace(finding, evidence=evidence)
    finding = replace(
        finding,
        evidence=evidence,
        location=source.location if source else None,
        code=source.code if source else (),
        cause=next(filter(None, (_describe_cause(each, logs) for each in [source, *logs] if each)), ""),
    )
    if not finding.location:
        finding = replace(finding, missing=_explain_missing_location(finding, observation, source))
    if source:
        error = (source.trace and source.trace.error) or source.row["text"]
        fix = rule.fix_for_error(error, finding.service, finding.dependency)
        if fix and logged_errors.lasting_logs(observation, [source]):
            return replace(finding, fix=fix)
    return _add_library_fix(finding, observation, history)


def _move_to_balancer(finding: Finding, observation: Observation) -> Finding:
    """Blames the finding on a known balancer that failed to use the other nodes, if there is one."""
    if paths.service(observation.plan, finding.dependency).nodes > 1:
        for journey in (each for each in observation.journeys if each.name == finding.journey):
            moved = replace(finding, service=observation.caller(journey))
            if _add_library_fix(moved, observation, [observation]).library:
                return moved
    return finding


def _relevant_exits(observation: Observation, service: str) -> list[Json]:
    if observation.has(Trait.DEPLOYS):  # of a replaced pod, only the end is known
        is_rollout = any("lingered" in row for row in observation.restarts)
        return [row for row in observation.exits(service) if not is_rollout or row["status"] is not None]
    exits = [row for row in observation.crashes(service) if not _is_recycled(row)]
    if any(row.get("outcome") == "abandoned" for row in observation.restarts):  # the rollback started it
        return [
            row | {"back_at": None} if (row["back_at"] or 0) > observation.end - 1 else row for row in exits
        ]
    return exits


def _is_recycled(exit: Json) -> bool:
    return bool(exit.get("worker")) and not is_abnormal(exit)


def _ranked_stacks(observation: Observation, service: str) -> list[Source]:
    """Returns the new stacks. Threads that wait on a socket come before those that wait for a pool or lock.

    A call in an event loop shows no socket. There, a client of the dependency counts in its place.
    """
    kind = paths.service(observation.plan, observation.dependency).kind

    def rank(stack: Source) -> tuple[bool, bool, bool, int]:
        row, is_call = stack.row, bool(stack.trace and stack.trace.call)
        is_client = row.get("awaited") and libraries.recognize(kind, [row["text"]])
        return not row.get("peer"), not is_client, bool(row.get("awaited")) and not is_call, -row["count"]

    return sorted(logged_errors.new_sources(observation, "stack", service), key=rank)


def _excerpt(source: Source) -> Excerpt:
    row = source.row
    excerpt = Excerpt(source.type, row["node"], row["at"], row["text"], row["service"], row["count"])
    return replace(excerpt, is_awaited=bool(row.get("awaited")))


def _exit_excerpt(row: Json) -> Excerpt:
    who = f"A worker of {row['node']}" if row.get("worker") else row["node"]
    back = (
        "" if row["back_at"] is None else f", and was back after {text.seconds(row['back_at'] - row['at'])}"
    )
    return Excerpt("exit", row["node"], row["at"], f"{who} {row.get('how') or 'ended'}{back}", row["service"])


def _event_excerpts(observation: Observation, service: str) -> list[Excerpt]:
    """Returns the Kubernetes events of a failure, the decision to restart first. Routine ones explain nothing."""
    rows = [row for row in observation.events(service) if row["reason"] in FAILURES]
    if liveness.liveness_kill_events(observation, service):  # a container that is down is not ready either
        rows = [row for row in rows if not row["text"].startswith("Readiness")]
    rows = [row for row in rows if observation.has(Trait.DEPLOYS) == row["text"].startswith(STOPPING)]
    return [
        Excerpt("event", row["node"], row["at"], f"{row['reason']}: {row['text']}", service, row["count"])
        for row in sorted(rows, key=lambda row: FAILURES.index(row["reason"]))
    ]


def _response_excerpts(finding: Finding, observation: Observation) -> Iterator[Excerpt]:
    rule = rules.get_rule(finding.kind)
    for journey in observation.journeys:
        if journey.name == finding.journey and (failure := rule.failed_request(observation, journey)):
            yield Excerpt(
                "response", failure.node, failure.at, failure.text, journey.service, 1, failure.trace_id
            )


def _limit_excerpts(excerpts: Sequence[Excerpt]) -> tuple[Excerpt, ...]:
    """Keeps the first MAX_EXCERPTS excerpts of each type, and drops those with a repeated text."""
    kept: list[Excerpt] = []
    for excerpt in excerpts:
        texts = [other.text for other in kept if other.type == excerpt.type]
        if len(texts) < MAX_EXCERPTS and excerpt.text not in texts:
            kept.append(excerpt)
    return tuple(kept)


def _describe_cause(source: Source, logs: Sequence[Source]) -> str:
    row, trace = source.row, source.trace
    place = f" at {source.location}" if source.location else ""
    place += f", in {trace.call}" if place and trace and trace.call else ""
    if source.type == "stack":
        who = f"{row['count']:,} of {text.count(row['total'], 'thread')}"
        return (
            f"{text.count(row['count'], 'call') if row.get('awaited') else who} waited{place}."
            if place
            else ""
        )
    if trace and trace.is_wait:
        return f"{text.count(row['count'], 'request')} in the slow log waited{place}." if place else ""
    if not source.quote:
        return ""
    count = sum(log.row["count"] for log in logs if _is_same_message(log, source))
    similar = " or a similar error" if trace else ""  # tracebacks are counted by their frames
    times = f"{similar} {count:,} times" if count > 1 else ""
    return f"{row['service']} logged “{source.quote}”{times}{place}."


def _is_same_message(log: Source, other: Source) -> bool:
    is_of_peer = log.row["node"] != other.row["node"] and log.row["pattern"] == other.row["pattern"]
    return log.location == other.location and (is_of_peer or log.quote == other.quote)


def _explain_missing_location(finding: Finding, observation: Observation, source: Source | None) -> str:
    """Says how to get a code location, or returns "" where the service's own code has no line to find."""
    service = finding.service
    if "logs" not in observation.result.measurements or observation.has(Trait.INTERRUPTS_JOBS):
        return ""
    if (source and source.trace) or (service == finding.dependency and not source):
        return ""
    if any(row.get("native") for row in logged_errors.collected_rows(observation, "stacks", service)):
        return ""  # as of a server that others wrote in C
    collectors = ("stacks", "logs") if observation.has(Trait.SILENT) else ("logs",)
    rows = [row for name in collectors for row in logged_errors.collected_rows(observation, name, service)]
    waited = {row["node"] for row in rows if row.get("peer")}  # the other nodes may have had no call
    reasons = (row.get("missing") for row in sorted(rows, key=lambda row: row.get("node") not in waited))
    silent = f"{service} logged no traceback for this. Log the errors of its calls with their stack."
    if any(log.trace for log in logged_errors.new_logs(observation, service)):
        silent = f"{service} logged errors, but none of its tracebacks is about this failure. The run's report lists them."
    elif observation.part and any(
        logged_errors.parse_source("log", row).trace for row in rows if row.get("new")
    ):
        # On a busy host, a line may be read only after its try has ended.
        silent = f"{service} logged tracebacks, but it is unclear which belongs to this call. The run's report lists them."
    return next(filter(None, reasons), silent)


def _add_library_fix(finding: Finding, observation: Observation, history: Sequence[Observation]) -> Finding:
    """Adds the fix for the client library that the evidence names. A call that hangs may leave no trace, so the errors of
    the same calls under other faults count too.
    """
    service, rule = finding.service, rules.get_rule(finding.kind)
    texts = [excerpt.text for excerpt in finding.evidence if excerpt.service == service]
    texts += [stack.row["text"] for stack in _ranked_stacks(observation, service) if stack.location]
    same_calls = [o for o in history if o.dependency == finding.dependency and service in o.step.callers]
    for other in same_calls:
        texts += [log.row["text"] for log in logged_errors.new_logs(other, service)[:MAX_EXCERPTS]]
        texts += [each.text for each in _response_excerpts(finding, other) if each.service == service]
    texts += [f"User-Agent: {o.calls.client}" for o in same_calls if o.calls and o.calls.client]
    is_interrupted = observation.has(Trait.INTERRUPTS_JOBS)
    if service == finding.dependency or is_interrupted:  # a worker names its library when it starts again
        is_worker = is_interrupted or paths.in_background(observation.plan, service)
        texts = [
            row["text"]
            for row in logged_errors.collected_rows(observation, "logs", service)
            if is_worker and row.get("text")
        ]
    dependency = paths.service(observation.plan, finding.dependency)
    if About.POOL in rule.about:
        of_pool = list(filter(pools.says_exhausted, texts))
        others = (
            paths.service(observation.plan, n) for n in paths.service(observation.plan, service).depends_on
        )
        if owner := next(
            (each for each in (dependency, *others) if libraries.recognize(each.kind, of_pool)), None
        ):
            dependency, texts = owner, of_pool + texts
    advice = libraries.advise_on_library(
        rule.borrows_fixes_of(observation) or finding.kind,
        WORKER if is_interrupted else dependency.kind,
        texts,
        has_hung=any(journey.under.timed_out for journey in observation.journeys)
        or observation.has(Trait.FREEZES_NODE),
        connecting=observation.has(Trait.BLOCKS_CONNECTS),
        programs=_programs(same_calls, service),
    )
    library = libraries.recognize(dependency.kind, texts, _programs(same_calls, service))
    if rule.leaves_no_error(observation) and not (library and library.pings):
        return finding
    if library and library.program:  # its settings must change, and no line of code
        finding = replace(finding, missing="")
    if library and library.times_out and About.TIMEOUT in rule.about:
        finding = replace(finding, label=finding.label or "Timeout too long")
    if not advice:
        return finding
    rest = rule.after_borrowed_fix if rule.borrows_fixes_of(observation) else ""
    return replace(
        finding, library=advice.library, fix=f"{advice.words} {rest}".rstrip(), general_fix=finding.fix
    )


def _programs(observations: Sequence[Observation], service: str) -> set[str]:
    rows = (
        row
        for observation in observations
        for row in logged_errors.collected_rows(observation, "stacks", service)
    )
    return {program for row in rows for program in row.get("programs", ())}
