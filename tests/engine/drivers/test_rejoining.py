"""A restarted node rejoins its cluster, and never founds a second one."""

import subprocess
import sys

import pytest

from engine import undo
from engine.drivers.server_settings import start_settings
from engine.drivers.shared import rejoining
from engine.errors import Refused
from engine.inspection.dependencies.failover import known_failover
from engine.stores.mysql import rejoining as mysql
from engine.target import Target
from tests.support.databases.galera import running_galera
from tests.support.databases.logins import service
from tests.support.databases.mysql import APP, sql
from tests.support.faults.injections import prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until


@pytest.fixture
def variables(monkeypatch):
    """What each MySQL server reports."""
    reported = {}
    monkeypatch.setattr(
        mysql, "_rows", lambda node, query: reported.items() if query == mysql.VARIABLES else []
    )
    return reported


def three(kind):
    return Target.from_dict(service(kind, 1, 2, 3))


@pytest.mark.parametrize(
    ("kind", "options", "environ"),
    [
        ("etcd", ["--force-new-cluster"], {}),
        ("etcd", [], {"ETCD_FORCE_NEW_CLUSTER": "true"}),
        ("mariadb", ["--wsrep_new_cluster"], {}),
        ("mariadb", [], {"_WSREP_NEW_CLUSTER": "--wsrep-new-cluster"}),
        ("mysql", ["--loose-group-replication-bootstrap-group=ON"], {}),
    ],
)
def test_a_bootstrap_option_is_dropped_from_a_command_and_refused_in_a_container(
    kind, options, environ, variables, tmp_path
):
    node, *peers = three(kind).nodes
    plain = {"argv": ["server", "--force-new-cluster=false"], "environ": {}, "cwd": str(tmp_path)}
    first = {**plain, "argv": plain["argv"] + options, "environ": environ}
    assert rejoining.capture(node, peers, first) == {"how": plain}
    config = {"Cmd": options, "Env": [f"{name}={value}" for name, value in environ.items()]}
    with pytest.raises(Refused, match="n1 would start a second cluster: its container has"):
        rejoining.check(node, peers, "container", lambda: start_settings.container_settings(config))


@pytest.mark.parametrize(
    ("kind", "options", "line"),
    [
        ("etcd", ["--config-file", "conf"], "force-new-cluster: true"),
        ("mariadb", ["--defaults-file=conf"], 'wsrep_cluster_address = "gcomm://"'),
    ],
)
def test_a_bootstrap_setting_in_a_file_is_refused(kind, options, line, variables, tmp_path):
    node, *peers = three(kind).nodes
    launch = {"argv": ["server", *options], "environ": {}, "cwd": str(tmp_path)}
    (tmp_path / "conf").write_text(f"# {line}\n")
    rejoining.capture(node, peers, launch)
    (tmp_path / "conf").write_text(f"{line}\n")
    with pytest.raises(Refused, match="second cluster"):
        rejoining.capture(node, peers, launch)


def test_a_bootstrap_option_is_found_in_any_line_of_a_variable_of_a_unit(tmp_path, monkeypatch):
    (tmp_path / "etcd").write_text('OPTIONS="--name n1 \\\n  --force-new-cluster"\n', encoding="utf-8")
    shown = f"EnvironmentFiles={tmp_path}/etcd (ignore_errors=no)"
    monkeypatch.setattr(start_settings.systemctl, "run_systemctl", lambda *_: shown)
    node, *peers = three("etcd").nodes
    with pytest.raises(Refused, match="its unit has `--force-new-cluster`"):
        rejoining.check(node, peers, "unit", lambda: start_settings.of_unit(False, "etcd"))


def test_an_outage_that_needs_a_person_is_refused(variables):
    refuse, cluster = mysql.MysqlRejoin().refuse_outage, three("mysql")
    refuse(cluster, 3, [{}], is_crash=False)
    variables["wsrep_provider_options"] = "pc.recovery = true"
    refuse(cluster, 3, [{}], is_crash=True)
    with pytest.raises(Refused, match="manual bootstrap"):
        refuse(cluster, 3, [{}], is_crash=False)
    variables["group_replication_group_name"] = "orders"
    refuse(cluster, 1, [{}], is_crash=True)
    with pytest.raises(Refused, match="2 of 3 nodes"):
        refuse(cluster, 2, [{}], is_crash=True)


@pytest.mark.systems
@pytest.mark.parametrize("fault", ["stop", pytest.param("kill", marks=pytest.mark.sweep)])
def test_another_process_brings_all_of_galera_back_with_the_last_write(fault, state):
    with running_galera(2) as members:
        document = service("mariadb", *(member.port for member in members), **APP)
        for node, member in zip(document["nodes"], members, strict=True):
            node["driver"] = {"process": {"port": member.port}}
        target, params = Target.from_dict(document), {"grace": "2m"} if fault == "stop" else {}
        assert known_failover(target) == (10, "Galera's evs.suspect_timeout (5)")
        first, last = (prepared(state, target, name, fault, **params) for name in ("n1", "n2"))
        sql(members[1], "CREATE TABLE lab.t (id int PRIMARY KEY)")
        if fault == "stop":  # the node that has founded the cluster misses the write
            first.inject()
        sql(members[1], "INSERT INTO lab.t VALUES (7)")
        if fault == "kill":
            until(lambda: sql(members[0], "SELECT id FROM lab.t", check=False))
            first.inject()
        last.inject()

        def is_rolled_back():
            subprocess.run([sys.executable, "-m", "engine", "heal", "--all"])
            return not undo.records(state)

        until(is_rolled_back, 240)
        for member in members:
            until(member.is_synced)
            assert sql(member, "SELECT id FROM lab.t") == [["7"]]
            assert sql(member, "SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "2"
