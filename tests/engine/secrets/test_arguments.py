"""Secrets in the arguments of commands are sealed, and the command still gets them."""

import json
import shlex
import sys
from pathlib import Path

import pytest

from engine import faults, probes, secrets
from engine.assessment.cluster import failover_command
from engine.drivers import driver_for
from engine.errors import Refused
from engine.host.commands import CommandLine
from engine.parameters import build, dump
from engine.target import Target, urls
from engine.target.capabilities import Kill
from tests.support.harness.deadline import until

SECRET = "tulip"  # has no shape that gives it away


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))


@pytest.mark.parametrize(
    "shown",
    [
        "redis-cli -h db -a … failover",
        "/opt/bin/valkey-cli --pass … ping",
        "redis-cli -u redis://…@db:6379 ping",
        "redis-cli -u rediss://app:…@db ping",
        "redis-cli AUTH …",
        "redis-cli config set masterauth …",
        "redis-server --port 1 --requirepass … --masterauth …",
        "tool --password=… --verbose",
        "tool --password … --verbose",
        "tool -token … now",
        "tool --api-key … --client-secret=…",
        "java -Dspring.datasource.password=… -jar app.jar",
        "env PGPASSWORD=… psql",
        "k6 run -e API_TOKEN=… test.js",
        "mysql -h db -uroot -p… shop",
        "mariadb-admin -p… shutdown",
        "mongosh -u app -p … --eval 'rs.stepDown()'",
        "curl -u app:… https://db",
        "curl -sSu app:… https://db",
        "curl -uapp:… https://db",
        "curl --user=app:… https://db",
        "curl -H 'Authorization: Bearer …' https://db",
        "curl --header 'X-Api-Key: …' https://db",
        "curl '--header=Authorization: Basic …' https://db",
        "curl 'https://db/failover?token=…&to=b'",
        """curl -d '{"password": "…"}' https://db""",
        "curl -d 'user=app&password=…' https://db",
        "etcdctl --user root:… move-leader 1",
        "rabbitmqadmin -u app -p … list queues",
        "psql postgresql://app:…@db/shop",
        "psql 'host=db password=… user=app'",
        "nats -s nats://…@db server ls",
        "sshpass -p … ssh -p 22 db reboot",
        "docker login -u app -p … registry",
        "sudo -u redis docker exec -u 0:0 db redis-cli -a … ping",
        "ssh -p 22 db 'redis-cli -a … failover && ls -a dir'",
        """sh -c 'PGPASSWORD=… psql; mysql -p… shop'""",
    ],
)
def test_a_secret_is_sealed_and_the_rest_stays_readable(shown: str) -> None:
    words = shlex.split(shown.replace("…", SECRET))
    sealed = secrets.seal_arguments(words)
    assert SECRET not in str(sealed)
    assert secrets.mask_arguments(sealed) == secrets.mask_arguments(words) == shlex.split(shown)
    assert secrets.seal_arguments(sealed) == sealed
    assert secrets.reveal_arguments(sealed) == words


@pytest.mark.parametrize(
    "secret", ["two words", "-dash", "a;b&c=d", 'it\'s "so"', "{braces}", "12345", "$igns", "ü@:/"]
)
@pytest.mark.parametrize(
    "form", ["redis-cli -a …", "tool --password=…", "mysql -p…", "curl -u app:…", "env DB_PASSWORD=…"]
)
def test_an_odd_secret_is_sealed_as_a_whole(form: str, secret: str) -> None:
    words = [word.replace("…", secret) for word in form.split()]
    sealed = secrets.seal_arguments(words)
    assert secrets.mask_arguments(sealed) == form.split()
    assert secrets.reveal_arguments(sealed) == words


@pytest.mark.parametrize(
    "line",
    [
        "ssh -p 22 db uptime",
        "ls -a dir",
        "mkdir -p /tmp/broken",
        "psql -p 5432 -U app --no-password shop",
        "mysql -P3306 -p shop",
        "redis-cli -p 6379 -n 2 --scan --pattern 'session:{prefix}*'",
        "docker run -p 80:80 -u 1000:1000 image",
        "docker login --password-stdin registry",
        "tool --password-file /run/secrets/db --token-url https://db/token",
        "aws rds failover-db-cluster --db-cluster-identifier shop",
        "aws secretsmanager rotate-secret --secret-id shop",
        "kubectl patch cluster db -p '{\"spec\": {}}'",
        "curl -u app -H 'Accept: text/html' https://db/health?full=1",
        "git clone ssh://git@host/repository",
        "sh -c 'redis-cli -a \"$REDIS_PASSWORD\" ping'",
    ],
)
def test_a_harmless_argument_stays(line: str) -> None:
    assert secrets.seal_arguments(shlex.split(line)) == shlex.split(line)


