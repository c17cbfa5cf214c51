"""The timetable of a run's faults: which windows exist, which service each is for, and when each is due."""

from collections.abc import Callable
from itertools import pairwise

from engine import inspection
from engine.experiment import Experiment, destinations, patient_faults
from engine.experiment.plan import active_periods
from engine.judge.calls.call_log import holds_one_call
from engine.run.injection.window import FaultWindow
from engine.run.preparation import first_leader
from engine.run.watchers.leader_watch import with_options
from engine.runtime.clock import now_ns
from engine.target import Target
from engine.target.topology import CLIENTS

UNFINISHED = ("injecting", "active", "healing")  # the states of a window in which its fault may be in place
LEADER_TIMEOUT = 30.0  # seconds for the election that an earlier fault has caused


class Schedule:
    """Holds a window for each injection of the experiment's faults. It injects nothing itself: `Injector` adds that."""

    def __init__(self, experiment: Experiment, target: Target, run: str) -> None:
        self.target = target
        self._experiment = experiment
        self.together = experiment.together
        self.seed = experiment.seed or run
        self.windows = [
            FaultWindow(id, step, start, seconds, planned=seconds, held=experiment.recovery.after_each)
            for i, step in enumerate(destinations.bind_services(experiment).faults)
            for id, start, seconds in active_periods(i, step, self.seed)
        ]
        for before, window in pairwise(self.windows):
            if window.step.during:
                window.outer = before.outer if before.step is window.step else before
        self.leader_options: dict[str, str] = {}  # see `Dataset.leader_options`
        self.first_leader: str | None = None  # the target's, before the first fault
        self._other_services = {
            w.step.service: w.step.service_in(target) for w in self.windows if w.step.service
        }
        self._other_first_leaders: dict[str, str | None] = {}  # by service
        self._phase_began = 0  # monotonic ns at which the fault phase began
        self._changed_at = 0.0  # monotonic seconds of the last change of a window; 0 before the first

    def service_of(self, window: FaultWindow) -> Target:
        """Returns the service that gets this fault, with its current nodes."""
        if window.step.service:
            return self._other_services[window.step.service]
        return with_options(self.target, self.leader_options)

    def follow(self, service: Target) -> None:
        """Aims later faults at the nodes that the service has now."""
        if service.name == self.target.name:
            self.target = service
        elif service.name in self._other_services:
            self._other_services[service.name] = service

    def note_leaders(self, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Asks each service for its leader before the first fault, if a fault chooses its nodes by role.

        Waits for an election, and calls `meanwhile` now and then. Raises Refused without a single leader, except in
        a step of an assessment, which has other questions to ask.
        """
        is_assessment = self._experiment.exited and self._experiment.recovery.after_each  # it sets both
        services = {w.step.service: self.service_of(w) for w in self.windows if w.step.fault.needs_leader()}
        self._other_first_leaders = {
            name: inspection.leader(service)
            if is_assessment
            else first_leader.wait_for_leader(service, meanwhile)
            for name, service in services.items()
        }
        self.first_leader = self._other_first_leaders.pop("", None)  # "" stands for the target

    def first_leader_of(self, window: FaultWindow) -> str | None:
        """Returns the node that was the leader of this fault's service before the first fault."""
        return (
            self._other_first_leaders.get(window.step.service) if window.step.service else self.first_leader
        )

    def election_deadline(self) -> float:
        """Returns the monotonic seconds until which a fault on the leader waits for an election.

        The first fault waits only for a service that had a leader before the baseline.
        """
        # An earlier fault has begun or ended, which may have caused an election.
        if self._changed_at:
            return self._changed_at + LEADER_TIMEOUT
        had_leader = self.first_leader or any(self._other_first_leaders.values())
        if not had_leader:
            return 0.0
        first_fault_due = min(map(self.due_at, self.windows)) / 1e9
        return first_fault_due + LEADER_TIMEOUT

    @property
    def nodes_hit(self) -> set[str]:
        """Returns the names of the target's nodes that have had a fault so far."""
        return self.nodes_hit_in(self.target.name)

    def nodes_hit_in(self, service: str) -> set[str]:
        """Returns the names of the nodes of this service that have had a fault so far."""
        begun = (w for w in self.windows if w.state != "planned" and self.service_of(w).name == service)
        return {node for window in begun for node in window.nodes}

    def active(self) -> list[str]:
        """Returns the ids of the faults that are active now."""
        return [window.id for window in self.windows if window.state == "active"]

    def waits_on(self, service: str) -> list[str]:
        """Returns the ids of the active faults that may leave the outgoing calls of this service unanswered."""
        ids = []
        for window in self.windows:
            if window.state == "active" and window.step.fault.silences:
                # A service does not wait for a fault on itself, or for one that delays a single call of another caller.
                callee = window.step.destination if window.step.fault.destination else self.service_of(window)
                holds_call_of_other = (
                    holds_one_call(window.step.fault) and self.service_of(window).name != service
                )
                is_fault_on_itself = callee is not None and callee.name == service
                if not is_fault_on_itself and not holds_call_of_other:
                    ids.append(window.id)
        return ids

    def injections(self) -> list[int]:
        """Returns when each fault so far was injected, in monotonic ns."""
        return [window.injected_at for window in self.windows if window.injected_at]

    @property
    def awaits_timeouts(self) -> bool:
        """Tells whether a fault is in place that makes calls hang, so that test requests must wait for the callers' timeouts.

        A fault that hangs a single call counts while it is still planned, since the request may begin just before it.
        """
        begun = (
            window.step
            for window in self.windows
            if window.state in ("injecting", "active")
            or (window.state == "planned" and holds_one_call(window.step.fault))
        )
        return any(patient_faults.awaits_timeouts(self._experiment, step) for step in begun)

    def unfinished(self) -> bool:
        """Returns whether any fault is being injected, active, or being rolled back."""
        return any(window.state in UNFINISHED for window in self.windows)

    def settled(self) -> bool:
        """Returns whether no fault is in place or upcoming. Faults that first wait for a recovery don't count."""
        return not self.unfinished() and not self.upcoming()

    def calm_for(self, seconds: float) -> bool:
        """Returns whether no fault is being injected or rolled back, and none begins or ends within `seconds`."""
        if any(window.state in ("injecting", "healing") for window in self.windows):
            return False
        starts = [self.due_at(window) for window in self.upcoming()]
        ends = [w.ends for w in self.windows if w.state == "active"]
        return all(due > now_ns() + seconds * 1e9 for due in (*starts, *ends))

    def upcoming(self) -> list[FaultWindow]:
        """Returns the faults that may begin once they are due: those that neither wait for a recovery nor were left out."""
        return [w for w in self.windows if w.state == "planned" and not w.held and not self._is_missed(w)]

    def due_at(self, window: FaultWindow) -> int:
        """Returns when the window is to begin, including its delay, in monotonic ns."""
        return self._phase_began + int((window.start + window.delay) * 1e9)

    def _postpone(self, windows: list[FaultWindow], delay: float) -> None:
        """Delays these windows by at least `delay` seconds, which keeps the planned gaps after a fault had to wait."""
        for window in windows:
            window.delay = max(window.delay, delay)

    @property
    def held(self) -> int:
        """Returns the number of steps that still wait for the recovery from the step before them."""
        return len({id(window.step.loss or window.step) for window in self.windows if window.held})

    def release(self, began: int) -> None:
        """Lets the next step that waits for its turn begin now. `began` is the start of the fault phase, in monotonic ns."""
        waiting = [window for window in self.windows if window.held]
        elapsed = (now_ns() - began) / 1e9
        for window in waiting:
            if window.step.goes_with(waiting[0].step):
                window.held = False
                window.start += elapsed - window.step.at

    def parts_of(self, window: FaultWindow) -> list[FaultWindow]:
        """Returns the windows of the same lost zone or host, which end together, or else only this one."""
        if not window.step.loss:
            return [window]
        return [other for other in self.windows if other.step.goes_with(window.step)]

    def may_end_early(self) -> list[FaultWindow]:
        """Returns the active faults whose end conditions (`until`) must be checked now."""

        def awaits_conditions(window: FaultWindow) -> bool:
            if nested := self.windows_during(window):
                return nested[0].held  # the nested fault still waits for these conditions
            parts = self.parts_of(window)  # the first one speaks for all
            is_extended_by_user = window.seconds != window.planned
            return window is parts[0] and all(p.state == "active" for p in parts) and not is_extended_by_user

        return [w for w in self.windows if w.state == "active" and w.step.until and awaits_conditions(w)]

    def reach_until(self, window: FaultWindow) -> None:
        """Ends a fault whose `until` conditions hold. If another fault is to begin during it, that one begins instead."""
        if self.windows_during(window):
            self.release(self._phase_began)
        else:
            for part in self.parts_of(window):
                part.end_now()

    def planned_overlaps(self, window: FaultWindow) -> list[tuple[FaultWindow, float]]:
        """Returns the faults that the plan has active together with this one, each with the seconds that they share.

        Of a step that repeats its fault, only the first window counts.
        """
        firsts = list({id(each.step): each for each in reversed(self.windows)}.values())
        in_turn = self._experiment.recovery.after_each or self._experiment.fails_each_call
        if in_turn or not any(each is window for each in firsts):
            return []
        end = window.start + window.planned
        shared = (
            (other, min(end, other.start + other.planned) - max(window.start, other.start))
            for other in reversed(firsts)
            if other is not window
        )
        return [(other, seconds) for other, seconds in shared if seconds > 1e-6]

    def windows_during(self, outer: FaultWindow) -> list[FaultWindow]:
        """Returns the windows that begin `during` this one."""
        return [window for window in self.windows if window.outer is outer]

    def _advance_nested(self) -> None:
        """Advances nested faults: an inner fault is one that begins `during` an active outer fault.

        The inner fault begins at once, unless the outer one has `until` conditions. The outer one ends after its inner ones.
        """
        for window in self.windows:
            if window.state == "active" and window.step.fault.outlasts:
                window.follow_outer()
        for outer in (window.outer for window in self.windows):
            if outer is None or outer.state != "active":
                continue
            inner = self.windows_during(outer)
            if inner[0].held and not outer.step.until:
                self.reach_until(outer)
            is_over = all(window.left_out or window.state not in ("planned", *UNFINISHED) for window in inner)
            # The inner rollback may wait until its node has rejoined. The outer fault prevents that if it cuts
            # the node off from its peers, or hits the coordinator's node on the leader's host.
            is_in_the_way = _cuts_off(outer, inner[-1]) or outer.is_beside_leader
            is_over |= inner[-1].state == "healing" and is_in_the_way
            is_extended_by_user = outer.seconds != outer.planned
            if is_over and not is_extended_by_user:
                outer.end_now()

    def _is_missed(self, window: FaultWindow) -> bool:
        """Returns whether the window can't begin any more: it is left out, or the fault around it is over or missed."""
        if window.left_out:
            return True
        if window.outer is None or window.state != "planned":
            return False
        return window.outer.state not in ("planned", "injecting", "active") or self._is_missed(window.outer)

    def drop_missed(self) -> list[str]:
        """Leaves out the faults that can't begin any more. Returns a note for each."""
        missed = {window.id: window for window in self.windows if self._is_missed(window)}
        self.windows = [window for window in self.windows if window.id not in missed]
        notes = (f"Left out {w.step.announced(self.target)}: {_why_missed(w)}" for w in missed.values())
        return list(dict.fromkeys(notes))


def _why_missed(window: FaultWindow) -> str:
    """Returns why a fault was left out, as the end of a sentence."""
    if any(outer.left_out for outer in window.outer_windows):
        return "it was to begin during another fault, which was left out."
    return window.left_out or "the previous fault ended first. Lengthen its `for`."


def _cuts_off(outer: FaultWindow, inner: FaultWindow) -> bool:
    """Returns whether the fault `outer` blocks traffic between a node that the fault `inner` hits and another node."""
    cut_off_nodes = {node for link in outer.selection.links if CLIENTS not in link for node in link}
    return outer.step.service == inner.step.service and not cut_off_nodes.isdisjoint(inner.nodes)
