"""The process that performs the journeys of a run, in an open loop: a pass begins when it is due.

    python -m engine.run.child_processes.journey_generator     (its spec is the first line of its standard input)

A pass is one execution of a journey, and an effect is a data check that lists what passes have written.
The process writes the files of `engine.journeys.recorded`. It says `ready` when each journey has succeeded and each effect has
listed that pass. When the run is over it waits for the open passes, reads the effects, and says `done`. The end of its input
ends it at once.
"""

import asyncio
import contextlib
import os
import sys
import traceback
from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import orjson

from engine import state as files
from engine.errors import EngineError, TimedOut
from engine.experiment import Pace
from engine.experiment import journeys as documents
from engine.journeys import RATE, Journey, later_look, recorded
from engine.journeys.held_jobs import HeldJobs
from engine.journeys.passes import brakes, burst_log, trails
from engine.journeys.player import Pass, Progress
from engine.journeys.recorded import ACKNOWLEDGED, HELD_BACK, UNMEASURED, RequestCost
from engine.journeys.sending import User
from engine.proxy import file_limit
from engine.records import samples
from engine.records.samples import Status, Writer
from engine.run.child_processes.journey_first_passes import FirstPasses
from engine.run.child_processes.journey_orders import JourneyOrder, SweepOrder
from engine.run.child_processes.journey_track import Track
from engine.run.child_processes.observer_specs import JourneysSpec
from engine.run.child_processes.parent_pipe import ParentPipe, give_up, tell_parent
from engine.run.child_processes.ticker import LEAD_IN_NS, Ticker
from engine.run.injection.burst import sending
from engine.run.injection.closed_loop import loop
from engine.run.injection.resend import Resender
from engine.runtime.clock import NS, now_ns
from engine.runtime.garbage import keep_pauses_short
from engine.target import Target, TargetDocument
from engine.wire.silence import Server, write_blind_spot

if TYPE_CHECKING:
    from engine.run.injection.call_sweep.sweep import Sweep

FLUSH_INTERVAL = 0.05  # seconds
MAX_STALL_NS = NS // 4  # after a longer stall of this process, a pass measures this host, not the service
MAX_TURNS_NS = NS // 2  # within which each journey begins its first pass
JUST_SENT_NS = NS  # the first fault does not wait for the effects of passes that ended so recently
RESEND_TIMEOUT = 20.0  # seconds for sending failed passes again
HURRY_TIMEOUT = 3.0  # seconds for the open passes of a run that ends early, and again for its effects