def test_each_command_is_stored_sealed() -> None:
    line = f"redis-cli -a {SECRET} failover"
    in_pod = build(faults.REGISTRY.get("exec"), {"command": line, "undo": line})
    drivers = [
        {"process": {"command": line}},
        {"ssh": {"host": "db", "local": {"process": {"restart_command": line}}}},
    ]
    nodes = [{"name": f"n{i}", "address": f"db:{i}", "driver": one} for i, one in enumerate(drivers, 1)]
    stored = [
        failover_command.read_command(line),
        dump(in_pod),
        dump(build(probes.REGISTRY.get("command"), {"command": line})),
        Target.from_dict({"name": "db", "nodes": nodes}).to_dict(),
    ]
    assert SECRET not in json.dumps(stored)
    assert failover_command.read_command(stored[0]) == stored[0]
    assert "`redis-cli -a … failover`" in in_pod.line(["n1"])


def test_another_host_gets_the_command_in_clear_since_it_has_no_key() -> None:
    words = ["redis-server", "--requirepass", SECRET]
    driver = {"ssh": {"host": "db", "local": {"process": {"port": 1, "restart_command": words}}}}
    (node,) = Target.from_dict({"name": "db", "nodes": [{"address": "db:1", "driver": driver}]}).nodes
    assert driver_for(node, Kill)[1].remote_node(node)["driver"]["process"]["restart_command"] == words


@pytest.mark.slow
def test_the_program_gets_the_secret_and_its_output_is_masked() -> None:
    script = "import sys; print(sys.argv[2], sys.argv[2][::-1])"
    running = CommandLine([sys.executable, "-c", script, "--password", SECRET]).start({})
    running.status(30)
    running.close()
    assert running.lines() == [f"[secret] {SECRET[::-1]}"]


@pytest.mark.slow
def test_a_started_process_gets_the_secret(tmp_path: Path) -> None:
    script = "import sys, time; open('got', 'w').write(sys.argv[2]); time.sleep(60)"
    process = {"command": [sys.executable, "-c", script, "--password", SECRET], "cwd": str(tmp_path)}
    (node,) = Target.from_dict(
        {"name": "job", "kind": "worker", "nodes": [{"driver": {"process": process}}]}
    ).nodes
    driver = driver_for(node, Kill)[1]
    assert driver.prepare(node)
    try:
        until(lambda: (tmp_path / "got").exists() and (tmp_path / "got").read_text() == SECRET)
        # A process that was started with the command in clear is still found.
        assert build(type(driver), process).find(node) == driver.find(node)
    finally:
        driver.release(node)


def test_a_command_of_another_key_does_not_start(monkeypatch: pytest.MonkeyPatch) -> None:
    command = CommandLine(["echo", "--password", SECRET])
    monkeypatch.setenv("CHAOSBOARD_SEAL_KEY", "another key")
    with pytest.raises(Refused, match="encrypted with a different key"):
        command.start({})


@pytest.mark.parametrize("scheme", ["redis", "rediss", "valkey", "redis+sentinel"])
def test_the_one_word_in_a_redis_url_is_the_password(scheme: str) -> None:
    url = f"{scheme}://{SECRET}@db:1/0"
    connection = urls.read(url).connection
    assert (connection.get("user"), connection["password"]) == (None, SECRET)
    service = Target.from_dict({"name": "db", "nodes": [{"address": url}]})
    shown = [
        urls.seal_secrets(url),
        urls.mask_secrets(url),
        urls.with_placeholders(url, ["a:1"]),
        service.to_dict(),
    ]
    assert SECRET not in json.dumps([*shown, secrets.Masker()(f"Can't connect to {url}")])
    assert secrets.secrets_in({"CACHE": url}) == [SECRET]


def test_the_word_is_a_user_if_the_password_stands_elsewhere() -> None:
    assert urls.read("redis://app@db?password=pw").connection == {"user": "app", "password": "pw"}
    assert urls.read("redis://app:@db").connection == {"user": "app"}
    document = {"name": "db", "nodes": [{"address": "redis://app@db"}], "connection": {"password": "pw"}}
    assert Target.from_dict(document).connection.login() == ("app", "pw")
