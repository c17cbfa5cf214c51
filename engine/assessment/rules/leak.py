from collections.abc import Iterator
from typing import NamedTuple

from engine.assessment import kinds, paths
from engine.assessment.questions import SPEAKS_HTTP, Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, Outcome, Rule
from engine.assessment.rules.shared import pools
from engine.assessment.rules.shared.outages import describe_lasting_failure, unrecovered_journeys
from engine.assessment.rules.stale_connection import AFTER_SILENCE
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import finding_key, worst_first
from engine.collectors.records import connection_rows
from engine.formats import text
from engine.formats.json_object import Json

MIN_GROWTH = 5  # connections, in a service that still works
MIN_TAKEN = 3  # connections, in one that stays broken
MIN_WAIT = 0.9  # seconds after which a request fails that waits for a pool; an open breaker answers at once
PER_ERROR = 0.4  # connections; the first errors use up those that were idle


class Leak(Rule):
    """After repeated errors, a service's pool stays exhausted, or its connections grow with each error.

    It is normal for a pool to grow to its maximum size. One idle connection per thread is also normal, as are
    sockets that close soon afterwards. Growth counts only if two runs show it. Growth during a delay or a hang is
    ignored.

    Cause: The code releases a connection or closes a response only when the call succeeds.

    Example: A query fails, and the exception skips `client.release()`. After 10 errors the pool is empty, and all
    requests wait.
    """

    title = "Connection leak"
    harm = 70
    fix = (
        "Make {service} release connections and close responses after errors too. "
        "Use `finally`, `defer` or `with`."
    )
    identity = ("service",)
    category = RECOVERY
    explains = (kinds.NO_RECONNECT,)
    needs = "repeated errors, and access to the calling service's process"
    about = About.POOL

    def is_tested_by(self, observation: Observation) -> bool:
        return _repeats_errors(observation) and any(
            _connection_rows(observation, c) for c in observation.step.callers
        )

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        callers = [name for name in observation.step.callers if not observation.exits(name)]
        if callers and observation.has_recovered:
            leaks: list[Outcome] = [
                found for name in callers for found in _find_growing_connections(observation, name, history)
            ]
            yield from leaks or [Clear()]
        elif unrecovered_journeys(observation) and not observation.healed_idle:
            yield from filter(None, (_find_exhausted_pool(observation, name) for name in callers))


class _Growth(NamedTuple):
    """The connections of all nodes of a service to one peer, under one fault."""

    peer: str
    rows: list[Json]
    net: int

    def total(self, *names: str) -> int:
        return sum(row[name] for row in self.rows for name in names)

    @property
    def kept(self) -> int:
        """Returns how many connections the fault added that outlasted the run, not counting replacements."""
        return min(self.net, self.total(*connection_rows.STATES))

    @property
    def pids(self) -> set[int]:
        return {row["pid"] for row in self.rows}

    def sentence(self, service: str) -> str:
        to = f" to {self.peer}" if self.peer else ""
        return f"{service} took {text.count(self.kept, 'more connection')}{to}"


def _connection_rows(observation: Observation, service: str) -> list[Json]:
    rows = observation.result.measurements.get("connections", ())
    return [row for row in rows if row["service"] == service and row.get("fault") == observation.fault.id]


def _growths(observation: Observation, service: str) -> list[_Growth]:
    """Returns the growth of the service's connections to each peer, largest first, net of replaced sockets."""
    rows, growths = _connection_rows(observation, service), []
    for peer in dict.fromkeys(row["to"] for row in rows):
        own = [row for row in rows if row["to"] == peer]
        others = [row for row in rows if row["to"] != peer and connection_rows.UNKNOWN in (peer, row["to"])]
        replaced = sum(max(0, row["before"] - row["after"]) for row in others)
        growths.append(_Growth(peer, own, sum(row["after"] - row["before"] for row in own) - replaced))
    return sorted(growths, key=lambda growth: -growth.kept)


def _repeats_errors(observation: Observation) -> bool:
    return observation.has(Trait.UNAVAILABLE) and not observation.has(Trait.WAITS)


def _dependency(observation: Observation, growth: _Growth) -> str | None:
    return growth.peer if paths.service(observation.plan, growth.peer).nodes else None


