"""Uses the dashboard through its forms and its API."""

import json
import time
from collections.abc import Callable, Iterable, Sequence
from urllib.parse import urljoin

from engine.formats.json_object import Json
from tests.support.dashboard.board import Board

FIRST_RUNS = 4  # at most, until an experiment shows its finding
POLL = 2.0  # seconds
TIMEOUT = 3600.0  # seconds, for all runs of one Verify fix
RATE = "4/s"  # of the journey


class Dashboard:
    def __init__(self, board: Board) -> None:
        self.board = board

    def set_up(self, url: str) -> None:
        """Enters the address and a curl command on the first page, and waits for the journey that it proposes."""
        order = json.dumps({"ref": "order-1001", "item": "tea"})
        curl = f"curl {url} -H 'Content-Type: application/json' -d '{order}'"
        page = self.board.post("/services/address/add/", {"url": urljoin(url, "/"), "text": curl}).url.path
        self.board.post(page, {"request": "0"})
        journeys = f"services/{page.split('/')[2]}/journeys"
        _wait_until(lambda: self.board.api("GET", journeys)["journeys"])
        (journey,) = self.board.api("GET", journeys)["journeys"]
        assert journey["document"].get("effects"), "The set-up has proposed no data check."
        self.board.api("PUT", f"services/journeys/{journey['id']}", journey["document"] | {"rate": RATE})

    def place_nodes(self, name: str, zones: Iterable[str], added: Sequence[Json] = ()) -> None:
        """Gives each node of the service its zone, in the order of their addresses."""
        (service,) = (each for each in self.board.api("GET", "services")["services"] if each["name"] == name)
        nodes = [*sorted(service["nodes"], key=lambda node: node.get("address", "")), *added]
        placed = [
            {key: node[key] for key in ("name", "address", "driver") if node.get(key)} | {"zone": zone}
            for node, zone in zip(nodes, zones, strict=True)
        ]
        kept = {key: service[key] for key in ("name", "kind", "depends_on")}
        self.board.api("PUT", f"services/{service['id']}", kept | {"nodes": placed})

    def run_until_failed(self, document: Json) -> None:
        """Saves the experiment, and runs it. A run may be inconclusive on a busy host, or just meet its limit."""
        experiment = self.board.api("POST", "experiments", document)["id"]
        for _ in range(FIRST_RUNS):
            if self._run(experiment)["verdict"] == "violated":
                return

    def _run(self, experiment: int) -> Json:
        path = f"runs/{self.board.api('POST', f'experiments/{experiment}/start', {})['id']}"
        _wait_until(lambda: self.board.api("GET", path)["state"] == "done")
        return dict(self.board.api("GET", path))

    def runs(self) -> list[Json]:
        """Returns all runs, the oldest first."""
        return list(reversed(self.board.api("GET", "runs?limit=1000")["runs"]))

    def result(self, run: Json) -> Json:
        return dict(self.board.api("GET", f"runs/{run['id']}/result"))

    def open_findings(self) -> list[Json]:
        return list(self.board.api("GET", "findings")["findings"])

    def verify_fix(self, finding: Json) -> Json:
        """Selects Verify fix once, and returns the finding after the last run that this has started."""
        path = f"findings/{finding['id']}"
        self.board.api("POST", f"{path}/verify", {})
        _wait_until(lambda: self._is_idle(path) and self._is_idle(path))
        return dict(self.board.api("GET", path))

    def _is_idle(self, path: str) -> bool:
        time.sleep(POLL)  # for a run that has just ended to store its findings
        verification = self.board.api("GET", path)["verification"]  # a withdrawn finding has none
        return not verification or verification["state"] not in ("waiting", "running")


def _wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, f"The dashboard has not finished in {TIMEOUT:.0f} s."
        time.sleep(POLL)
