"""Prometheus with one rule about one server, and the Alertmanager that gets its alerts."""

import json
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx
import yaml

from engine.formats.json_object import Json
from engine.host.network import ports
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

    def send(self, alerts: list[Json], **times: datetime) -> None:
        """`alerts` are their labels. `times` are `startsAt` and `endsAt`."""
        body = [{"labels": each, **{name: at.isoformat() for name, at in times.items()}} for each in alerts]
        httpx.post(
            f"{self.url}/api/v2/alerts", json=body, timeout=DEADLINE, trust_env=False
        ).raise_for_status()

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
        return text in httpx.get(url, timeout=DEADLINE, trust_env=False, verify=False).text
    return False


@contextmanager
def _started(folder: Path, command: str) -> Iterator["subprocess.Popen[bytes]"]:
    with (
        (folder / "log").open("a") as log,
        subprocess.Popen(command.split(), cwd=folder, stderr=log) as program,
    ):
        try:
            yield program
        finally:
            program.kill()


@contextmanager
def pager() -> Iterator[tuple[str, set[str]]]:
    """The URL of a webhook, and the names of the alerts that it got. The path /broken refuses everything."""
    paged: set[str] = set()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            paged.update(alert["labels"]["alertname"] for alert in message.get("alerts", ()))
            self.send_response_only(403 if self.path == "/broken" else 200)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", paged
        finally:
            server.shutdown()


@contextmanager
def alertmanager(folder: Path, config: Json) -> Iterator[Monitoring]:
    address = f"127.0.0.1:{ports.choose(1)[0]}"
    (folder / "alertmanager.yml").write_text(yaml.safe_dump(config))
    flags = f"--web.listen-address={address} --storage.path=alerts --cluster.listen-address="
    with _started(folder, f"prometheus-alertmanager --config.file=alertmanager.yml {flags}") as program:
        until(lambda: _says(f"http://{address}/-/ready", "OK"))
        yield Monitoring(f"http://{address}", program)


@contextmanager
def monitoring(
    folder: Path, scraped: str, labels: Json, *, rule: str = "up == 0", webhook: Json | None = None
) -> Iterator[Monitoring]:
    """`scraped` is the address of a server with an empty page /metrics. The rule has `for: 2s`."""
    folder.mkdir()
    with ExitStack() as stack:
        webhook = webhook or {"url": stack.enter_context(pager())[0]}
        config = {
            "route": {"receiver": "team", "group_wait": "0s", "group_interval": "1s"},
            "receivers": [{"name": "team", "webhook_configs": [webhook]}],
        }
        running = stack.enter_context(alertmanager(folder, config))
        own, manager = f"127.0.0.1:{ports.choose(1)[0]}", running.url.removeprefix("http://")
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
        }
        for name, content in files.items():
            (folder / f"{name}.yml").write_text(yaml.safe_dump(content))
        flags = f"--web.listen-address={own} --storage.tsdb.path=series"
        stack.enter_context(_started(folder, f"prometheus --config.file=prometheus.yml {flags}"))
        until(lambda: _says(f"http://{own}/api/v1/targets", '"health":"up"'))
        until(lambda: _says(f"http://{own}/api/v1/alertmanagers", manager))
        yield running
