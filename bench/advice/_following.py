"""Plays one case, inside its namespaces."""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import yaml

from bench.advice._cases import Case
from bench.witness.clusters._cluster import run
from engine.assessment.advice import Advice, remedies
from engine.formats.json_object import Json
from engine.judge.clusters.cluster_limits import NEW_LEADER
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict

JUDGEMENTS = {
    "lost_writes": "lost writes",
    "new_leader_within": NEW_LEADER,
}  # where the key of `expect` differs


def follow(case: Case, folder: Path, kept: Path) -> bool:
    """Prints the case's row of the table, and returns whether the advice helped."""
    os.environ["CHAOSBOARD_STATE"] = str(folder / "state")
    folder.chmod(0o755)
    run("ip link set lo up")
    services = case.servers.start(folder)
    first, output = _run(case, services, case.weak, case.options, kept / "before")
    before = _judgement(case, first)
    assert before.verdict is Verdict.VIOLATED, f"The finding did not occur: {first.headline}"

    advice = _advice(case, first, services[0])
    assert " ".join(advice.as_fix.split()) in " ".join(output.split()), (
        f"The run did not print: {advice.as_fix}"
    )
    settings = [change.code for change in advice.changes if not change.option]
    second, _ = _run(case, services, settings, advice.applied_to(case.options), kept / "after")
    after = _judgement(case, second)
    has_helped = after.verdict is Verdict.HELD
    cells = [case.name, f"`{advice.code}`", before.headline, after.headline, "yes" if has_helped else "NO"]
    print(f"| {' | '.join(cells)} | {os.getloadavg()[0]:.0f} |")
    return has_helped


def _advice(case: Case, result: Result, store: Json) -> Advice:
    given = remedies.advise_on_run(result, store["kind"], [node["name"] for node in store["nodes"]])
    advice = next((each for each in given if each.changes and each.changes[0].setting == case.setting), None)
    assert advice, f"No advice names {case.setting}: {given}"
    assert all(change.current for change in advice.changes), f"A setting was not read: {advice.as_fix}"
    return advice


def _judgement(case: Case, result: Result) -> Judgement:
    (key,) = case.expect
    own = (each for each in (*result.expectations, *result.checks) if each.name == JUDGEMENTS.get(key, key))
    return next(own, Judgement(key, Verdict.UNKNOWN, result.headline))


def _run(
    case: Case, services: Sequence[Json], settings: Sequence[str], options: Json, kept: Path
) -> tuple[Result, str]:
    """Applies the settings, runs the experiment, and returns its result and its output."""
    case.servers.wait()
    if settings:
        case.servers.apply(settings)
        case.servers.wait()
    experiment = {
        "name": case.name,
        "target": services[0]["name"],
        "targets": services,
        "steady_state": [{"probe": {case.servers.kind: {}}, "every": "500ms", "timeout": "3s"}],
        "workload": {case.workload: options},
        "baseline": case.baseline,
        "faults": list(case.faults),
        "recovery": {"timeout": "180s"},
        "expect": case.expect,
    }
    kept.mkdir(parents=True, exist_ok=True)
    (kept / "run.yaml").write_text(yaml.safe_dump(experiment))
    (result := kept / "result.json").unlink(missing_ok=True)
    command = [sys.executable, "-m", "engine", "run", f"{kept}/run.yaml", "--json", str(result)]
    with (log := kept / "output.txt").open("w") as output:
        subprocess.run(command, stdout=output, stderr=output, start_new_session=True)
    assert result.exists(), log.read_text()
    return Result.from_dict(json.loads(result.read_text())), log.read_text()
