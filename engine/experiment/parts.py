"""The parts of an experiment: steady state, steps, abort conditions, expectations, watched services."""

import random
from contextlib import suppress
from dataclasses import dataclass, field, replace

from engine.drivers import called_at, driver_for, find
from engine.errors import EngineError, Refused
from engine.experiment import _comeback
from engine.experiment.objectives import Objectives
from engine.experiment.timing import Moments, Pulse
from engine.experiment.tolerance import Comparison, Tolerance
from engine.experiment.until import Until
from engine.faults import Fault
from engine.faults.links import link_faults
from engine.faults.shared.loss import Loss
from engine.formats.json_object import Json
from engine.probes import Probe
from engine.probes.checks import advertised_addresses
from engine.runtime import extras
from engine.target import Target
from engine.target.capabilities import Wrap, ways_of
from engine.target.destination import Destination

DEPENDENTS = "dependents"  # in `watch`: all services that depend on the target, directly or through others
# The keys of `expect`, by what they hold
DURATION_LIMITS = (
    "recover_within",
    "detect_within",
    "max_staleness",
    "recover_after_rollback",
    "new_leader_within",
    "catch_up_within",
    "gives_up_within",
    "users_recover_within",
    "users_recover_after_rollback",
    "alert_within",
    "alert_for",
    "lost_for",
)
COUNT_LIMITS = ("lost_writes", "leader_changes", "crashes", "calls_per_pass", "call_factor")
COMPARED_LIMITS = {  # with the measure that each compares
    "availability": "availability",
    "p99": "p99",
    "availability_during_faults": "availability",
    "p99_during_faults": "p99",
    "faulty_node_availability": "availability",
    "users_p99": "p99",
}
USER_LIMITS = ("impact", "users_p99", "users_recover_within", "users_recover_after_rollback")
RECOVERY_LIMITS = (
    "recover_within",
    "recover_after_rollback",
    "users_recover_within",
    "users_recover_after_rollback",
)
ALERT_LIMITS = ("alert_within", "alert_labels", "alert_for", "no_alerts")
IMPACTS = ("unaffected", "slower", "errors", "down")  # on users, from the best to the worst
WATCHED_LIMITS = (  # that count for watched services, too
    "recover_within",
    "detect_within",
    "availability",
    "p99",
    "availability_during_faults",
    "p99_during_faults",
    "recover_after_rollback",
)
TARGET_LIMITS = (  # that are measured only for the target
    "faulty_node_availability",
    "new_leader_within",
    "leader_changes",
    "catch_up_within",
    "crashes",
    "calls_per_pass",
    "call_factor",
    "gives_up_within",
)


@dataclass(frozen=True)
class SteadyState:
    """A probe, and the tolerance within which the target counts as steady; times in seconds."""

    name: str
    kind: str
    probe: Probe
    tolerance: Tolerance
    every: float = 0.1
    timeout: float = 1.0
    service: str = ""  # a watched service; the target if empty
    inherits_timeout: bool = False  # the document gives none, so that of the service counts
    entry: bool | None = (
        None  # whether it also checks the entry address, which then decides; None: if it is first
    )

    @property
    def joins(self) -> str:
        """Returns what makes the service good: `any` node, `all` that are checked, or its `entry` address."""
        return "entry" if self.entry and self.probe.joins == "any" else self.probe.joins

    @property
    def can_check_entry(self) -> bool:
        return self.probe.connects and self.probe.per_node

    def on(self, service: Target) -> "SteadyState":
        """Returns the probe with the timeout of the service's connection, unless it has its own."""
        if not self.inherits_timeout or service.connection.timeout is None:
            return self
        return replace(self, timeout=service.connection.timeout, inherits_timeout=False)


