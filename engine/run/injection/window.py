"""One period in which a step injects its fault: its state, and what was measured of it."""

from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from engine.experiment import Step
from engine.faults import Selection
from engine.faults.links import open_connections
from engine.formats.text import group_by_text, join
from engine.records.causes import Cause, Reason, cause_of
from engine.run.injection.sampler import Sampler, ended_early
from engine.runtime.clock import now_ns
from engine.target import blast_radius
from engine.target.capabilities import Effect
from engine.undo import Healed, UndoRecord, is_remote


@dataclass
class FaultWindow:
    """One injection of a step's fault, from its plan to its rollback. A step that repeats has several windows.

    `start` is in seconds from the beginning of the fault phase. `injected_at` and `ends` are monotonic ns.
    """

    id: str
    step: Step
    start: float
    seconds: float
    state: str = "planned"
    selection: Selection = Selection((), (), ())
    records: list[UndoRecord] = field(default_factory=list)
    work: list["Future[Any]"] = field(default_factory=list)  # the injections, and later the rollbacks
    injected_at: int | None = None
    due: int | None = None  # when it was to be injected, monotonic ns
    text: str = ""  # describes the last change of its state
    ends: int = 0  # 0 until the window begins
    waited: bool = False  # it could not begin when it was due
    over: bool = False  # its end has come while nodes were still being injected one by one
    missed: list[str] = field(default_factory=list)  # the nodes whose turn had not come by then
    looks: dict[str, Sampler] = field(default_factory=dict)  # the samplers, by the id of their record
    lasted: dict[str, float] = field(default_factory=dict)  # seconds, by node where it ended early
    planned: float = 0.0  # seconds that it is to last, without extensions by users
    untested: str = ""  # why the fault did not test what it is for; known when it has ended
    delay: float = 0.0  # seconds by which the waits of earlier windows have postponed it
    held: bool = False  # it waits until the service has recovered from the step before
    healed_again: bool = False  # it was rolled back twice, since a node exited soon after the first time
    outer: "FaultWindow | None" = None  # the window during which this one begins
    active_for: float | None = None  # seconds from the end of its injection until a condition ended it
    not_started: set[str] = field(default_factory=set)  # ids of the records whose node failed to start
    left_out: str = ""  # why it is never injected
    stopped_because: str = ""  # why a rolling restart left its remaining nodes alone

    @property
    def nodes(self) -> list[str]:
        return list(self.selection.nodes)

    @property
    def line(self) -> str:
        """Returns the fault and its nodes in one line, as events and pages show them."""
        # `self.nodes` has only the names. The Node objects are needed too, since a node's driver can change the wording.
        nodes = [piece.node for piece in self.selection.pieces]
        return self.step.naming_service(self.selection.line or self.step.fault.line_on(self.nodes, nodes))

    @property
    def is_beside_leader(self) -> bool:
        """Tells whether the fault is aimed at the nodes on the host of the target's leader."""
        return bool(blast_radius.most_beside_leader(self.step.fault.nodes))

    def follows(self, other: "FaultWindow") -> bool:
        """Returns whether, according to the plan, the other window is over when this one starts."""
        # A fault that begins during another one follows only earlier repeats of itself.
        if self.outer and other.step is not self.step:
            return False
        return other.start + other.planned <= self.start + 1e-6

    def begins_with(self, other: "FaultWindow") -> bool:
        """Returns whether, according to the plan, both windows begin at the same time."""
        return not (self.held or other.held) and abs(self.start - other.start) < 1e-6

    @property
    def took_effect_at(self) -> int | None:
        """Returns when the fault was in effect on all its nodes, in monotonic ns, or None until it is active."""
        if self.state in ("planned", "injecting"):
            return None
        return self.ends - int(self.seconds * 1e9) if self.step.fault.takes_effect_last else self.injected_at

    def begin_later(self, seconds: float) -> None:
        """Moves the injection time by the `seconds` that the fault needed to take effect, so that no figure includes them."""
        if self.injected_at and self.due:
            self.injected_at += int(seconds * 1e9)
            self.due += int(seconds * 1e9)

    def end_now(self) -> None:
        """Ends the fault ahead of its time: its rollback is due now, and its durations are cut to the time so far."""
        self.ends = now_ns()
        injection_began = self.injected_at or self.ends
        self.seconds = self.planned = (self.ends - injection_began) / 1e9
        active_on_all_nodes = max((sampler.began for sampler in self.samplers), default=injection_began)
        self.active_for = float(f"{(self.ends - active_on_all_nodes) / 1e9:.3g}")  # three significant digits

    @property
    def _expected_seconds(self) -> float:
        """The seconds for which the fault should have been in effect: as planned, or `active_for` if it was ended early."""
        return self.planned if self.active_for is None else self.active_for

    @property
    def outer_windows(self) -> list["FaultWindow"]:
        """All windows during which this one begins, from the innermost to the outermost."""
        return [self.outer, *self.outer.outer_windows] if self.outer else []

    @property
    def awaits_outer(self) -> bool:
        """Tells whether this fault's rollback must wait for that of an outer fault, during which it began."""
        must_end_last = self.step.fault.outlasts
        return must_end_last and any(w.state in ("active", "healing") for w in self.outer_windows)

    def follow_outer(self) -> None:
        """Ends the outer faults, during which this one began, once it no longer needs them or its own time is up.

        For example, a cold start needs its dependency down only until the new process has tried to call it.
        """
        outer_hits = self.outer.hits if self.outer else None
        fault, is_outer_over = self.step.fault, not self.awaits_outer
        may_end = [fault.follow_outer(r.captured, outer_hits, is_over=is_outer_over) for r in self.records]
        if all(may_end) or now_ns() >= self.ends:
            for outer in self.outer_windows:
                is_extended_by_user = outer.seconds != outer.planned
                if outer.state == "active" and not is_extended_by_user:
                    outer.end_now()

    @property
    def observed(self) -> dict[str, dict[str, Any]]:
        """Returns what the fault has noted about each node for the analysis."""
        return {r.node_name: dict(r.captured["observed"]) for r in self.records if r.captured.get("observed")}

    @property
    def has_effect(self) -> bool:
        """Tells whether the measurements so far show that the fault took effect on every node, and strongly enough for a test."""
        return bool(self.effect) and not self.shortfall and not any(s.never_held for s in self.samplers)

    @property
    def hits(self) -> int | None:
        """The number of requests, connections or packets that the fault has hit, or None if it counts none."""
        return self._total_effect.hits

    @property
    def connections_hit(self) -> int:
        """The number of connections that the fault has hit, or 0 if any count is an estimate."""
        figures = (sampler.figure for sampler in self.samplers if sampler.figure)
        hits = sum(figure.hits or 0 for figure in figures if figure.unit == "connection")
        return 0 if self._total_effect.estimated else hits

    @property
    def mechanism(self) -> str:
        """The names of the mechanisms that have injected the fault, as far as its samples tell."""
        return ", ".join(sorted({s.figure.mechanism for s in self.samplers if s.figure} - {""}))

    @property
    def hit_nothing(self) -> bool:
        """Tells whether a fault that is allowed to miss (`may_miss`) found nothing to hit on any node."""
        # The text is compared, since a remote host reports this case only as that fixed text.
        return self.effect == open_connections.NOTHING_TO_HIT

    @property
    def samplers(self) -> list[Sampler]:
        """The samplers of this fault. Each measures the fault's effect on one node."""
        return [self.looks[record.id] for record in self.records if record.id in self.looks]

    @property
    def effect(self) -> str:
        """The measured effect in words, by node where the nodes differ. It is "" if nothing was measured."""
        if not any(sampler.text for sampler in self.samplers):
            return ""
        figures = [(sampler.node, sampler.text or "not measured") for sampler in self._samplers_without_count]
        return "; ".join(filter(None, [self._total_effect.text, self._text_by_node(figures)]))

    @property
    def shortfall(self) -> str:
        """The measured effect in words, such as `hit 0 requests`, where it was too small for a test. Otherwise it is ""."""
        if not self._total_effect.enough:
            return Reason(self._total_effect.text, Cause.NO_HITS)
        return self._text_by_node(
            [(s.node, s.shortfall) for s in self._samplers_without_count if s.shortfall]
        )

    @property
    def _total_effect(self) -> Effect:
        """The hits on all nodes and links added up, so that an idle one among them does not spoil the test."""
        return Effect.total(s.figure for s in self.samplers if s.figure) or Effect(holds=None)

    @property
    def _samplers_without_count(self) -> list[Sampler]:
        """The samplers of the nodes on which the fault's effect was not measured as a number of hits."""
        return [s for s in self.samplers if s.figure is None or s.figure.hits is None]

    @property
    def why_missed(self) -> str:
        """Says which nodes a sequential fault did not reach, and why."""
        if self.stopped_because:
            return f"stopped before {join(self.missed)}, because {self.stopped_because}"
        return f"too short for {join(self.missed)}"

    def why_not_held(self) -> str:
        """Returns why the fault was not in place for long enough on every node, or "" if it was."""
        if unaffected := [sampler.node for sampler in self.samplers if sampler.never_held]:
            return Reason(f"no effect on {join(list(dict.fromkeys(unaffected)))}", Cause.NEVER_ACTIVE)
        # A fault has leaked if traffic got through although the fault was in place.
        if leaks := [why for s in self.samplers if (why := s.why_leaked(self.ends, self._expected_seconds))]:
            return Reason(leaks[0], Cause.LEAKED)
        if self.missed:
            return self.why_missed
        reasons = [
            (sampler.node, sampler.why_too_short(self.ends, self._expected_seconds))
            for sampler in self.samplers
        ]
        is_cut = any(cause_of(why) is Cause.CUT_SHORT for _, why in reasons)
        text = self._text_by_node([(node, why) for node, why in reasons if why])
        return Reason(text, Cause.CUT_SHORT) if is_cut else text

    @property
    def early_end(self) -> str:
        """Says on which nodes the fault ended before its time, and when. It is "" if it did on none."""
        duration_is_only_a_limit = self.step.fault.outlasts
        if duration_is_only_a_limit and all(self.lasted.values()):
            return ""
        texts = [
            (node, ended_early(time_in_effect, self._expected_seconds) if time_in_effect else "no effect")
            for node, time_in_effect in self.lasted.items()
        ]
        return self._text_by_node(texts)

    def _text_by_node(self, texts: list[tuple[str, str]]) -> str:
        """Joins pairs of a node and a text into one text, which names the nodes only if their texts differ."""
        has_one_text = len({text for _, text in texts}) == 1
        covers_all_nodes = {node for node, _ in texts} >= set(self.nodes)
        if has_one_text and covers_all_nodes:
            return texts[0][1]
        return "; ".join(group_by_text(texts))

    def healed_at(self) -> int | None:
        """Returns when the last node's rollback was verified, in monotonic ns, or None if that is unknown."""
        return max((h.at for h in self._rollbacks() if h.record.healed_at is not None), default=None)

    @property
    def own_wait(self) -> float:
        """The most seconds that a rollback waited in vain for a supervisor, such as systemd, to start a node again."""
        return max((healed.own_wait for healed in self._rollbacks()), default=0.0)

    @property
    def rollback_times(self) -> dict[str, int]:
        """When the fault was removed from the last node (`lifted_at`), and when the last node was restarted (`restarted_at`).

        A time that is unknown is left out. So are both if the rollback had to be repeated.
        """
        healed = [] if self.healed_again else self._rollbacks()
        times = {
            "lifted_at": [each.lifted_at for each in healed if each.lifted_at],
            "restarted_at": [each.restarted_at for each in healed if each.restarted_at],
        }
        return {name: max(moments) for name, moments in times.items() if moments}

    @property
    def restored(self) -> list[str]:
        """Returns the nodes that could not start with the files that the fault left, and got their earlier files back."""
        return [
            healed.record.node_name for healed in self._rollbacks() if healed.record.captured.get("restored")
        ]

    @property
    def demoted(self) -> list[str]:
        """Returns the nodes that stayed a second leader until the rollback demoted them."""
        return [
            healed.record.node_name for healed in self._rollbacks() if healed.record.captured.get("demoted")
        ]

    @property
    def not_clean(self) -> set[str]:
        """The ids of the undo records whose rollback this run could not verify. Later retries don't count."""
        return {healed.record.id for healed in self._rollbacks() if healed.state != "clean"}

    @property
    def unanswered(self) -> set[str]:
        """Returns the IDs of the records whose host did not answer at the rollback. That host rolls back by itself."""
        unverified = (healed.record for healed in self._rollbacks() if healed.state == "unverified")
        return {record.id for record in unverified if is_remote(record)}

    def _rollbacks(self) -> list[Healed]:
        """Returns the result of each node's rollback that has finished without an error."""
        results = [future.result() for future in self.work if future.done() and not future.exception()]
        return [result for result in results if isinstance(result, Healed)]
