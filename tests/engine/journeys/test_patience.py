"""A late request stays open while a run waits for the service's own timeouts."""

import asyncio

import pytest

from engine.journeys.patience import Patience


async def test_a_late_request_runs_to_its_end_and_still_counts_as_late() -> None:
    patience, ended = Patience(), []
    patience.switch(on=True)

    async def request() -> None:
        with patience.timeout(0.001):
            await asyncio.sleep(0.02)  # the late answer
            ended.append(True)

    with pytest.raises(TimeoutError):
        await request()
    assert ended


async def test_the_end_of_patience_ends_only_late_requests() -> None:
    patience, answer = Patience(), asyncio.Event()

    async def request(timeout: float) -> None:
        with patience.timeout(timeout):
            await answer.wait()

    patience.switch(on=True)
    late, in_time = asyncio.create_task(request(0.001)), asyncio.create_task(request(600))
    assert not (await asyncio.wait([late], timeout=0.02))[0]
    patience.switch(on=False)
    with pytest.raises(TimeoutError):
        await late
    answer.set()
    await in_time