@dataclass(frozen=True)
class Step:
    """One fault, `at` seconds after the baseline, for `duration` seconds; with a `rhythm`, only in parts of these."""

    at: float
    duration: float
    kind: str
    fault: Fault
    rhythm: Pulse | Moments | None = None
    destination: Target | None = field(default=None, compare=False)  # the service that `to` names
    until: Until | None = None  # ends it earlier
    service: str = ""  # whose nodes it hits; the target if empty
    during: bool = False  # it begins while the step before it is active
    victim: Target | None = field(default=None, compare=False)  # the service that `service` names
    loss: Loss | None = None  # the lost zone or host of which it is the part in one service

    def goes_with(self, other: "Step") -> bool:
        """Returns whether both are the same step, or parts of the same lost zone or host."""
        return self is other or (self.loss is not None and self.loss is other.loss)

    def service_in(self, target: Target) -> Target:
        """Returns the service that the fault hits in an experiment on `target`. Raises Refused if that is unknown."""
        if self.service in ("", target.name):
            return target
        if self.victim is None:
            raise Refused(f"Unknown service {self.service!r}.", "Add it first, or correct the name.")
        return self.victim

    def naming_service(self, line: str) -> str:
        """Adds to a fault's description its service, unless that is the target, and any lost zone or host."""
        line = f"{line} in {self.service}" if self.service else line
        return f"lose {self.loss.place}: {line}" if self.loss else line

    def announced(self, target: Target) -> str:
        """Describes the fault before its nodes are chosen."""
        if self.service and not (self.victim and self.victim.nodes):
            return self.naming_service(self.fault.line(self.fault.nodes))
        service = self.service_in(target)
        if self.loss and (nodes := self.loss.place.nodes_of(service)):
            return self.naming_service(self.fault.line_on([node.name for node in nodes], nodes))
        return self.naming_service(self.fault.announced(service))

    def windows(self, dice: random.Random) -> list[tuple[float, float]]:
        """Returns the (start, duration) of each active period of the fault, in seconds after the baseline."""
        if self.rhythm is None:
            return [(self.at, self.duration)]
        return [(self.at + start, length) for start, length in self.rhythm.windows(self.duration, dice)]

    def fault_with_addresses(self) -> Fault:
        """Returns the fault with the present addresses of the service in its `to`. Raises Refused without any."""
        if (service := self.destination) is None:
            to = self.fault.destination
            if not to or to.is_service or not (others := advertised_addresses.advertised_at(to.name)):
                return self.fault
            return self._fault_with_destination(Destination.of(to.name, [to.name, *others]))
        with suppress(EngineError):  # the nodes that were found last remain
            service = find(service)
        known = [a for node in service.nodes_and_entry if not node.absent for a in called_at(node)]
        if not (
            to := Destination.of(service.name, [*known, *advertised_addresses.find_advertised(service)])
        ).addresses:
            raise Refused(
                f"Can't inject faults into calls to {service.name}: it has no address.",
                "Enter a host and port.",
            )
        return self._fault_with_destination(to)

    def _fault_with_destination(self, to: Destination) -> Fault:
        changed: Json = {"to": to.text()}
        return replace(self.fault, **changed)

    def rehearse(self, target: Target) -> None:
        """Checks without injecting that the fault would work on each node. Raises Refused or Unreachable."""
        target = self.service_in(target)
        try:
            for name in target.plug_ins:
                extras.need(name)
        except extras.Missing as error:
            if error.is_installable:  # the run installs the client, and then checks the nodes
                return
        for node in self.fault.candidates(target):
            _, driver = driver_for(node, self.fault.required())
            if why := self.fault.why_not_inject(driver, node):
                raise Refused(f"Can't target {node.name}: {why}")
            if isinstance(driver, Wrap) and any(Wrap in way for way in ways_of(self.fault.required())):
                self.fault.capture(driver, node)  # some programs take no notice of what they run under
        _comeback.rehearse(self.fault, target)
        (fault := self.fault_with_addresses()).rehearse(target)
        _comeback.rehearse_remote_nodes(self.fault, target)
        if isinstance(fault, link_faults.LinkFault) and self.uses_tls:
            fault.refuse_encrypted(target)

    @property
    def uses_tls(self) -> bool:
        """Returns whether the calls to the fault's destination are known to be encrypted."""
        if self.destination:
            return self.destination.connection.tls
        to = self.fault.destination
        return to is not None and all(address.endswith(":443") for address in to.addresses)


