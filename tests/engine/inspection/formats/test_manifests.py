"""Kubernetes manifests: each workload at the Service that carries its traffic."""

import json
from itertools import permutations
from pathlib import Path

import pytest
import yaml

from engine import inspection
from engine.errors import BadInput

TILL = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: till}
spec:
  template:
    metadata: {labels: {app: till}}
    spec:
      containers:
        - {name: exporter, image: redis_exporter, ports: [{containerPort: 7001, name: side}]}
        - {name: till, image: example/till, ports: [{containerPort: 5432, name: sql}]}
"""


def service(name: str, ports: str, *, spec: str = "", metadata: str = "") -> str:
    return f"kind: Service\nmetadata: {{name: {name}, {metadata}}}\nspec: {{selector: {{app: till}}, ports: [{ports}], {spec}}}"


def read(*documents: str) -> tuple[str, dict[str, str]]:
    found = inspection.read_text("\n---\n".join(documents))
    (till,) = found.services
    return till.service.nodes[0].address, found.problems


def test_comments_empty_documents_and_large_parts_are_passed_over() -> None:
    large = "kind: ConfigMap\ndata:\n" + "".join(f"  key{n}: {'words ' * 20}\n" for n in range(11_000))
    script = "kind: ConfigMap\ndata:\n  script: |\n    ---\n    kind: Deployment\n..."
    address, notes = read(
        "\ufeff# Made by a job.", "", large, script, TILL, "null", service("till", "{port: 80}"), ""
    )
    assert (address, notes) == ("till.default.svc:80", {"Other kinds": "Skipped 2 ConfigMap."})


def test_lists_are_opened_also_in_json() -> None:
    till = yaml.safe_load(TILL)
    inner = {"kind": "DeploymentList", "items": [{key: till[key] for key in ("metadata", "spec")}]}
    items = [inner, yaml.safe_load(service("till", "{port: 80}"))]
    text = json.dumps({"kind": "List", "items": items, "note": "🛒"}, indent="\t")
    assert read(text) == read(json.dumps(items)) == ("till.default.svc:80", {})


@pytest.mark.parametrize(
    "other",
    [
        service("till-metrics", "{port: 8083}"),
        service("a", "{port: 8083, name: http-metrics}"),
        service("a", "{port: 81, targetPort: side}"),
        service("a", "{port: 5432}", spec="clusterIP: None"),
        service("a", "{port: 5432, protocol: UDP}"),
        service("till", "{port: 81}", metadata="namespace: other"),
    ],
)
def test_the_service_for_clients_wins_in_any_order(other: str) -> None:
    front = service("front", "{port: 9102, name: metrics}, {port: 80, targetPort: sql}")
    for documents in permutations([TILL, front, other]):
        assert read(*documents)[0] == "front.default.svc:80"


def test_a_named_port_tells_the_kind_and_a_headless_service_leads_to_it() -> None:
    (till,) = inspection.read(
        TILL + "---\n" + service("db", "{port: 80, targetPort: sql}", spec="clusterIP: None")
    )
    assert (till.service.kind, till.service.nodes[0].address) == ("postgres", "db.default.svc:5432")


@pytest.mark.parametrize(
    ("ports", "address", "note"),
    [
        ("{port: 53, protocol: UDP}", "till", "Port 53/udp of front skipped: checks need TCP."),
        ("{port: 80, targetPort: web}", "till", "no container has the port `web`"),
        ("", "till", "The Service front has no ports."),
        ("{port: 9102, name: metrics}", "front.default.svc:9102", "Port 9102 might not be for clients"),
    ],
)
def test_a_service_without_a_port_for_clients_is_named(ports: str, address: str, note: str) -> None:
    found, notes = read(TILL, service("front", ports))
    assert found == address
    assert note in notes["till"]


def test_what_is_not_listed_is_named() -> None:
    _, notes = read(
        TILL,
        TILL.replace("name: till}", "name: idle}").replace("spec:\n  t", "spec:\n  replicas: 0\n  t"),
        TILL.replace("Deployment", "DaemonSet"),
        "kind: Service\nmetadata: {name: outside}\nspec: {type: ExternalName}",
        "replicaCount: 1",
    )
    assert notes == {
        "Text": "Document 5 skipped: no `kind`.",
        "DaemonSet": "till skipped: only Deployments and StatefulSets are listed.",
        "till": "No address: no Service here selects its pods.",
        "idle": "Skipped: 0 replicas.",
        "Services": "outside skipped: no Deployment or StatefulSet here matches the selector.",
    }


def test_a_template_of_helm_is_refused_with_its_line() -> None:
    with pytest.raises(BadInput, match=r"line 4: .* render it first"):
        read(TILL.replace("{name: till}", "{{ .Values.metadata }}"))


def test_a_folder_is_read_as_by_kubectl(tmp_path: Path) -> None:
    (tmp_path / "deployment.yaml").write_text(TILL)
    (tmp_path / "service.yml").write_text(service("till", "{port: 80}", metadata="namespace: shop"))
    (tmp_path / "README.md").write_text("a: [")
    (till,) = inspection.read_files(tmp_path, environment={}).services
    assert till.service.nodes[0].address == "till.shop.svc:80"
