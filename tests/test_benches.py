"""Benches run seldom: a change that breaks their imports must show in the tests."""

import json
import pkgutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest
import yaml

import bench
from bench.__main__ import benchmarks
from bench.published import _table as published
from bench.published._known import KNOWN
from bench.published._witnessed import weak_outcome
from bench.releases._cases import Case, load
from bench.releases._install import INSTALLERS
from bench.releases._table import Outcome, Row
from engine import ROOT
from engine.assessment import questions, rules

RELEASED = """
    applications assess calls changes chart_hour checkers compose cut_off demo drawn duration failover
    fixes halt helm hosts idle journeys kafka kubernetes lab latency leader live locations logs managers
    marked monitors oracle outages outgoing pages patroni planning pm2 pods proxy real recall
    refusals releases reports schedules sentinels shop snippets spring storage sweeps timeouts
    tipping topologies trust truth weakness weaknesses
"""


def test_each_released_command_starts_its_benchmark() -> None:
    """Both `make bench ONLY=NAME` and `python -m bench.NAME`."""
    assert set(RELEASED.split()) <= set(benchmarks())
    for name in benchmarks():
        file = Path(find_spec(f"bench.{name}").origin)
        if file.name == "__init__.py":
            assert file.with_name("__main__.py").exists(), name
        else:
            assert 'if __name__ == "__main__":' in file.read_text(), name


def test_no_two_benchmarks_have_one_name() -> None:
    """The command would start only the first."""
    names = [module.name for folder in bench.__path__ for module in pkgutil.iter_modules([folder])]
    assert [name for name in benchmarks() if names.count(name) > 1] == []


@pytest.mark.slow
def test_every_bench_can_be_imported_and_loads_no_module_under_its_short_name() -> None:
    """In a process of its own, since some change the environment or Django's settings."""
    names = [
        f"bench.{folder}.{module.name}"
        for folder in (*bench.SUBJECTS, "failover")
        for module in pkgutil.iter_modules([ROOT / "bench" / folder])
    ]
    names += [f"bench.{module.name}" for module in pkgutil.iter_modules([ROOT / "bench"])]
    names += ["bench.published.__main__", "bench.releases.__main__"]
    assert {"bench.overhead.idle", "bench.failover.patroni"} <= set(names)
    script = f"import django, sys; django.setup(); import {', '.join(names)}; print(*sys.modules)"
    command = [sys.executable, "-c", script]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    loaded = {name for name in done.stdout.split() if name.rpartition(".")[0] == "bench"}
    assert loaded <= set(names), "import a benchmark with its subject, as in bench.network.proxy"


@pytest.mark.parametrize("case", load().values(), ids=lambda case: case.name)
def test_a_case_of_releases_names_what_exists(case: Case) -> None:
    document = yaml.safe_load((case.folder / "assess.yaml").read_text())
    services = {service["name"] for service in document["targets"]}
    assert set(case.services) <= services
    assert all(name in services or name in questions.REGISTRY for name in case.only)
    assert all(kind in rules.REGISTRY for kind in case.kinds)
    assert case.install.keys() <= INSTALLERS.keys()
    assert case.before or not case.install.keys() & {"pypi", "npm"}
    weak, fixed = case.releases.values()
    assert weak.published < fixed.published
    assert weak.proof != fixed.proof


CRASH = {"kind": "crash", "service": "parse", "class": "defect", "key": "crash:parse:cache"}


@pytest.mark.parametrize(
    ("weak", "fixed", "state", "result"),
    [
        ([CRASH], [], "clear", ("found", "closed")),
        ([CRASH], [CRASH | {"key": "crash:parse:db"}], "found", ("found", "closed")),
        ([CRASH], [CRASH], "found", ("found", "still open")),
        ([CRASH], [], "not-tested", ("found", "not tested")),
        ([CRASH | {"service": "db"}], [], "clear", ("missed", "")),
        ([CRASH | {"kind": "leak"}], [], "clear", ("missed", "")),
        ([CRASH | {"class": "risk"}], [], "clear", ("missed", "")),
    ],
)
def test_a_bug_of_a_release_closes_only_if_it_was_found_and_tested_again(
    weak: list[dict[str, str]], fixed: list[dict[str, str]], state: str, result: tuple[str, str]
) -> None:
    outcomes = {
        form: Outcome.of({"findings": findings, "kinds": [{"kind": "crash", "state": state}]}, 0)
        for form, findings in (("weak", weak), ("fixed", fixed))
    }
    row = Row(load()["parse-server"], outcomes)
    assert (row.weak, row.fixed) == result


def run_result(verdict: str, lost: int | None, checker: str) -> dict[str, object]:
    return {
        "verdict": verdict,
        "operations": {"acknowledged": 9, "lost": lost},
        "checks": [{"verdict": checker}],
        "expectations": [{"name": "one leader", "verdict": verdict}],
    }


@pytest.mark.parametrize(
    ("result", "as_weak", "as_safe"),
    [
        (run_result("violated", 3, "violated"), True, False),
        (run_result("held", 0, "held"), False, True),
        (run_result("violated", 0, "held"), False, True),
        (run_result("unknown", None, "unknown"), False, False),
        (None, False, False),
    ],
)
def test_a_published_result_counts_only_if_its_anomaly_was_checked(
    result: dict[str, object] | None, as_weak: bool, as_safe: bool
) -> None:
    assert published.weak_cell(KNOWN[11], result).is_as_published == as_weak
    assert published.safe_cell(KNOWN[11], result).is_as_published == as_safe


@pytest.mark.parametrize(
    ("question", "findings", "found"),
    [
        ("leader-partition", ["lost-writes"], "yes"),
        ("leader-partition", [], "no"),
        ("all-crash", ["lost-writes"], "no"),
    ],
)
def test_an_assessment_finds_a_published_result_only_under_its_failure(
    tmp_path: Path, question: str, findings: list[str], found: str
) -> None:
    entry = {"question": question, "findings": findings, "run": "first"}
    (tmp_path / "result.json").write_text(json.dumps({"complete": True, "coverage_table": [entry]}))
    (run := tmp_path / "state/runs/first").mkdir(parents=True)
    (run / "result.json").write_text(json.dumps(run_result("violated", 3, "violated")))
    assert published.unaided(KNOWN[11], tmp_path) == found


@pytest.mark.parametrize(
    ("kind", "fix", "is_found"),
    [
        ("needless-election", "Use `--pre-vote=true`.", True),
        ("needless-election", "Check the logs.", False),
        ("single-node-url", "Use `--pre-vote=true`.", False),
    ],
)
def test_a_harder_failure_counts_only_with_its_setting(kind: str, fix: str, is_found: bool) -> None:
    finding = {"kind": kind, "cause": "", "fix": fix}
    assert weak_outcome([finding], "pre-vote").is_as_published == is_found
