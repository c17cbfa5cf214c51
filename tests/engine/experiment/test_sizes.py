"""Experiments past a limit, damaged or in another encoding: a result or a named error, and never exit status 1."""

import gzip
import json
import os
import random
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from engine import ROOT
from engine.__main__ import main
from engine.errors import EngineError
from engine.experiment import Experiment, links, sizes
from engine.experiment.plan import plan, problems_of
from engine.formats import document
from engine.run.commands import run_command
from engine.target import MAX_NODES
from tests.support import HISTORIES
from tests.support.inputs.damage import damaged

ROUNDS = int(os.environ.get("MUTATIONS", "400"))
FAULT = {"at": "0s", "for": "1s", "pause": {"nodes": "one"}}
PROBE = {"probe": {"memory": {}}}
WHOLE = """
name: Zoë's café
seed: 0123
targets:
  - name: web
    kind: memory
    driver: {memory: {cluster: web}}
    nodes: [{name: a, address: "127.0.0.1:1", tags: [x]}, {name: b, address: "127.0.0.1:2"}]
  - {name: shop, depends_on: [web], nodes: [{address: "http://127.0.0.1:3/up"}]}
steady_state:
  - {probe: {memory: {}}, every: 100ms, tolerance: {availability: ">= 99%", p99: "<= 1s"}}
watch: [{service: shop, expect: {recover_within: 1s}}]
workload: {register: {keys: 2, rate: 50/s}}
faults:
  - {at: 0s, for: 10s, pulse: "1s on, 1s off", pause: {nodes: a}}
  - {at: 20s, for: 10s, moments: 2 of 1s, kill: {nodes: [one], signal: KILL}}
  - {at: 40s, for: 1s, partition: {links: [a -> b]}}
recovery: {timeout: 60s, stable: 5s}
abort_when: [{probe: memory, tolerance: {availability: "< 20%"}, over: 5s}]
expect: {recover_within: 5s, lost_writes: 0, availability: ">= 95%", linearizable: true}
"""


def service(nodes: int) -> dict[str, Any]:
    listed = [{"name": f"n{i}", "address": f"127.0.0.1:{i + 1}"} for i in range(nodes)]
    return {"name": "web", "kind": "memory", "driver": {"memory": {"cluster": "web"}}, "nodes": listed}


def text(**parts: Any) -> str:
    return json.dumps(
        {"name": "x", "targets": [service(1)], "steady_state": [PROBE], "faults": [FAULT], **parts}
    )


PAST = {
    "Repeats 43,200,000 times": text(faults=[FAULT | {"for": "24h", "pulse": "1ms on, 1ms off"}]),
    "is too long; at most": text(faults=[FAULT | {"for": "1e300h", "pulse": "1ms on, 1ms off"}]),
    "is not a valid value for moments": text(faults=[FAULT | {"for": "24h", "moments": "10000000 of 1ms"}]),
    "injects 2,200 faults": text(faults=[FAULT | {"moments": "200 of 1ms"}] * 11),
    "has 201 faults": text(faults=[FAULT] * 201),
    "has 201 probes": text(steady_state=[PROBE] * 201),
    "has 201 watched services": text(watch=["a"] * 201),
    "has 501 nodes": text(targets=[service(MAX_NODES + 1)]),
    "characters after its aliases are expanded": f"a: &a {'x' * 500_000}\nname: [{'*a, ' * 10_000}]",
    "more than 1,000,000 characters, which": "#" * 5_000_000,
    "is not a duration": text(baseline=f"1{' ' * 900_000}!"),
    "a key must be a string": "name: {{ name }}",
}


@pytest.mark.parametrize("command", ["run", "search"])
@pytest.mark.parametrize("why", PAST)
def test_past_a_limit_is_bad_input(
    command: str, why: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "e.yaml").write_text(PAST[why])
    assert main([command, str(tmp_path / "e.yaml")]) == 3
    assert why in capsys.readouterr().err


