"""Services that a text describes."""

import pytest

from engine import inspection
from engine.errors import BadInput

COMPOSE = """
name: shop
services:
  web:
    image: nginx:1.27
    ports: ["18080:80", {target: 443, published: "18443"}]
    depends_on: [api]
  api:
    build: .
    ports: ["127.0.0.1:18000:8000/tcp"]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: postgres:17@sha256:0123
"""
MANIFEST = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout, namespace: shop}
spec:
  replicas: 2
  template:
    metadata: {labels: {app: checkout}}
    spec: {containers: [{name: main, image: "registry.example:5000/redis:8", ports: [{containerPort: 6379}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: cache, namespace: shop}
spec: {selector: {app: checkout}, ports: [{port: 6380}]}
"""


def test_a_compose_file_names_its_services_and_their_arrows() -> None:
    services = {item.service.name: item for item in inspection.read(COMPOSE)}
    web, api, db = (services[name].service for name in ("web", "api", "db"))
    assert (web.kind, web.nodes[0].address, web.depends_on) == ("http", "127.0.0.1:18080", ("api",))
    assert (api.nodes[0].address, api.depends_on) == ("127.0.0.1:18000", ("db",))
    assert (db.kind, db.nodes[0].control_params["container"]) == ("postgres", "shop-db-1")
    assert services["db"].missing == ("port",)


def test_a_manifest_has_a_node_for_each_replica() -> None:
    (discovered,) = inspection.read(MANIFEST)
    nodes = discovered.service.nodes
    assert discovered.service.kind == "redis"
    assert [node.address for node in nodes] == ["cache.shop.svc:6380"] * 2
    pod = {"namespace": "shop", "workload": "deployment/checkout", "index": 1}
    assert nodes[1].control_params.items() >= pod.items()


def test_a_url_is_one_service() -> None:
    (discovered,) = inspection.read("redis://:secret@127.0.0.1:1/3")
    assert (discovered.service.kind, discovered.service.nodes[0].address) == ("redis", "127.0.0.1:1")
    assert discovered.service.connection.database == "3"


@pytest.mark.parametrize("text", ["", "hello", "services: 3", "a: [", "kind: Deployment", "gopher://x:1"])
def test_other_texts_are_refused(text: str) -> None:
    with pytest.raises(BadInput):
        inspection.read(text)
