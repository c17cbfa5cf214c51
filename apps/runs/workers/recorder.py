"""Stores the events of a run in the database and sends them to the browsers, without delaying the engine.

One thread writes all events that came since its last batch, so a slow database only makes batches larger.
That thread also stores the run's heartbeat. The engine waits for the database only before an injection.
"""

import logging
import threading
import time
from types import TracebackType

from django.db import DatabaseError, connection

from apps.runs import transitions
from apps.runs.controls import interventions
from apps.runs.injections import state_directory
from apps.runs.models import Run
from apps.runs.transitions import Lost
from apps.runs.workers import worker_shutdown
from engine import state as files
from engine.errors import Refused
from engine.records.ending import StopReason
from engine.records.events import Event
from engine.run.interventions import Intervention, Note

HEARTBEAT_INTERVAL = 0.5  # seconds
BATCH_INTERVAL = 0.1  # seconds between two batches, at least
STORE_TIMEOUT = 5.0  # seconds to wait for the database before an injection is refused
CLOSE_TIMEOUT = 60.0  # seconds to wait for the database at the end; then the reaper stores what is missing
TAKEN_OVER = "another process has taken the run over"

log = logging.getLogger(__name__)


class Recorder:
    """Connects one run of the engine to the database. Its thread runs for the length of a `with` block.

    `engine.run.runner.run` takes the recorder as `emit`, and its methods as `stop` and `interventions`.
    `after` is the number of the last event that is already stored.
    """

    def __init__(self, run: Run, *, after: int = 0) -> None:
        self.run = run
        self.last = after  # number of the last event from the engine
        self.stored = after  # number of the last event in the database
        self.held_back: list[Event] = []  # the verdict and later events, which are stored with the result
        self.lost: Lost | None = None
        self._stop_reason = ""
        self._pending: list[Event] = []
        self._interventions: list[Intervention] = []
        self._is_published = True  # whether the browsers got the last batch
        self._polled_at = 0.0  # monotonic time of the last query for interventions
        self._is_engine_waiting = False
        self._closing = False
        self._changed = threading.Condition()
        self._thread = threading.Thread(
            target=self._write_until_closed, name=f"recorder of {run.pk}", daemon=True
        )

    def __enter__(self) -> "Recorder":
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Waits for the thread to store the pending events. After a timeout, the periodic upkeep stores them later."""
        with self._changed:
            self._closing = True
            self._changed.notify_all()
        self._thread.join(CLOSE_TIMEOUT)

    def __call__(self, events: list[Event]) -> None:
        """Queues the engine's events for storing. Before an injection, it waits until they are in the database."""
        with self._changed:
            for event in events:
                if event.n != self.last + 1:
                    raise ValueError(f"event {self.last + 1} is missing before event {event.n}")
                self.last = event.n
                # The verdict and all later events are kept aside, to be stored together with the result.
                is_held_back = self.held_back or event.kind == "verdict"
                (self.held_back if is_held_back else self._pending).append(event)
            self._changed.notify_all()
        if any(e.kind == "fault" and e.data.get("state") == "injecting" for e in events):
            self._wait_until_stored(events[-1].n)

    @property
    def complete(self) -> bool:
        """Returns whether this process still holds the run, and has stored all events before the verdict."""
        return not self.lost and not self._pending

    def stop(self) -> str:
        """Returns why the run must stop now, or "". The engine asks often, so this makes no database query."""
        if self.lost:
            return StopReason(TAKEN_OVER)
        if worker_shutdown.requested():
            return StopReason(worker_shutdown.REASON)
        if halt := files.current_halt(state_directory()):
            return StopReason(str(halt), "halted")
        return self._stop_reason

    def note(self, text: str) -> None:
        """Queues a note in chaosboard's own name, which the engine adds to the run's events."""
        with self._changed:
            self._interventions.append(Note("chaosboard", text))

    def interventions(self) -> list[Intervention]:
        """Returns the interventions, such as notes and requests for more time, that came since the last call."""
        with self._changed:
            taken, self._interventions = self._interventions, []
        return taken

    def _wait_until_stored(self, n: int) -> None:
        """Blocks until event number `n` is stored. Raises Refused after a timeout, or if the run was taken over."""
        with self._changed:
            self._is_engine_waiting = True
            self._changed.notify_all()
            stored = self._changed.wait_for(lambda: self.stored >= n or self.lost, STORE_TIMEOUT)
        if self.lost:
            raise Refused(f"Nothing is injected: {TAKEN_OVER}.")
        if not stored:
            raise Refused("Can't write to the database, so no fault is injected.", "Check its log.")

    def _write_until_closed(self) -> None:
        """Runs in the recorder's thread: writes a batch when events arrive, or else at each heartbeat."""
        try:
            while (self._pending or not self._closing) and not self.lost:
                with self._changed:
                    self._changed.wait_for(lambda: self._pending or self._closing, HEARTBEAT_INTERVAL)
                self._write_batch()
        finally:
            connection.close()

    def _write_batch(self) -> None:
        """Stores and publishes the pending events, and reads the run's stop request and interventions.

        After a database error, the events stay pending for the next call.
        """
        batch = list(self._pending)
        try:
            transitions.store(self.run, batch)
            stop_request = Run.objects.values_list("stop_reason", "stop_ending").get(pk=self.run.pk)
            stop_reason = transitions.stop_reason(*stop_request)
            new_interventions = self._poll_interventions(at_once=bool(stop_reason) or not batch)
        except (Lost, Run.DoesNotExist) as error:
            with self._changed:
                self.lost = error if isinstance(error, Lost) else Lost(f"{self.run} was deleted")
                self._changed.notify_all()
            return
        except DatabaseError as error:
            log.warning("run %s: %d events wait for the database: %s", self.run.pk, len(batch), error)
            connection.close()
            time.sleep(BATCH_INTERVAL)
            return
        with self._changed:
            del self._pending[: len(batch)]
            self._interventions += new_interventions
            self._stop_reason = stop_reason  # set with the interventions, so an alert precedes its abort
            self.stored = batch[-1].n if batch else self.stored
            self._is_engine_waiting = False
            self._changed.notify_all()
        self._publish(batch)
        if batch:  # pause, so that the next batch can grow
            with self._changed:
                self._changed.wait_for(lambda: self._is_engine_waiting or self._closing, BATCH_INTERVAL)

    def _poll_interventions(self, *, at_once: bool) -> list[Intervention]:
        """Fetches new notes, alerts and requests for more time: at most once per HEARTBEAT_INTERVAL, unless `at_once`."""
        if not at_once and time.monotonic() - self._polled_at < HEARTBEAT_INTERVAL:
            return []
        self._polled_at = time.monotonic()
        return interventions.take(self.run)

    def _publish(self, batch: list[Event]) -> None:
        """Sends a batch to the browsers. After a failed attempt, an empty batch tells them to fetch the gap."""
        if batch:
            self._is_published = transitions.publish_events(self.run, batch)
        elif not self._is_published:
            self._is_published = transitions.publish_hint(self.run, self.stored + 1)