def test_a_stored_experiment_is_not_measured() -> None:
    stored = json.loads(text(faults=[FAULT] * 201, targets=[service(MAX_NODES + 1)]))
    assert len(Experiment.from_dict(stored).faults) == 201


@pytest.mark.slow
def test_problems_and_listed_links_grow_in_proportion() -> None:
    crowded = sizes.accept(json.loads(text(faults=[FAULT | {"pause": {"nodes": "n0"}}] * 200)))
    assert len(problems_of(crowded, crowded.targets[0])) < 600
    halves = {"at": "0s", "for": "1s", "partition": {"topology": "halves"}}
    split = sizes.accept(json.loads(text(faults=[halves], targets=[service(100)])))
    (problem,) = problems_of(split, split.targets[0])
    assert "refused on 99 more nodes" in problem.message
    cuts, words = links.preview(split.faults[0].fault, split.targets[0], None)
    assert len(cuts) == 100
    assert "100 of 2,500 blocked links are listed" in words


@pytest.mark.parametrize("error", [MemoryError, KeyError])
@pytest.mark.parametrize("command", ["run", "search", "import"])
def test_a_crash_is_inconclusive(
    command: str, error: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    def crashes(_: Path) -> None:
        raise error

    monkeypatch.setattr(run_command, "text_of", crashes)
    monkeypatch.setattr("engine.run.commands.input_file.text_of", crashes)
    assert main([command, "e.yaml"]) == 2


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
def test_the_encoding_is_that_of_the_file(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "e.yaml").write_text(WHOLE, encoding, newline="\r\n")
    experiment = run_command.read(tmp_path / "e.yaml")
    assert (experiment.name, experiment.seed, len(experiment.faults)) == ("Zoë's café", "0123", 3)


def test_yaml_has_no_numbers_in_base_60() -> None:
    assert document.load("[22:22, 1:30.5]")[0] == ["22:22", "1:30.5"]


@pytest.mark.slow
def test_a_damaged_experiment_has_a_plan_or_a_named_error(tmp_path: Path) -> None:
    dice = random.Random(1)
    planned = 0
    for _ in range(ROUNDS):
        (tmp_path / "e.yaml").write_bytes(damaged(WHOLE.encode(), dice))
        with suppress(EngineError):
            experiment = run_command.read(tmp_path / "e.yaml")
            plan(experiment.watching(experiment.watched_targets), run_command.service_of(experiment))
            planned += 1
    assert planned


@pytest.mark.slow
def test_commands_work_within_2_gb_and_without_a_locale(tmp_path: Path) -> None:
    (tmp_path / "pulse.yaml").write_text("# é\n" + PAST["Repeats 43,200,000 times"], "utf-8")
    history = (HISTORIES / "register" / "failed-write.held.jsonl").read_bytes()
    (tmp_path / "h.gz").write_bytes(gzip.compress(history))
    ascii_only = os.environ | {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    for command, file, status, words in (
        ("run", "pulse.yaml", 3, b"Repeats"),
        ("check", "h.gz", 0, b"PASSED"),
    ):
        cap = ["sh", "-c", 'ulimit -v 1953125 && exec "$@"', "sh"]  # 2 GB, in KiB
        capped = [*cap, sys.executable, "-m", "engine", command, tmp_path / file]
        done = subprocess.run(
            capped, cwd=ROOT, env=ascii_only | {"OPENBLAS_NUM_THREADS": "1"}, capture_output=True, check=False
        )
        assert (done.returncode, words in done.stdout + done.stderr) == (status, True), done


@pytest.mark.slow
def test_a_crash_at_the_start_is_inconclusive(tmp_path: Path) -> None:
    (tmp_path / "yaml.py").write_text("raise MemoryError")
    command = [sys.executable, "-m", "engine", "run", "e.yaml"]
    done = subprocess.run(
        command, cwd=ROOT, env=os.environ | {"PYTHONPATH": str(tmp_path)}, capture_output=True, check=False
    )
    assert (done.returncode, b"MemoryError" in done.stderr) == (2, True)
