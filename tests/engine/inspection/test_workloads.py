"""What discovery learns of Kubernetes workloads, from manifests and from the API of a cluster."""

import json
from unittest.mock import ANY

import pytest
import yaml

from engine import inspection
from engine.formats.json_object import Json
from engine.inspection import Discovered
from engine.inspection.discovery import _services
from engine.inspection.workloads.hosts import named_hosts
from engine.wire import agent
from tests.support.kubernetes.fixtures import server, state
from tests.support.kubernetes.shop import FOLDER
from tests.support.kubernetes.workloads import Live, data, deployment, env, live, service, shop

__all__ = ["live", "server", "state"]


@pytest.fixture
def unasked(monkeypatch: pytest.MonkeyPatch) -> None:
    """The names in manifests are those of no cluster here."""
    monkeypatch.setattr(
        "engine.inspection.pasted.described",
        lambda found, _: _services(found, {e.key: "" for e in found}, ask=False),
    )


def read(objects: list[Json]) -> dict[str, Discovered]:
    return {one.service.name: one for one in inspection.read(yaml.safe_dump_all(objects))}


CALLERS = [
    env(REDIS_URL="redis://cache:6380"),
    env(REDIS_URL="redis://cache.shop:6380/1"),
    env(CACHE="cache.shop.svc.cluster.local.:6380"),
    env(CACHE_HOST="cache", CACHE_PORT="6380"),
    env(USER_CACHE_ADDR="cache:6380"),
    env(CACHE_HOST="127.2.0.2"),
    env(NAME="cache", NS={"fieldRef": {"fieldPath": "metadata.namespace"}}, URL="redis://$(NAME).$(NS):6380"),
    env(URL="redis://$(CACHE_SERVICE_HOST):$(CACHE_SERVICE_PORT)"),
    env(URL="redis://store-0.nodes:7000,store-1.nodes.shop.svc:7000"),
    env(URL="redis://alias:6380"),
    env(HOST={"configMapKeyRef": {"name": "settings", "key": "CACHE_HOST"}}),
    env(URL={"secretKeyRef": {"name": "logins", "key": "url"}}),
    {"envFrom": [{"configMapRef": {"name": "settings"}, "prefix": "APP_"}]},
    {"envFrom": [{"secretRef": {"name": "logins"}}]},
    {"args": ["--cache-addr", "cache:6380"]},
]
STRANGERS = [
    env(BACKEND="cache", DB_PASSWORD="cache:6380"),
    env(CORS_ORIGINS="http://cache:6380"),
    env(URL="redis://cache.other:6380"),
    env(NAME="cache", URL="redis://$$(NAME):6380"),
    {"envFrom": [{"configMapRef": {"name": "settings"}}], **env(CACHE_HOST="localhost")},
]


@pytest.mark.usefixtures("unasked")
@pytest.mark.parametrize("container", [*CALLERS, *STRANGERS], ids=json.dumps)
def test_a_dependency_is_what_the_settings_lead_to(container: Json) -> None:
    found = read(shop(**container))
    assert found["web"].service.depends_on == (("store",) if container in CALLERS else ())
    assert "ter#2" not in json.dumps([one.to_dict() for one in found.values()])


@pytest.mark.parametrize(
    ("value", "hosts"),
    [
        ("jdbc:postgresql://db/shop?user=a", {("db", 5432, "postgres")}),
        ("postgresql+asyncpg://a:1/2@db:6432/shop", {("db", 6432, "postgres")}),
        (
            "mongodb://a:b@m-0.m,m-1.m:27018/?replicaSet=r",
            {("m-0.m", 27017, "mongodb"), ("m-1.m", 27018, "mongodb")},
        ),
        ("http://a:1,https://b", {("a", 1, "http"), ("b", 443, "http")}),
        ("host=db port=6432 password=a.b:1", {("db", 6432, "")}),
        ("Server=db,1433;Password=x", {("db", 1433, "")}),
        ("app:pw@tcp(db:3306)/shop", {("db", 3306, "")}),
        ("dns:///cart:7070", {("cart", 7070, "")}),
        ("https://cdn.example.test/lib@1.2/a.js", {("cdn.example.test", 443, "http")}),
        ("sqlite:///shop.db", set()),
        ("12:30", set()),
    ],
)
def test_the_usual_forms_of_an_address(value: str, hosts: set[tuple[str, int, str]]) -> None:
    assert {host[:3] for host in named_hosts({"SETTING": value}, ())} == hosts


def test_a_host_gets_the_port_beside_it() -> None:
    found = named_hosts(
        {"MAIL_SERVER_HOST": "mail", "MAIL_SERVER_PORT": "25", "PGHOST": "db", "PGPORT": "6432"}, ()
    )
    assert {host[:2] for host in found} == {("mail", 25), ("db", 6432)}


@pytest.mark.usefixtures("unasked")
def test_the_manifests_of_an_application_give_all_that_an_assessment_needs() -> None:
    redis, web = inspection.read_files(FOLDER / "redis.yaml", [FOLDER / "weak.yaml"], environment={}).services
    assert (redis.service.kind, redis.service.entry) == ("redis", "redis.default.svc:6379")
    assert {key: value for key, value in web.document().items() if key != "nodes"} == {
        "name": "web",
        "kind": "http",
        "depends_on": ["redis"],
        "connection": {"path": "/ready"},
        "selector": {"kubernetes": {"workload": "deployment/web", "namespace": "default", "port": 8080}},
        "entry": "web.default.svc:80",
    }