def _find_exhausted_pool(observation: Observation, service: str) -> Found | None:
    """Returns a finding if journeys still fail because a connection pool is empty, or else None.

    Unless the pool logged an error, only HTTP calls count: other clients may just fail to reconnect.
    """
    journeys = [j for j in unrecovered_journeys(observation) if observation.caller(j) == service]
    error = pools.quote_exhausted_pool(observation, service)
    growth = next((each for each in _growths(observation, service) if each.kept >= MIN_TAKEN), None)
    is_http = paths.service(observation.plan, observation.dependency).kind in SPEAKS_HTTP
    healed = observation.fault.healed_at or observation.end
    waits = any(failure.at - healed > MIN_WAIT for j in journeys if (failure := j.under.first_failure_after))
    if not journeys or not (error or (growth and is_http and waits and _repeats_errors(observation))):
        return None
    taken = growth.sentence(service) if growth else f"{service} took all connections of a pool"
    quote = f", with “{error}”" if error else ""
    call = service, observation.dependency
    causes = finding_key(kinds.NO_TIMEOUT, *call), finding_key("stale-connection", *call) + AFTER_SILENCE
    return Found(
        service,
        f"{taken} {observation.circumstance}, and never gave them back. {describe_lasting_failure(observation)}{quote}",
        journeys,
        dependency=_dependency(observation, growth) if growth else None,
        share=1.0,
        is_certain=True,
        symptom_of=causes if observation.traits & (Trait.SILENT | Trait.SILENCES_OPEN) else (),
        directness=1 + _repeats_errors(observation),
    )


def _find_growing_connections(observation: Observation, service: str, history: History) -> Iterator[Found]:
    """Yields a finding if connections grow with each error. A second run must show that no pool limits them."""
    for growth in _unexplained_growths(observation, service):
        alike = [(o, g) for o in history for g in _unexplained_growths(o, service) if g.peer == growth.peer]
        # After a restart, a pool grows to its size again. So both runs must be of the same processes.
        if growth.pids.isdisjoint(alike[-1][1].pids) or _is_collected(growth, service, history):
            continue
        is_per_thread = len({other.run for other, _ in alike}) > 1 and all(
            each.peer != other.dependency
            and each.total(connection_rows.OPEN)
            and each.total("after") <= each.total("threads")
            for other, each in alike
        )
        if not is_per_thread and not any(_is_given_back(*each, service, history) for each in alike):
            sentence = f"{growth.sentence(service)} {observation.circumstance}, and never gave them back"
            journeys = worst_first(observation.journeys)[:1]
            yield Found(service, sentence, journeys, dependency=_dependency(observation, growth))


def _is_collected(growth: _Growth, service: str, history: History) -> bool:
    """Returns whether the added sockets are dead, and the service is seen to garbage-collect dead sockets."""
    dead = (
        row
        for other in history
        if not other.exits(service, workers=True)
        for row in _connection_rows(other, service)
    )
    return not growth.total(connection_rows.OPEN) and any(
        row["to"] == connection_rows.UNKNOWN
        and max(row["earlier"], row["before"]) - row["after"] >= MIN_GROWTH
        for row in dead
    )


def _unexplained_growths(observation: Observation, service: str) -> Iterator[_Growth]:
    """Yields the growth that neither concurrent requests nor the growth before the fault explain."""
    if not _repeats_errors(observation):
        return
    passes, duration = [journey.under for journey in observation.journeys], max(observation.duration, 1.0)
    at_once = sum(under.passes / duration * (under.longest or 0.0) for under in passes)
    least = max(MIN_GROWTH, PER_ERROR * min(under.passes for under in passes), 1.5 * at_once + 2)
    for growth in _growths(observation, service):
        usual = (growth.total("before") - growth.total("earlier")) / connection_rows.LEAD_UP * duration
        if growth.kept >= max(least, 2 * usual):
            yield growth


def _is_given_back(observation: Observation, growth: _Growth, service: str, history: History) -> bool:
    """Returns whether the same processes had closed most of the connections after a later run of the step."""

    def count_open_throughout(other: Observation) -> int:
        return sum(
            row["throughout"]
            for row in _connection_rows(other, service)
            if row["to"] in (growth.peer, connection_rows.UNKNOWN)
        )

    runs = [other.run for other in history]
    return any(
        count_open_throughout(other) < count_open_throughout(observation) + growth.kept / 2
        for other in history[runs.index(observation.run) :]
        if other.run != observation.run
        and other.step.whole == observation.step.whole
        and growth.pids <= {row["pid"] for row in _connection_rows(other, service)}
    )
