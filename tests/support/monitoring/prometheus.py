"""Prometheus with one rule about one server, and the Alertmanager that gets its alerts."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import yaml

from engine.host import ports
from engine.json_object import Json
from tests.support.harness.deadline import DEADLINE, until

NAME = "WebDown"


@dataclass
class Monitoring:
    url: str  # of Alertmanager
    alertmanager: "subprocess.Popen[bytes]"

    def ask(self, method: str, path: str, body: object = None) -> Json:
        answer = httpx.request(
            method, f"{self.url}/api/v2/{path}", json=body, timeout=DEADLINE, trust_env=False
        )
        return answer.raise_for_status().json()

    def silence(self) -> None:
        now = datetime.now(UTC)
        period = {"startsAt": now.isoformat(), "endsAt": (now + timedelta(hours=1)).isoformat()}
        matcher = {"name": "alertname", "value": NAME, "isRegex": False}
        self.ask(
            "POST", "silences", {**period, "matchers": [matcher], "createdBy": "test", "comment": "test"}
        )

    def fired_at(self) -> datetime:
        """Waits for the alert, and returns Alertmanager's own time for it."""
        [alert] = until(lambda: self.ask("GET", "alerts"))
        return datetime.fromisoformat(alert["startsAt"])


def _says(url: str, text: str) -> bool:
    with suppress(httpx.TransportError):
        return text in httpx.get(url, timeout=DEADLINE, trust_env=False).text
    return False


@contextmanager
def monitoring(
    folder: Path, scraped: str, labels: Json, *, rule: str = "up == 0", webhook: Json | None = None
) -> Iterator[Monitoring]:
    """`scraped` is the address of a server with an empty page /metrics. The rule has `for: 2s`."""
    folder.mkdir()
    own, manager = (f"127.0.0.1:{port}" for port in ports.choose(2))
    files = {
        "rules": {
            "groups": [
                {"name": "web", "rules": [{"alert": NAME, "expr": rule, "for": "2s", "labels": labels}]}
            ]
        },
        "prometheus": {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [manager]}]}]},
            "scrape_configs": [{"job_name": "web", "static_configs": [{"targets": [scraped]}]}],
        },
        "alertmanager": {
            "route": {"receiver": "team", "group_wait": "0s", "group_interval": "1s"},
            "receivers": [{"name": "team", "webhook_configs": [webhook] if webhook else []}],
        },
    }
    for name, content in files.items():
        (folder / f"{name}.yml").write_text(yaml.safe_dump(content))
    commands = (
        f"prometheus-alertmanager --config.file=alertmanager.yml --web.listen-address={manager} "
        "--storage.path=alerts --cluster.listen-address=",
        f"prometheus --config.file=prometheus.yml --web.listen-address={own} --storage.tsdb.path=series",
    )
    with ExitStack() as stack, (folder / "log").open("w") as log:
        programs = [
            stack.enter_context(subprocess.Popen(c.split(), cwd=folder, stderr=log)) for c in commands
        ]
        for program in programs:
            stack.callback(program.kill)
        until(lambda: _says(f"http://{own}/api/v1/targets", '"health":"up"'))
        until(lambda: _says(f"http://{own}/api/v1/alertmanagers", manager))
        until(lambda: _says(f"http://{manager}/-/ready", "OK"))
        yield Monitoring(f"http://{manager}", programs[0])