@pytest.mark.usefixtures("unasked")
@pytest.mark.parametrize(
    ("probes", "kind", "connection"),
    [
        ({"livenessProbe": {"httpGet": {"path": "/alive", "port": 7070}}}, "tcp", {}),
        ({"readinessProbe": {"grpc": {"port": 7070}}}, "grpc", {}),
        ({"readinessProbe": {"httpGet": {"path": "/up", "port": 9000}}}, "tcp", {}),
        (
            {"readinessProbe": {"httpGet": {"path": "up", "port": "main", "scheme": "HTTPS"}}},
            "http",
            {"path": "/up", "tls": True, "verify": False},
        ),
        (
            {
                "ports": [{"name": "main", "containerPort": 7070}],
                "readinessProbe": {
                    "httpGet": {"port": 7070, "httpHeaders": [{"name": "Host", "value": "shop"}]}
                },
            },
            "http",
            {"path": "/", "host": "shop"},
        ),
    ],
)
def test_checks_follow_the_readiness_probe(probes: Json, kind: str, connection: Json) -> None:
    web = read(shop(**probes))["web"].document()
    assert (web["kind"], web.get("connection", {})) == (kind, connection)


@pytest.mark.usefixtures("unasked")
def test_a_probe_at_a_management_port_keeps_the_entry_address_usable() -> None:
    objects = shop(readinessProbe={"httpGet": {"path": "/up", "port": 9000}})
    objects[1]["spec"]["ports"][0]["name"] = "http"
    assert read(objects)["web"].document()["connection"] == {
        "path": "/up",
        "port": 9000,
        "status": ["2xx", "4xx"],
    }


@pytest.mark.usefixtures("unasked")
def test_a_database_does_not_depend_on_the_hosts_of_a_shared_config_map() -> None:
    shared = {"envFrom": [{"configMapRef": {"name": "all"}}]}
    settings = data("ConfigMap", "all", API_URL="http://front", DB_HOST="db")
    found = read([deployment("db", 5432, **shared), service("db", "db", 5432), *shop(settings, **shared)])
    assert (found["web"].service.depends_on, found["db"].service.depends_on) == (("db",), ())


@pytest.mark.usefixtures("unasked")
def test_a_secret_that_the_manifests_lack_is_named() -> None:
    found = inspection.read_text(yaml.safe_dump_all(shop(envFrom=[{"secretRef": {"name": "sealed"}}])))
    assert found.problems == {"Secret sealed": "Not in these manifests, so dependencies may be missing."}


def test_a_cluster_tells_entry_path_dependencies_and_kinds(
    live: Live, monkeypatch: pytest.MonkeyPatch
) -> None:
    variables = env(
        URL={"secretKeyRef": {"name": "logins", "key": "url"}}, PAY="https://pay", MAIL="smtp://mail:25"
    )
    live.add(shop(readinessProbe={"httpGet": {"path": "/ready", "port": "main"}}, **variables))
    found = live.found()
    web, store = found["web"].service, found["store"].service
    assert (web.entry, web.connection.path, web.depends_on) == ("127.2.0.1:80", "/ready", ("store",))
    assert (store.entry, store.kind, live.problem) == ("127.2.0.2:6380", "redis", "")
    assert found["web"].elsewhere == ("mail.shop.svc:25", "pay.example.test:443")
    assert [said.path for said in live.server.asked("GET", "secrets|configmaps")] == [
        "/api/v1/namespaces/shop/secrets/logins"
    ]


def test_a_missing_right_is_named_and_the_rest_is_found(live: Live, monkeypatch: pytest.MonkeyPatch) -> None:
    live.add(shop(envFrom=[{"secretRef": {"name": "logins"}}]))
    live.server.denied = {("get", "secrets")}
    monkeypatch.setenv("CHAOSBOARD_DISCOVERY_NAMESPACES", "shop")
    assert live.found()["web"].service.entry
    assert live.problem == (
        "Dependencies may be missing: the credentials may not get secrets in namespace shop. "
        "Grant the rights of chaosboard-secrets."
    )
    assert all("/namespaces/shop/" in said.path for said in live.server.said)
    monkeypatch.delenv("CHAOSBOARD_DISCOVERY_NAMESPACES")
    live.server.denied = {("list", "pods")}
    assert live.found() == {}
    assert "may not list pods in all namespaces" in live.problem
    assert "CHAOSBOARD_DISCOVERY_NAMESPACES" in live.problem


def test_agents_are_filled_in_and_tell_the_connections(live: Live, monkeypatch: pytest.MonkeyPatch) -> None:
    live.add(shop())
    monkeypatch.setenv("CHAOSBOARD_IMAGE", "chaosboard:1")
    pods = {"workload": "deployment/web", "namespace": "shop", "port": 7070}
    web = live.found()["web"].service
    pods |= {"context": "tests", "server": ANY}
    assert (web.selector, web.depends_on) == ({"kubernetes": pods | {"image": "chaosboard:1"}}, ())
    (status,) = live.server.cluster.get("pods", "shop", "web-1")["status"]["containerStatuses"]
    calls = {status["containerID"].rpartition("/")[2]: ["127.2.0.2:6380"]}
    monkeypatch.setattr(agent, "_present", lambda: {"node-1"})
    monkeypatch.setattr(agent, "_post", lambda *_: {"calls": calls})
    web = live.found()["web"].service
    assert (web.selector, web.depends_on) == ({"kubernetes": pods | {"agents": True}}, ("store",))
