"""Discovery proposes the port of a balancer or pooler as the entry address of the nodes behind it."""

import subprocess
from pathlib import Path

import pytest

from engine.inspection import discovery
from engine.inspection.configuration.balancers import Route, routes, routes_of
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping.entries import Group, entries
from engine.inspection.ports.protocols import Spoken
from tests.support.harness.deadline import until

HAPROXY = """
listen stats
  bind *:7000
listen a
  bind :::5001 v4v6
  option httpchk HEAD /replica
  server pg1 pg1:5432 check port 8008
frontend orders_front
  bind 127.0.0.1:5433,[::1]:5434
  default_backend read_write
backend read_write
  option httpchk GET /read-write
  # server old old:5432
  server pg1 pg1:5432 check port 8008
  server pg2 localhost:5442
listen orders_ro
  bind *:5002
  server pg1 pg1:5432
"""
NGINX = (
    "stream { upstream pg { server a:5432; server b:5432 backup; } server { listen 5000; proxy_pass pg; } }"
)
PGBOUNCER = "[databases]\n;old = host=old\nshop = host=lb port=5000\n[pgbouncer]\nlisten_port = 6543\n"
ONE, BOTH = frozenset({"pg1:5432"}), frozenset({"pg1:5432", "127.0.0.1:5442"})


def test_the_configuration_tells_where_each_port_leads() -> None:
    assert routes("haproxy", HAPROXY) == {
        7000: Route(frozenset()),
        5001: Route(ONE, reads=True),
        5002: Route(ONE, reads=True),
        5433: Route(BOTH),
        5434: Route(BOTH),
    }
    assert routes("nginx", NGINX) == {5000: Route(frozenset({"a:5432", "b:5432"}))}
    assert routes("pgbouncer", PGBOUNCER) == {6543: Route(frozenset({"lb:5000"}))}


@pytest.mark.parametrize(
    ("database", "server"),
    [
        ("* =", "127.0.0.1:5432"),
        ("shop = dbname=shop port=5433", "127.0.0.1:5433"),
        ("* = host=/var/run/postgresql", "127.0.0.1:5432"),
        ("* = host=@abstract", "127.0.0.1:5432"),
        ("port = host=db\r", "db:5432"),
    ],
)
def test_pgbouncer_leads_to_its_own_host_over_a_unix_socket(database: str, server: str) -> None:
    text = f"[users]\napp = pool_mode=session\n[databases]\n{database}\n[pgbouncer]\nauth_type = md5\n"
    assert routes("pgbouncer", text) == {6432: Route(frozenset({server}))}


def test_files_that_pgbouncer_includes_are_read_from_its_working_directory(tmp_path: Path) -> None:
    files = {
        "main.ini": "[databases]\r\n%include my shop.ini \r\n;%include old.ini\n%include no.ini\n%include end.ini",
        "my shop.ini": f"shop = host=db\n  %include {tmp_path}/users.ini\n%include my shop.ini",
        "users.ini": "users = host=other port=5000\n%include secrets.ini",
        "old.ini": "old = host=old",
        "end.ini": "[pgbouncer]\nlisten_port = 6543",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "secrets.ini").touch(mode=0)
    (tmp_path / "pgbouncer").symlink_to("/bin/cat")
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL}
    with subprocess.Popen(["./pgbouncer", "-", "main.ini"], cwd=tmp_path, **pipes) as pooler:
        until(Path(f"/proc/{pooler.pid}/cmdline").read_bytes)  # empty for a moment after the start
        assert routes_of(pooler.pid) == {6543: Route(frozenset({"db:5432", "other:5000"}))}


def port(name: str, number: int, kind: str = "postgres", project: str = "ha", **more: object) -> Group:
    own = {"alias": f"{project}/{name}", "project": project, "inside": number, **more}
    return [(Endpoint(name, f"{project}-{name}:{number}", name, **own), Spoken(kind))]


def test_two_balancers_are_named_after_what_is_behind_them() -> None:
    def balancer(number: int, kind: str, server: str) -> Group:
        return port("haproxy", number, kind, balances=True, route=Route(frozenset({server})))

    behind = [port("shop", 80, "http"), port("pg1", 5432)]
    web, database = balancer(1, "http", "shop:80"), balancer(2, "postgres", "pg1:5432")
    for fronts in ([web, database], [database, web]):
        names = discovery._name_groups([*fronts, *behind])
        assert (names["shop-haproxy"], names["pg1-haproxy"]) == (web, database)
    assert "haproxy" in discovery._name_groups([database, *behind])


def test_the_port_for_writes_of_its_own_cluster_is_proposed() -> None:
    services = {
        "orders": port("pg1", 5432),
        "users": port("users", 5432),
        "elsewhere": port("pg1", 5432, project="other"),
        "replicas": port("lb", 5001, route=Route(ONE, reads=True)),
        "to users": port("lb", 5002, route=Route(frozenset({"users:5432"}))),
        "primary": port("lb", 5433, route=Route(ONE)),
    }
    assert entries(services) == {"orders": "ha-lb:5433", "users": "ha-lb:5002"}
    services["pooler"] = port("pooler", 6432, route=Route(frozenset({"lb:5433"})))
    assert entries(services)["orders"] == "ha-pooler:6432"


@pytest.mark.parametrize(
    ("kind", "balances", "proposed"), [("redis", True, True), ("redis", False, False), ("http", True, False)]
)
def test_without_its_configuration_the_calls_of_a_balancer_tell(
    kind: str, balances: bool, proposed: bool
) -> None:
    front = port("lb", 1, kind, balances=balances, calls=frozenset({"ha/n1"}))
    assert entries({"nodes": port("n1", 2, kind), "front": front}) == (
        {"nodes": "ha-lb:1"} if proposed else {}
    )