class JourneyGenerator:
    """Sends the passes of all journeys. Create it inside a running loop. Raises Refused for a missing secret or service.

    With `state`, logins are kept there. `reset` are the services to which chaosboard has reset connections.
    """

    def __init__(
        self,
        journeys: Sequence[Journey],
        services: Sequence[Target],
        directory: Path,
        rate_factor: float = 1.0,
        pace: Pace | None = None,
        secrets_pipe: int | None = None,
        *,
        state: Path | None = None,
        reset: Sequence[str] = (),
    ) -> None:
        self._directory = directory
        self._services = services
        self._held_jobs = HeldJobs(services)
        self._rate_factor = rate_factor
        self._tickers: list[Ticker] = []
        self._tracks = [
            Track(i, journey, services, directory, secrets_pipe, state) for i, journey in enumerate(journeys)
        ]
        self._engage_brakes()
        self._pace = pace
        self._first_passes = FirstPasses(self._tracks, directory, pace, reset, self._unmeasured_pass)
        speed = loop.MAX_SPEED_UP if pace and pace.closed_loop else 1
        self._resenders = {
            track: Resender(track, directory, speed) for track in self._tracks if pace and track.effects
        }
        for reader in (reader for track in self._tracks for reader in track.readers):
            reader.waits_for_limits = pace is not None
            if pace and pace.max_rate:  # more would make its health checks time out
                reader.at_once = 1
        self._writer = Writer(directory / recorded.PASSES, directory / recorded.ERRORS)
        self._loop = asyncio.get_running_loop()
        self._open: dict[asyncio.Task[Pass], int] = {}  # the passes under way, and when each was due
        self._last_ran_at = now_ns()  # monotonic ns
        self._stalled_ns = 0  # for which this process has not run, in all
        self._gaps: list[tuple[int, int]] = []  # times without passes that are not written yet
        self._rolled_back_at: int | None = None  # set by `JourneyProcess.ask_to_stop`
        self._is_in_a_hurry = False
        self._is_paused = False
        self._bursts: list[sending.Burst] = []
        self._closed_loop = loop.ClosedLoop(self._tracks, self._extra_pass, self._is_busy)
        self._early_reading: asyncio.Task[None] | None = None
        self._sweep: Sweep | None = None
        self._sweeping: asyncio.Task[None] | None = None

    def _engage_brakes(self) -> None:
        """Lets the journeys hold requests back while a server answers nothing.

        A surge or a rate above the default is load that the user has asked for, so it is never held back.
        """
        servers: brakes.Servers = defaultdict(Server)
        for player in (track.player for track in self._tracks):
            if self._rate_factor <= 1 and player.journey.rate <= RATE:
                note = partial(write_blind_spot, self._directory, player.journey.name)
                player.context.brakes.engage(servers, note)

    def await_redelivery(self, seconds: float) -> None:
        """Has the effects wait for `seconds` after the rollback, in which a broker may deliver messages again."""
        for effect in (effect for track in self._tracks for effect in track.effects):
            effect.redelivery = seconds

    def prepare_sweep(self, state: Path, relay: int | None = None) -> None:
        """Prepares a run that fails each outgoing call in turn. `relay` leads to other hosts.

        The import is late, since it loads the drivers, which no other run needs in this process.
        """
        from engine.run.injection.call_sweep.sweep import Sweep

        is_slowed = bool(self._pace and self._pace.max_rate)
        self._sweep = Sweep(self._tracks, self._directory, state, is_slowed=is_slowed, relay=relay)

    def follow(self, message: JourneyOrder | TargetDocument) -> None:
        """Carries out an order of the runner, or takes note of a service whose nodes have moved."""
        if "name" in message:
            for track in self._tracks:
                track.player.sites.follow(Target.from_dict(message))
        elif "rolled_back" in message:
            self._rolled_back_at = message["rolled_back"]
            self.await_redelivery(message.get("redelivery", 0.0))
        elif "hurry" in message:
            self._is_in_a_hurry = True
        elif "read_early" in message:
            self._early_reading = self._loop.create_task(self._read_early())
        elif "follow_effects" in message:
            for track in self._tracks:
                track.follow_effects(with_requests=message["follow_effects"] == "all")
        elif "each_call" in message:
            self._sweeping = self._loop.create_task(self._sweep_step(message["each_call"]))
        elif "stop_sweep" in message and self._sweep:
            self._sweep.stop(message["stop_sweep"])
        elif "rate_factor" in message:
            self._rate_factor = message["rate_factor"]
            self._start_tickers()
        elif "faults_changed" in message:
            for track in self._tracks:
                track.failures.faults_changed(message["faults_changed"])
                track.answers.faults_changed()
                track.player.context.brakes.ease()
            for resender in self._resenders.values():
                resender.faults_changed(message["faults_changed"])
        elif "faults_begin" in message:
            for track in self._tracks:
                track.player.sites.is_calm = False
        elif "burst" in message:
            self._switch_burst(message["burst"])
        elif "closed_loop" in message:
            self._closed_loop.switch(message["closed_loop"])
        elif "paused" in message:
            self._is_paused = message["paused"]
        elif "patient" in message:
            for track in self._tracks:
                track.player.context.patience.switch(on=message["patient"])
        else:
            raise ValueError(
                f"The journey generator received an unknown command with the keys {sorted(message)}."
            )

    async def run(self) -> None:
        """Sends passes until the run is over, and then reads the effects. Raises EngineError if the first passes fail."""
        if any(track.effects for track in self._tracks):
            await self._held_jobs.note_older()
        await self._first_passes.run()
        self._save_state()
        keep_pauses_short()
        self._last_ran_at = now_ns()
        self._start_tickers()
        tell_parent("ready")
        while self._rolled_back_at is None:
            await asyncio.sleep(FLUSH_INTERVAL)  # the runner follows the files
            next_due = [ticker.next for ticker in self._tickers]
            next_due += [now_ns()] if self._pace and self._pace.closed_loop else []
            self._flush(min([*self._open.values(), *next_due]))
        for ticker in self._tickers:
            ticker.stop()
        self._switch_burst("")
        self._closed_loop.stop()
        if self._sweeping:  # it still runs if the run was aborted
            self._sweeping.cancel()
        await self._finish(self._rolled_back_at)
        self._first_passes.save_logins()  # with the cookies that the application has renewed

    async def _read_early(self) -> None:
        """Records what the effects list before the first fault, and says `listed`.

        The reading delays the open passes. They get as long again to end, so that no fault is blamed for their delay.
        """
        passes, began = samples.load(self._directory / recorded.PASSES), now_ns()
        passes = passes[passes["scheduled"] + passes["latency"] < began - JUST_SENT_NS]
        readings = (
            effect.read_early(
                recorded.early_file(self._directory, track.number, i),
                recorded.acknowledged_passes(passes, track.number, track.marks).tolist(),
            )
            for track in self._tracks
            for i, effect in enumerate(track.effects)
        )
        await asyncio.gather(*readings, return_exceptions=True)  # the analysis can do without them
        if self._open:
            await asyncio.wait(self._open, timeout=(now_ns() - began) / NS)
        tell_parent("listed")

    def _switch_burst(self, kind: str) -> None:
        """Stops all bursts, and starts one of this `kind` for each journey. An empty `kind` starts none.

        The passes of a burst of jobs count only for the effects, so they change no figure about users.
        """
        for burst in self._bursts:
            burst.stop()
        for track in self._tracks:
            journey = track.player.journey
            if kind == burst_log.REQUESTS:
                send, effects = partial(self._extra_pass, track), {}
            elif kind == burst_log.JOBS and journey.effects:
                send = partial(self._unmeasured_pass, track)
                effects = {e.name: watch for e, watch in zip(journey.effects, track.effects, strict=True)}
            else:
                continue
            self._bursts.append(sending.Burst(journey.name, send, effects, self._directory))

    async def _extra_pass(self, track: Track) -> tuple[int, Pass]:
        """Performs a pass that counts like a scheduled one. Returns its number and its outcome."""
        due = track.unique_now()
        task = self._loop.create_task(self._measured_pass(track, due))
        self._open[task] = due
        return track.marks.number(due), await task

    def _is_busy(self) -> bool:
        return self._is_paused or bool(self._open)

    async def _sweep_step(self, order: SweepOrder) -> None:
        """Performs one step of failing each call in turn, and says `through`. An error ends the process."""
        assert self._sweep
        try:
            if "drain" in order:
                await asyncio.gather(*self._open)
            elif "connect" in order:
                await self._sweep.connect(order["connect"])
            else:
                await self._sweep.run(order["run"])
        except Exception:  # the runner would wait in vain
            traceback.print_exc()
            os._exit(1)
        tell_parent("through")

    def _start_tickers(self) -> None:
        """Schedules each journey at its current rate.

        The journeys take turns, so that the outgoing calls of a quick pass can be told from those of the others.
        """
        for ticker in self._tickers:
            ticker.stop()
        intervals = [round(NS / (track.player.journey.rate * self._rate_factor)) for track in self._tracks]
        first, offset = now_ns() + LEAD_IN_NS, min(*intervals, MAX_TURNS_NS) // len(intervals)
        self._tickers = [
            Ticker(first + track.number * offset, interval, partial(self._begin_due_pass, track))
            for track, interval in zip(self._tracks, intervals, strict=True)
        ]

    async def _unmeasured_pass(self, track: Track, user: User | None = None) -> tuple[int, Pass]:
        """Performs a pass that counts only for the effects. Returns its number and its outcome."""
        due = track.unique_now()
        mark = track.marks.mark(track.marks.number(due))
        trail = trails.Trail(trails.trace_id_of(mark), steps=[])
        outcome = await track.player.play(mark, user, trail)
        self._record(track, due, took := now_ns() - due, outcome, UNMEASURED)
        if outcome.ok and took / NS < track.quickest:
            track.quickest = took / NS
            track.costs = [
                RequestCost(step.line, round(sent.answer.took / NS, 6), len(sent.answer.body))
                for step, sent in zip(track.player.journey.steps, trail.steps or (), strict=False)
                if sent.answer
            ]
        return track.marks.number(due), outcome

    def _begin_due_pass(self, track: Track, scheduled: int) -> None:
        """Starts the pass that was due at `scheduled`.

        Passes that fell due while this process was stalled become a gap: all at once, they would overload the service.
        """
        if self._is_paused or self._closed_loop.is_sending:
            return
        if self._now_noting_stalls() - scheduled <= MAX_STALL_NS:
            self._open[self._loop.create_task(self._measured_pass(track, scheduled))] = scheduled
        elif not self._gaps or scheduled > self._gaps[-1][1]:
            self._gaps.append((scheduled, self._last_ran_at - MAX_STALL_NS))

    async def _measured_pass(self, track: Track, scheduled: int) -> Pass:
        """Performs a pass, and records its outcome and its time from when it was due. Keeps the evidence of a failure."""
        stalled_before = self._stalled_ns
        mark = track.marks.mark(track.marks.number(scheduled))
        trail = trails.Trail(trails.trace_id_of(mark), steps=[] if track.answers.takes(scheduled) else None)
        outcome = await track.player.play(mark, trail=trail, progress=(progress := Progress()))
        took = self._now_noting_stalls() - scheduled
        was_stalled = 2 * (self._stalled_ns - stalled_before) > took and outcome.status is not Status.BAD
        is_unsent = outcome.status is Status.TIMEOUT and not trail.request
        flags = (UNMEASURED if was_stalled else 0) | (HELD_BACK if is_unsent else 0)
        self._record(track, scheduled, took, outcome, flags)
        del self._open[asyncio.current_task()]  # type: ignore[arg-type]  # this runs in a task
        self._closed_loop.note(track, scheduled, took, outcome)
        if trail.steps:
            track.answers.add(scheduled, scheduled + took, trail.steps)
            trail.steps = None
        track.failures.note_blame(scheduled, scheduled + took, outcome, trail)
        if not (outcome.ok or was_stalled or is_unsent):
            if track in self._resenders:
                self._resenders[track].add(scheduled, outcome, trail, progress)
            track.failures.add(scheduled, scheduled + took, outcome, trail)
        return outcome

    def _record(self, track: Track, due: int, took: int, outcome: Pass, flags: int) -> None:
        """Adds a pass to the file of passes. `due` and `took` are in ns."""
        flags |= outcome.request | (ACKNOWLEDGED if outcome.acknowledged else 0)
        self._writer.add(due, took, track.number, flags, outcome.status, outcome.error)
        for effect in track.effects if outcome.acknowledged else ():
            effect.expect(track.marks.number(due))

    def _now_noting_stalls(self) -> int:
        """Returns the time in monotonic ns, and notes a gap if this process has not run for more than MAX_STALL_NS."""
        before, self._last_ran_at = self._last_ran_at, now_ns()
        if self._last_ran_at - before > MAX_STALL_NS:
            self._stalled_ns += self._last_ran_at - before
            self._gaps.append((before, self._last_ran_at))
        return self._last_ran_at

    def _flush(self, complete_before: int) -> None:
        """Writes the new gaps and passes, and notes that all passes due before `complete_before` are in the file."""
        self._now_noting_stalls()
        if self._gaps:
            gaps, self._gaps = self._gaps, []
            with (self._directory / recorded.STALLS).open("ab") as file:
                file.writelines(orjson.dumps({"from": start, "to": end}) + b"\n" for start, end in gaps)
        self._writer.flush(complete_before)

    async def _finish(self, rolled_back: int) -> None:
        """Waits for the open passes and reads the effects. Unless the run is in a hurry, it then sends failed passes again."""
        await self._wait_for(asyncio.gather(*self._open, *(burst.task for burst in self._bursts)))
        self._flush(now_ns())
        passes = samples.load(self._directory / recorded.PASSES)
        readings = [
            track.read_effects(recorded.acknowledged_passes(passes, track.number, track.marks), rolled_back)
            for track in self._tracks
        ]
        since = now_ns()
        await self._wait_for(asyncio.gather(*readings))
        if not self._is_in_a_hurry:
            failed = {
                track: recorded.failed_passes(passes, track.number, track.marks) for track in self._tracks
            }
            await self._wait_for(
                asyncio.gather(*(track.settle_effects(failed[track], since) for track in failed))
            )
            await self._wait_for(self._loop.create_task(self._prepare_later_look()))
        self._save_state()
        if not self._is_in_a_hurry:
            await self._wait_for(self._loop.create_task(self._resend()))

    async def _prepare_later_look(self) -> None:
        """If test IDs are missing, notes whether a queue still holds jobs, and saves what a later check needs."""
        lacking = [
            watch
            for track in self._tracks
            for i, (effect, watch) in enumerate(zip(track.player.journey.effects, track.effects, strict=True))
            if not effect.may_be_lost
            and len(later_look.missing_passes(self._directory, track.number, i, track.state()))
        ]
        if not lacking or self._sweep or self._is_in_a_hurry:
            return
        held = await self._held_jobs.count()
        for watch in lacking:
            watch.state["held"] = held
        with contextlib.suppress(OSError):
            later_look.prepare(self._directory, self._services, [track.player for track in self._tracks])

    async def _resend(self) -> None:
        """Sends failed passes again, as a user would, for at most RESEND_TIMEOUT."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(RESEND_TIMEOUT):
                await asyncio.gather(*(resender.run() for resender in self._resenders.values()))

    async def _wait_for(self, work: "asyncio.Future[Any]") -> None:
        """Waits until `work` is done. Once the run is in a hurry, it cancels the work after HURRY_TIMEOUT."""
        left = HURRY_TIMEOUT
        while not work.done() and left > 0:
            await asyncio.wait([work], timeout=FLUSH_INTERVAL)
            self._now_noting_stalls()
            if self._is_in_a_hurry:
                left -= FLUSH_INTERVAL
        if work.done():
            work.result()
        else:
            work.cancel()
            await asyncio.wait([work], timeout=HURRY_TIMEOUT)

    def _save_state(self) -> None:
        """Writes what the analysis needs to know of each journey and its effects."""
        with contextlib.suppress(OSError):  # on a full disk the analysis finds no evidence, and says so
            files.write(self._directory / recorded.JOURNEYS, [track.state() for track in self._tracks])
            self._first_passes.save_own_load()


async def main(pipe: ParentPipe, spec: JourneysSpec) -> None:
    """Runs the journeys that `spec` describes, and ends the process."""
    file_limit.raise_limit()
    services = [Target.from_dict(service) for service in (spec["target"], *spec["services"])]
    journeys = [documents.read(journey) for journey in spec["journeys"]]
    pace = Pace(**fields) if (fields := spec.get("pace")) else None
    generator = JourneyGenerator(
        journeys,
        services,
        Path(spec["directory"]),
        spec.get("rate_factor", 1.0),
        pace,
        spec.get("secrets_pipe"),
        state=Path(kept_in) if (kept_in := spec.get("logins")) else None,
        reset=spec.get("reset", ()),
    )
    generator.await_redelivery(spec.get("redelivery", 0.0))
    if state := spec.get("each_call"):
        generator.prepare_sweep(Path(state), spec.get("relay"))
    pipe.ending(generator.follow).add_done_callback(lambda _: os._exit(0))
    try:
        await generator.run()
    except TimedOut as error:  # in the form that `give_up` prints
        print(f"journey generator: {error.message}\n{error.remedy}", file=sys.stderr, flush=True)
        os._exit(os.EX_TEMPFAIL)
    except EngineError as error:
        print(f"journey generator: {error}", file=sys.stderr, flush=True)
        os._exit(1)  # at once, before other journeys try again
    tell_parent("done")
    os._exit(0)  # whatever is still open belongs to nodes that do not answer


if __name__ == "__main__":
    import uvloop

    try:
        pipe = ParentPipe()
        uvloop.run(main(pipe, pipe.read_spec()))
    except EngineError as error:
        give_up("journey generator", error)
