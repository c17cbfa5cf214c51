"""The work that was in progress when each fault of a run with `burst` began."""

from collections.abc import Iterator

from engine.journeys.passes import burst_log
from engine.judge.recording import Recording
from engine.judge.result import OpenWork
from engine.records.samples import LineTail
from engine.runtime.clock import NS

MAX_DISTANCE = NS  # between a sample and the injection that it stands for


def measure_open_work(run: Recording) -> Iterator[OpenWork]:
    """Yields the work in progress at each injection: what the samples just before and after it both show.

    A fault on the store may prevent the second sample.
    """
    if not run.experiment.burst:
        return
    samples: list[burst_log.Sample] = LineTail(run.directory / burst_log.FILE).read()
    for fault in run.faults:
        injected = run.ns(fault.injected_at)
        near = [each for each in samples if abs(each["at"] - injected) < MAX_DISTANCE]
        for journey in run.experiment.journeys:
            own = [each for each in near if each["journey"] == journey.name]
            before = next((each for each in reversed(own) if each["at"] <= injected), None)
            if before is None:
                yield OpenWork(fault.id, journey.name)
                continue
            after = next((each for each in own if each["at"] > injected), before)
            yield OpenWork(
                fault.id,
                journey.name,
                has_requests=bool(before["requests"] and after["requests"]),
                waiting=tuple(name for name in before["waiting"] if name in after["waiting"]),
                in_progress=tuple(name for name in before["in_progress"] if name in after["in_progress"]),
            )