@dataclass(frozen=True)
class AbortCondition:
    """The run stops and heals when the figures of the probe called `probe` satisfy `when` for `over` seconds."""

    probe: str
    when: Tolerance
    over: float = 5.0
    of_journey: bool = False  # the document names a journey, which may be stored with a service


@dataclass(frozen=True)
class Recovery:
    """The wait after the last fault: steady for `stable` seconds, at most `timeout` seconds.

    With `after_each`, the run waits so after each fault, and injects no further one where that is in vain.
    Missing effects without a `within` are awaited for at least `redelivery` seconds after the recovery.
    With 0, the run takes that time from its brokers.
    """

    timeout: float = 60.0
    stable: float = 5.0
    after_each: bool = False
    redelivery: float = 0.0


@dataclass(frozen=True)
class Pace:
    """The run waits for a used-up rate limit, and injects no fault while its own load is too much."""

    max_rate: float | None = None  # passes per second, of each journey
    measure: bool = False  # whether it first measures the rate that the application carries
    few_logins: bool = False  # one user for each node, where a journey with a setup has no `users`
    closed_loop: bool = (
        False  # good passes in a closed loop end a recovery, and the preflight is the baseline
    )


@dataclass(frozen=True)
class Surge:
    """Journeys run at `factor` times their rate, from the start until `hold` seconds after the last rollback."""

    factor: float = 1.0
    hold: float = 20.0


@dataclass(frozen=True)
class Expect:
    """The expectations; one that is None is not judged. Times in seconds."""

    recover_within: float | None = None
    detect_within: float | None = None
    availability: Comparison | None = None
    p99: Comparison | None = None
    lost_writes: int | None = None
    linearizable: bool | None = None
    isolation: str | None = None
    max_staleness: float | None = None
    availability_during_faults: Comparison | None = None
    p99_during_faults: Comparison | None = None
    faulty_node_availability: Comparison | None = None
    recover_after_rollback: float | None = None
    new_leader_within: float | None = None
    leader_changes: int | None = None
    catch_up_within: float | None = None
    crashes: int | None = None
    calls_per_pass: int | None = None
    gives_up_within: float | None = None
    call_factor: int | None = None
    impact: str | None = None  # the worst of IMPACTS that is allowed
    users_p99: Comparison | None = None
    users_recover_within: float | None = None
    users_recover_after_rollback: float | None = None
    alert_within: float | None = None
    alert_labels: tuple[tuple[str, str], ...] | None = None  # that an alert must have to count
    alert_for: float | None = None  # the `for` of its rule
    no_alerts: bool | None = None
    exclusive_lock: bool | None = None
    lost_for: float | None = None  # from the first lost write to the last

    @property
    def is_about_alerts(self) -> bool:
        return self.alert_within is not None or bool(self.no_alerts)

    @property
    def has_user_limits(self) -> bool:
        return any(getattr(self, name) is not None for name in USER_LIMITS)

    @property
    def limits_recovery(self) -> bool:
        return any(getattr(self, name) is not None for name in RECOVERY_LIMITS)

    @property
    def loss(self) -> Objectives:
        """Returns the limits on data loss as objectives."""
        return Objectives(rpo=self.lost_for, max_lost_writes=self.lost_writes)

    def with_limits(self, own: "Expect | None") -> "Expect":
        """Returns these expectations, with each limit that `own` sets in place of the same one."""
        limits = vars(own).items() if own else ()
        return replace(self, **{name: limit for name, limit in limits if limit is not None})


@dataclass(frozen=True)
class Watch:
    """A service that is watched while the target has its faults."""

    service: str  # or DEPENDENTS
    expect: Expect | None = None  # each limit replaces the same limit of the experiment
