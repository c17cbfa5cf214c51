"""Measures the effect of an active fault on one node, and says whether that is enough for a test."""

import threading
import time
from collections.abc import Callable

from engine.faults import Fault
from engine.formats.text import limit, seconds
from engine.records.causes import Cause, Reason
from engine.runtime.clock import now_ns
from engine.target.capabilities import Effect

MIN_SAMPLES = 4  # that even a short fault gets
MIN_INTERVAL = 0.02  # seconds
LAST_SAMPLE_TIMEOUT = 0.25  # seconds that a rollback waits for the last sample
PROOF_TIMEOUT = 1.5  # seconds that it waits instead, if no sample has shown enough of an effect
MAX_INJECTION = 3.0  # seconds of its duration that the injection may take without counting against a fault
MAX_SILENCE = 5.0  # seconds for which the last sample stands for those that failed after it


class Sampler:
    """Calls `measure` in a thread of its own, from now until `finish` or `stop`; `planned` is the fault's duration.

    A sample stands for the time since the one before it. Samples that measured nothing are skipped.
    """

    def __init__(self, fault: Fault, node: str, planned: float, measure: Callable[[], Effect]) -> None:
        self.node = node
        self.figure: Effect | None = None  # the last sample that says what the fault did
        self.ended_after: float | None = None  # seconds, if the fault ended before its time
        self.absent: tuple[int, int] | None = None  # monotonic ns between which the victim was surely down
        self._has_returned = False
        self._fault = fault
        self._measure = measure
        self._interval = max(MIN_INTERVAL, min(fault.sample_interval, planned / MIN_SAMPLES))
        self.began = self._sampled_at = now_ns()
        self._held_seconds = 0.0  # for which the fault was in place, in all
        self._still_holds = False
        self._is_interrupted = False
        self._first_leak: Effect | None = None  # the first sample in which traffic got past the fault
        self._stopped_at: int | None = None  # monotonic ns
        self._deadline = 0.0  # for the last sample, in monotonic seconds
        self._lock = threading.Lock()
        self._finishing = threading.Event()
        self._thread = threading.Thread(target=self._sample_until_stopped, name="sampler", daemon=True)
        self._thread.start()

    def _sample_until_stopped(self) -> None:
        while self._stopped_at is None and self.ended_after is None:
            last, asked_at = self._finishing.is_set(), now_ns()
            try:
                effect = self._measure()
            except Exception:  # a defect in a fault's measurement must not end the run
                effect = Effect(None)
            with self._lock:
                if effect.holds is not None and self._stopped_at is None:
                    self._add_sample(effect)
                    self._note_absence(effect, asked_at)
            if last:
                return
            self._finishing.wait(self._interval)

    def _add_sample(self, effect: Effect) -> None:
        """Takes one measurement into account: updates the figure and the time in place, and notices an early end."""
        now = now_ns()
        has_stopped = self._fault.continuous and self._still_holds and not effect.holds
        ended = effect.ended or effect.interrupted or has_stopped
        self._is_interrupted = effect.interrupted
        if effect.leaked and not self._first_leak:
            self._first_leak = effect
        if effect.holds or effect.ended or not self._held_seconds:
            self.figure = effect if effect.text or not self._held_seconds else self.figure
        if effect.holds:
            self._held_seconds += (now - self._sampled_at) / 1e9
        elif ended:  # at an unknown moment since the sample before
            self._held_seconds += min((now - self._sampled_at) / 1e9, MAX_SILENCE)
        if ended:
            self.ended_after = (now - self.began) / 1e9
        self._still_holds, self._sampled_at = bool(effect.holds), now

    def _note_absence(self, effect: Effect, asked_at: int) -> None:
        """Starts or extends `absent`, the first period in which the node was certainly down."""
        if not effect.absent:
            self._has_returned = self.absent is not None
        elif not self._has_returned:
            self.absent = self.absent[0] if self.absent else now_ns(), asked_at

    def ask_last(self) -> None:
        """Starts the last sample before the rollback."""
        proven = self._held_seconds and self.figure and self.figure.enough
        self._deadline = time.monotonic() + (LAST_SAMPLE_TIMEOUT if proven else PROOF_TIMEOUT)
        self._finishing.set()

    def finish(self) -> None:
        """Waits a short time for the sample that `ask_last` has started, and then stops."""
        self._thread.join(max(0.0, self._deadline - time.monotonic()))
        self.stop()

    def stop(self) -> None:
        """Discards all later samples, since they would measure the rollback."""
        with self._lock:
            self._stopped_at = self._stopped_at or now_ns()
        self._finishing.set()

    def end(self) -> None:
        """Notes that the warden or a user has rolled the fault back."""
        self.stop()
        self._is_interrupted = False  # a sample may have seen that rollback
        self.ended_after = self.ended_after or (now_ns() - self.began) / 1e9

    @property
    def never_held(self) -> bool:
        """Tells whether there are samples, and none of them found the fault in place."""
        return self.figure is not None and not self._held_seconds

    @property
    def text(self) -> str:
        """Returns the measured effect in words, or "" if nothing was measured."""
        if self.figure is None:
            return ""
        return self.figure.text or ("in effect" if self._held_seconds else "no effect")

    @property
    def shortfall(self) -> str:
        """Returns the figure of a fault that was in place but did too little, such as `hit 0 requests`, or ""."""
        if not self.figure or not self._held_seconds or self.figure.enough:
            return ""
        return Reason(self.text, Cause.UNREAD if self.figure.unread else Cause.OTHER)

    def why_leaked(self, ends: int, planned: float) -> str:
        """Returns a description of the traffic that got past the fault, or "" if none did."""
        if not self._first_leak:
            return ""
        return self._first_leak.text or self.why_too_short(ends, planned)

    def why_too_short(self, ends: int, planned: float) -> str:
        """Returns why the fault was in place too briefly, or "" if it was long enough or never in place.

        `ends` is its planned end in monotonic ns, and `planned` its duration in seconds.
        """
        if self._is_interrupted and self.ended_after and self._sampled_at < ends:
            return ended_early(
                self.ended_after, planned
            )  # even near its end, since the service recovered by accident
        silence = ((self._stopped_at or now_ns()) - self._sampled_at) / 1e9
        held = self._held_seconds + (min(silence, MAX_SILENCE) if self._still_holds else 0.0)
        if self.figure is None:  # nothing was measured, so only a rollback by the warden or a user is known
            held = self.ended_after or 0.0
        span = (ends - self.began) / 1e9
        if self._fault.continuous:
            span = max(span, planned - MAX_INJECTION)
        if not held or self._fault.is_tested(held, span) or (self.figure and self.figure.countered):
            return ""
        if self.ended_after is not None:
            return ended_early(self.ended_after, planned)
        if self._still_holds and silence > MAX_SILENCE:
            measured = _seconds_of_planned((self._sampled_at - self.began) / 1e9, planned)
            return Reason(f"not measured after {measured}", Cause.CUT_SHORT)
        cause = Cause.CUT_SHORT if self._fault.continuous else Cause.OTHER
        return Reason(f"in effect for {_seconds_of_planned(held, planned)}", cause)


def ended_early(lasted: float, planned: float) -> str:
    """Returns the reason for a fault that ended after `lasted` of its `planned` seconds."""
    return Reason(f"ended after {seconds(lasted)} instead of {limit(planned, 'duration')}", Cause.CUT_SHORT)


def _seconds_of_planned(part: float, planned: float) -> str:
    return f"{seconds(part)} of {limit(planned, 'duration')}"
