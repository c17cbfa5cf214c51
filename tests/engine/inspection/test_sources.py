"""What each source of discovery knows."""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from engine.errors import Unreachable
from engine.inspection.sources import prometheus
from engine.inspection.sources.kubernetes import Kubernetes
from engine.inspection.sources.prometheus import Prometheus
from engine.inspection.sources.ssh import Ssh
from tests.support.kubernetes.api import Server
from tests.support.kubernetes.fixtures import server, state

__all__ = ["server", "state"]
SSH_CONFIG = """
Include more
Host db1 web*
  HostName %h.example
Host *
  User ops
"""


def test_hosts_of_ssh_have_no_port(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises(Unreachable, match=r"No ~/.ssh/config\."):
        Ssh().endpoints()
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh" / "config").write_text(SSH_CONFIG)
    (tmp_path / ".ssh" / "more").write_text("Host=jump\n")
    hosts = [(host.service, host.address, host.port) for host in Ssh().endpoints()]
    assert hosts == [("jump", "jump", 0), ("db1", "db1.example", 0)]


def test_workloads_have_a_node_for_each_pod(
    server: Server, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("KUBECONFIG", server.kubeconfig(tmp_path / "config"))
    server.cluster.add_workload("deployments", "coredns", 1, namespace="kube-system")
    server.cluster.settle()
    endpoints = list(Kubernetes().endpoints())
    assert {(endpoint.service, endpoint.project) for endpoint in endpoints} == {
        ("web", "shop"),
        ("db", "shop"),
    }
    drivers = {endpoint.member: endpoint.driver["kubernetes"] for endpoint in endpoints}
    assert len(drivers) == 5
    place = {"namespace": "shop", "context": "tests", "server": server.url}
    assert drivers["db-1"] == place | {"pod": "db-1"}
    assert place | {"workload": "deployment/web", "index": 2} in drivers.values()


@pytest.mark.parametrize(
    ("container", "ports"),
    [
        ({"ports": [{"containerPort": 80}], "livenessProbe": {"httpGet": {"port": 81}}}, [80]),
        (
            {"readinessProbe": {"httpGet": {"port": 8080}}, "livenessProbe": {"tcpSocket": {"port": 8080}}},
            [8080],
        ),
        ({"readinessProbe": {"httpGet": {"port": "named"}}}, [0]),
    ],
)
def test_a_pod_is_at_the_ports_that_it_declares_or_is_probed_at(
    server: Server,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    container: dict[str, Any],
    ports: list[int],
) -> None:
    monkeypatch.setenv("KUBECONFIG", server.kubeconfig(tmp_path / "config"))
    server.cluster.patch("pods", "shop", "db-0", {"spec": {"containers": [{"name": "main", **container}]}})
    assert [e.port for e in Kubernetes().endpoints() if e.member == "db-0"] == ports


def test_jobs_of_prometheus_are_services(monkeypatch: pytest.MonkeyPatch) -> None:
    """The answer was recorded from Prometheus 2.42."""
    answer = Path(__file__).with_name("prometheus_targets.json").read_bytes()

    class Recorded(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(answer if self.path == "/api/v1/targets?state=active" else b"")

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Recorded) as web:
        Thread(target=web.serve_forever, daemon=True).start()
        monkeypatch.setattr(prometheus, "USUAL", web.server_address)
        monkeypatch.setenv("CHAOSBOARD_DISCOVERY_PORTS", "1-65535")  # the targets are only listed
        endpoints = list(Prometheus().endpoints())
        web.shutdown()
    known = {(e.service, e.address, json.dumps(e.connection)) for e in endpoints}
    assert ("checkout", "checkout.example:9443", '{"path": "/metrics", "tls": true}') in known
    assert ("prometheus", "127.0.0.1:9090", '{"path": "/metrics"}') in known
    assert len([endpoint for endpoint in endpoints if endpoint.group == "shop"]) == 2
