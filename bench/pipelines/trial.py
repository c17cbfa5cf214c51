"""The trial of a pipeline, inside its namespaces. Each crash has the first runs, the tries without a fix, and the fix."""

import json
import os
import re
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.pipelines.comparison import compare
from bench.pipelines.dashboard import Dashboard
from bench.pipelines.pipeline import ACCEPTED, Crash, Pipeline
from bench.pipelines.plain_client import PlainClient
from engine.formats.json_object import Json
from tests.support.dashboard.board import Board

Line = tuple[bool, str]  # whether a check has passed, and what it saw


def try_crashes(pipeline: Pipeline, names: Sequence[str], tries: int) -> Iterator[Line]:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    pipeline.start()
    with PlainClient(pipeline.url, pipeline.database, pipeline.folder / ACCEPTED) as client:
        client.wait_for_flow()
        board = Board(pipeline.folder / "state")
        try:
            pipeline.add_to(dashboard := Dashboard(board))
            trial = Trial(dashboard, client, pipeline.folder)
            for name in names:
                for has_passed, text in trial.perform(pipeline.crash(name), tries):
                    yield has_passed, f"{pipeline.name}-{name}: {text}"
        finally:
            board.command.end()


class Trial:
    def __init__(self, dashboard: Dashboard, client: PlainClient, folder: Path) -> None:
        self._dashboard, self._client, self._folder = dashboard, client, folder
        self._compared = 0  # runs

    def perform(self, crash: Crash, tries: int) -> Iterator[Line]:
        earlier = self._open_ids()
        for experiment in crash.experiments:
            self._dashboard.run_until_failed(experiment)
            yield from self._compare_new_runs(crash)
        findings = [each for each in self._dashboard.open_findings() if each["id"] not in earlier]
        yield bool(findings), f"open findings: {len(findings)}"
        for finding in findings:
            self._keep(f"finding-{finding['id']}", finding)
            statement = " ".join(finding[part] for part in ("text", "cause", "fix"))
            yield (
                bool(re.search(crash.advice, finding["fix"])),
                f"finding {finding['id']}, {finding['title']}: {statement}",
            )
        for finding in findings:
            for number in range(1, tries + 1):
                yield from self._verify(crash, finding, f"try {number} without a fix", expected="open")
        crash.apply_fix()
        self._client.wait_for_flow()
        for finding in findings:
            yield from self._verify(crash, finding, "with the fix", expected="closed")
        left = [each["title"] for each in self._dashboard.open_findings() if each["id"] not in earlier]
        yield not left, f"open at the end: {', '.join(left) or 'no finding'}"

    def _open_ids(self) -> list[int]:
        return [finding["id"] for finding in self._dashboard.open_findings()]

    def _verify(self, crash: Crash, finding: Json, title: str, expected: str) -> Iterator[Line]:
        if finding["id"] not in self._open_ids():
            yield expected == "closed", f"finding {finding['id']}, {title}: an earlier run has closed it"
            return
        after = self._dashboard.verify_fix(finding)
        yield from self._compare_new_runs(crash)
        outcome = (
            f"{after['state']}. {after['verification']['text']}" if after["verification"] else "withdrawn"
        )
        yield after["state"] == expected, f"finding {finding['id']}, {title}: {outcome}"

    def _compare_new_runs(self, crash: Crash) -> Iterator[Line]:
        self._client.wait_for_flow()
        for run in self._dashboard.runs()[self._compared :]:
            self._compared += 1
            self._keep(f"run-{run['id']}", result := self._dashboard.result(run))
            if not result["faults"]:
                yield False, f"run {run['id']}: {run['headline']}"
                continue
            comparison = compare(result, self._client, by_recovery=crash.by_recovery)
            report = f"{run['verdict']}: {run['headline']}"
            yield comparison.agrees, f"run {run['id']}, load {os.getloadavg()[0]:.1f}: {comparison}; {report}"

    def _keep(self, name: str, document: object) -> None:
        (self._folder / f"{name}.json").write_text(json.dumps(document, indent=1))
