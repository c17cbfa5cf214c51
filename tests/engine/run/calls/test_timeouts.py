"""Which timeout the probes and the preflight of a run use."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from engine.experiment import Experiment
from engine.experiment.templates import Template
from engine.run import runner
from engine.run.preparation import preflight
from engine.target import Target
from tests.support.databases.logins import service
from tests.support.servers.tcp_server import answer, request, serving

USUAL = {"probe": {"http": {}}}


def experiment(*states: dict[str, Any], **more: Any) -> Experiment:
    return Experiment.from_dict({"name": "slow", "target": "it", "steady_state": list(states), **more})


def prepared(defined: Experiment, target: Target, state: Path) -> runner._Run:
    options: Any = {"emit": print, "stop": str, "run_id": "r", "interventions": list, "watched": ()}
    with patch(
        "engine.run.child_processes.check_cost.find_expensive_checks", return_value=[]
    ):  # only the preflight may reach the server
        return runner._Run(defined, target, directory=state / "run", state=state, **options)


def test_probes_without_a_timeout_use_that_of_their_service() -> None:
    slow, usual = (Target.from_dict(service("http", 1, **given)) for given in ({"timeout": "7s"}, {}))
    watched = Target.from_dict({**service("http", 2, timeout="9s"), "name": "other"})
    stored = Experiment.from_dict(experiment(USUAL, {**USUAL, "name": "own", "timeout": "1s"}).to_dict())
    assert [state.timeout for state in stored.on(slow).watching([watched]).steady_state] == [7, 1, 9]
    assert [state.timeout for state in stored.on(usual).steady_state] == [1, 1]
    from_template = Experiment.from_dict(Template("plain", "Plain").fitted(slow))
    assert from_template.on(slow).steady_state[0].timeout == 7


@pytest.mark.systems
@pytest.mark.parametrize(
    ("of_service", "of_probe", "delay"),
    [("30s", None, 1.05), ("100ms", "30s", 0.15)],
    ids=["service", "probe"],
)
async def test_a_slow_service_passes_the_preflight_with_the_longer_timeout(
    of_service: str, of_probe: str | None, delay: float, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def slow(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await request(reader)
        await asyncio.sleep(delay)
        writer.write(answer(b"ok"))

    monkeypatch.setattr(preflight, "TIMEOUT", 0.1)
    async with serving(slow) as port:
        target = Target.from_dict(service("http", port, timeout=of_service))
        defined = experiment({**USUAL, "timeout": of_probe} if of_probe else USUAL)
        run = prepared(defined, target, tmp_path)
        assert run.experiment.steady_state[0].timeout == 30
        await asyncio.to_thread(preflight.wait_until_reachable, run, runner.REACH_TIMEOUT, 0.0)


async def test_a_node_gets_a_second_check_however_long_the_first_one_took(tmp_path: Path) -> None:
    statuses = ["503 Service Unavailable", "200 OK"]

    async def starting(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await request(reader)
        writer.write(answer(b"", statuses.pop(0)))

    async with serving(starting) as port:
        run = prepared(experiment(USUAL), Target.from_dict(service("http", port, timeout="30s")), tmp_path)
        await asyncio.to_thread(preflight.wait_until_reachable, run, 0.0, 0.0)
    assert statuses == []
