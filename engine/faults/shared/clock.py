"""What the faults of a clock have in common: the process is put under a clock that is ours to move.

`captured["way"]` is how: `prepared` (the file that it reads already is changed), `library` (it is
started again with libfaketime), `space` (it is started again in a time namespace) or `patch` (its own clock functions
are changed in memory, as in a container or in a program that ignores libfaketime).
"""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

import psutil

from engine.errors import EngineError, Refused
from engine.faults import Fault, Part
from engine.faults.shared.restart_command import refuse_without_command
from engine.formats.text import limit
from engine.host import processes
from engine.host.clocks import clock_patch, faketime, time_spaces
from engine.host.restarting import wrapping
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import (
    Captured,
    Contained,
    Effect,
    Either,
    Family,
    Host,
    Needs,
    ReadBack,
    Wrap,
)


@dataclass(frozen=True)
class ClockFault(Fault):
    by: float = param(3600.0, unit="duration", help="Clock offset.", least=0.001)
    direction: str = param("ahead", choices=("ahead", "behind"), help="Whether the clock is ahead or behind.")
    grace: float = param(
        5.0,
        unit="duration",
        help="Grace period before SIGKILL. During the rollback it is at most 2s.",
    )
    back_within: float = param(15.0, unit="duration", help="Timeout for the restart.")

    breaks: ClassVar[Part] = "Clocks"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = Either(((Wrap, Family, Host), Contained))
    measures: ClassVar[str] = "the offset of the clock that the process reads"

    @property
    def offset(self) -> float:
        return self.by if self.direction == "ahead" else -self.by

    def capture_wall(self, driver: Any, node: Node, rate: float = 1.0) -> Captured:
        """Chooses how to shift the wall clock: by libfaketime or a memory patch. Raises Refused if neither works."""
        captured = dict(driver.capture(node))
        pid = driver.family(captured)[0]["pid"]
        environ = psutil.Process(pid).environ()
        if path := faketime.prepared_clock_file(pid, environ):
            if rate != 1:
                raise Refused(
                    f"{node.name} already runs under libfaketime, so its clock rate can't be changed reliably.",
                    "Leave out the rate, or start it without libfaketime.",
                )
            held = faketime.read_prepared(faketime.path_on_host(pid, path))
            return {**captured, "way": "prepared", "file": path, "held": held}
        if wrapping.has_mapped_file(pid, "libfaketime"):
            raise Refused(
                f"{node.name} already runs under libfaketime, but FAKETIME_TIMESTAMP_FILE was not found in its environment.",
                "Start it without libfaketime. "
                "Or set that variable, and keep the process title from overwriting the environment.",
            )
        try:
            wrapping.refuse_elsewhere(pid)
            refuse_without_command(captured)
            library = faketime.find_library(pid)
            for process in wrapping.ports_by_pid(driver.family(captured)):
                faketime.find_library(process)  # the process that serves may be another program
            faketime.refuse_unreadable(psutil.Process(pid).uids().effective)
        except Refused:
            with contextlib.suppress(EngineError):
                if rate == 1:
                    return self.capture_running(driver, node)
            raise
        return {
            **captured,
            "way": "library",
            "library": library,
            "ports": wrapping.ports(node, driver.family(captured)),
            "besides": faketime.loaded_besides(pid, environ.get("LD_PRELOAD", "")),
        }

    def capture_running(self, driver: Any, node: Node) -> Captured:
        """Records processes whose clock is patched without a restart. Raises EngineError if it can't be."""
        if not float(self.by).is_integer():
            raise Refused(
                "The clock of a running process can only be shifted by whole seconds.",
                "Enter whole seconds, such as 5s.",
            )
        family = driver.family(driver.capture(node))
        clock_patch.refuse_unpatchable(family[0])
        return {"way": "patch", "family": family}

    def start_fake_clock(self, driver: Any, node: Node, captured: Captured, mark: str, text: str) -> None:
        """Puts the process under libfaketime with the setting `text`, and restarts it if needed."""
        if captured["way"] == "prepared":
            self.set_fake_clock(driver, node, captured, mark, text)
            return
        faketime.install_files(mark, captured["library"], text)
        try:
            wrapping.restart(
                driver,
                node,
                captured,
                lambda pid: faketime.has_library_loaded(pid, mark),
                environ=faketime.environment_changes(mark, captured["besides"]),
                before=(),
                grace=self.grace,
                within=self.back_within,
            )
        finally:
            faketime.record_pids(mark, captured)

    def set_fake_clock(self, driver: Any, node: Node, captured: Captured, mark: str, text: str) -> None:
        if captured["way"] == "prepared":
            faketime.write_prepared(_timestamp_file(driver, node, captured), mark, text)
        else:
            faketime.set_time(mark, text)

    def patch(self, captured: Captured, offset: float, until: float) -> None:
        for process in processes.current_family(captured["family"]):
            with _ignore_errors_if_ended(process):
                clock_patch.change(process, int(offset), until)

    def prolong(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        if captured["way"] == "patch":
            self.patch(captured, self.offset, until)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if (seen := _read_clock_offset(driver, node, captured, mark)) is None:
            return Effect(False, "set no clock")
        pid, offset = seen
        by = f"{limit(abs(offset), 'duration').removesuffix(' 0 min')} {'ahead' if offset > 0 else 'behind'}"
        return Effect(True, f"set the clock of pid {pid} {by}" if offset else "")

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if captured["way"] == "patch":
            for process in processes.current_family(captured["family"]):
                with _ignore_errors_if_ended(process):
                    clock_patch.restore(process)
        elif captured["way"] == "prepared":
            faketime.restore_prepared(_timestamp_file(driver, node, captured), mark, captured["held"])
        elif captured["way"] == "library":
            faketime.record_pids(mark, captured)
            wrapping.end(
                driver, node, captured, lambda pid: faketime.has_library_loaded(pid, mark), self.grace
            )
            faketime.clear(mark)
        else:
            wrapping.end(
                driver, node, captured, lambda pid: time_spaces.is_in_fault_namespace(pid, mark), self.grace
            )
            time_spaces.marker_file(mark).unlink(missing_ok=True)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if captured["way"] == "patch":
            if changed := [
                p["pid"] for p in processes.current_family(captured["family"]) if clock_patch.is_changed(p)
            ]:
                return ReadBack(False, f"the clock of pid {changed[0]} in {node.name} is still changed")
            return ReadBack(True, f"{node.name} has the clock of the host")
        if captured["way"] == "prepared":
            if mark in (faketime.read_prepared(_timestamp_file(driver, node, captured)) or ""):
                return ReadBack(False, f"{captured['file']} still sets the clock of {node.name}")
            return ReadBack(True, f"{captured['file']} has its original content again")
        if left := _describe_leftovers(captured, mark):
            return ReadBack(False, f"{node.name}: {left[0]}")
        state: ReadBack = driver.running(node, captured)
        return ReadBack(state.gone, f"{state.text}, by the clock of the host") if state.gone else state


@contextlib.contextmanager
def _ignore_errors_if_ended(process: processes.Identity) -> Iterator[None]:
    """Passes on an error only if the process is still there: a short-lived child may end at any moment."""
    try:
        yield
    except EngineError:
        if processes.status(process) != "gone":
            raise


def _read_clock_offset(driver: Any, node: Node, captured: Captured, mark: str) -> tuple[int, float] | None:
    """Returns (pid, offset in seconds) of a process of the node whose clock is shifted, or None."""
    if captured["way"] == "patch":
        offsets = ((p["pid"], clock_patch.offset_of(p)) for p in processes.current_family(captured["family"]))
        return next(((pid, offset) for pid, offset in offsets if offset is not None), None)
    if captured["way"] == "prepared":
        text = faketime.read_prepared(_timestamp_file(driver, node, captured)) or ""
        pid = driver.family(driver.capture(node))[0]["pid"]
        return (
            (pid, faketime.offset_in(text))
            if mark in text and wrapping.has_mapped_file(pid, "libfaketime")
            else None
        )
    uses_library = captured["way"] == "library"
    is_affected = faketime.has_library_loaded if uses_library else time_spaces.is_in_fault_namespace
    pids = wrapping.find_affected_pids(
        wrapping.limit_to_new_processes(captured, lambda pid: is_affected(pid, mark))
    )
    if not pids:
        return None
    if uses_library:
        return pids[0], faketime.offset_in(faketime.time_file(mark).read_text())
    return pids[0], time_spaces.offset_of(pids[0])


def _describe_leftovers(captured: Captured, mark: str) -> list[str]:
    if captured["way"] == "library":
        return faketime.describe_leftovers(mark)
    pids = wrapping.find_affected_pids(lambda pid: time_spaces.is_in_fault_namespace(pid, mark))
    return [f"pid {pid} has a monotonic clock of its own" for pid in pids]


def _timestamp_file(driver: Any, node: Node, captured: Captured) -> str:
    """Returns this host's path of the node's libfaketime file, also after its container has restarted."""
    pid = driver.family(captured)[0]["pid"]
    if not wrapping.is_in_container(pid):
        return str(captured["file"])
    with contextlib.suppress(EngineError):
        pid = driver.family(driver.capture(node))[0]["pid"]
    return faketime.path_on_host(pid, captured["file"])
