"""Picks the stacks and log entries that explain a finding, among those that `quotes` allows."""

import re

from engine.assessment import paths, quotes, rules
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.questions import Trait
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.assessment.rules.shared import pools
from engine.assessment.signs.observations import Observation
from engine.formats import stack_traces
from engine.formats.json_object import Json

_SERVER = re.compile(  # the frames that call a request handler
    r"/(flask/app|socketserver|aiohttp/web_\w+)\.py|/(django/core/handlers|starlette|express/lib/router|action_dispatch)/"
    r"|/sinatra/base\.rb|\.servlet\.|\.httpserver\."
)


def _quote_subject(finding: Finding, observation: Observation) -> quotes.Subject:
    """Returns the service and the dependencies whose errors may be quoted. The errors of one dependency can empty the
    pool of another, and a service's shutdown can fail any call.
    """
    plan, service, dependencies = observation.plan, finding.service, [finding.dependency]
    rule = rules.get_rule(finding.kind)
    if About.POOL in rule.about or observation.has(Trait.DEPLOYS):
        dependencies += paths.service(plan, service).depends_on
    is_wait = observation.has(Trait.WAITS) and rule.category != rules.RECOVERY
    return quotes.Subject.of(plan, service, *dependencies, is_wait=is_wait)


def choose_sources(
    finding: Finding, observation: Observation, exits: list[Json], stacks: list[Source]
) -> list[Source]:
    """Returns the stacks and log patterns that may give the cause and the location, the best first."""
    rule = rules.get_rule(finding.kind)
    is_recovery = rule.category == rules.RECOVERY
    subject, logged = (
        _quote_subject(finding, observation),
        logged_errors.new_logs(observation, finding.service),
    )
    if About.THREAD in rule.about:  # the errors of request handlers did not end the thread
        return quotes.keep_quotable_fatal(
            logged_errors.ended_threads(observation, finding.service)[:1], subject
        )
    if is_recovery and exits:
        return _log_before_exit(finding, exits, quotes.keep_quotable_fatal(logged, subject))
    if observation.has(Trait.INTERRUPTS_JOBS):
        return []
    logs = quotes.most_frequent_first(quotes.keep_quotable(logged, subject))
    if observation.has(Trait.STARTS_CALLER):
        return sorted(logs, key=lambda log: (not log.trace, log.row["count"], log.row["at"]))
    if observation.has(Trait.DEPLOYS):
        return [log for log in logs if log.row["level"] == "error" and not _is_after_restart(log, exits)]
    if is_recovery and (
        observation.has(Trait.MOVES) or (observation.has(Trait.DEMOTES) and observation.has_recovered)
    ):
        # These errors end with the fault.
        return sorted(logs, key=lambda log: (not log.trace, -log.row["count"]))
    if is_recovery:
        # A breaker says once that it has opened, and may then fail requests without a word.
        lasting = logged_errors.lasting_logs(observation, logs) or list(
            filter(quotes.says_breaker_opened, logs)
        )
        if lasting or not observation.has_recovered:
            return lasting
        serves_again = finding.effect and not paths.in_background(observation.plan, finding.service)
        return _tracebacks_outside_requests(logs) if serves_again else logs
    # A single warning may have come by chance.
    logs = [log for log in logs if log.trace or log.row["level"] == "error" or log.row["count"] > 1]
    if not finding.effect:  # the one error that ended a thread did not fail the requests
        logs = [log for log in logs if log.row["count"] > 1 or not _is_of_other_thread(log)]
    logs.sort(key=lambda log: not any(mark in log.row["text"] for mark in finding.marks))
    if About.TIMEOUT in rule.about:
        logs = _unquote_timeouts(logs, is_located=any(stack.location for stack in stacks))
    is_own = finding.service == finding.dependency and not observation.has(Trait.FILLS_DISK)
    return [] if is_own else [*stacks, *logs]


def _unquote_timeouts(logs: list[Source], *, is_located: bool) -> list[Source]:
    """Drops the logs' quotes, unless they say that a pool is exhausted: errors don't explain a missing timeout.

    Unless a stack `is_located`, entries stay for their frames, which show where calls waited.
    """
    kept = [log if pools.says_exhausted(log.quote) else log._replace(quote="") for log in logs]
    return [log for log in kept if log.quote or (log.location and not is_located)]


def _log_before_exit(finding: Finding, exits: list[Json], logs: list[Source]) -> list[Source]:
    """Returns at most one log entry from just before an exit, preferably the finding's own traceback."""
    logs = [log for log in logs if not _is_of_other_thread(log)]
    suffix = key_suffixes.suffix_of_key(finding.key)
    own = [log for log in logs if suffix and key_suffixes.suffix_for(log.trace) == suffix]
    named = [log for exit in exits for log in logged_errors.last_error_before(own, exit)]
    return named[:1] or logged_errors.last_error_before(logs, exits[0])


def _is_after_restart(log: Source, exits: list[Json]) -> bool:
    """Returns whether the new process logged the entry, which says nothing about the old one's shutdown."""
    ends = [row["at"] for row in exits if row["node"] == log.row["node"]]
    return bool(ends) and log.row["at"] > max(ends) + logged_errors.READ_AFTER


def _is_of_other_thread(log: Source) -> bool:
    """Returns whether the error ended only a thread or a task, which the process survives."""
    return stack_traces.ended_thread(log.row["text"]) not in (None, ("thread", "main"))


def _tracebacks_outside_requests(logs: list[Source]) -> list[Source]:
    """Returns the tracebacks outside request handlers, rarest first, since a loop fails only once."""
    traced = [log for log in logs if log.trace and not _SERVER.search(log.row["text"])]
    return sorted(
        traced, key=lambda log: sum(each.row["count"] for each in logs if each.location == log.location)
    )
