"""Dependencies are learnt from real connections, in network namespaces of the test's own."""

import json
import os
import socketserver
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import psutil
import pytest

from engine import ROOT
from engine.errors import BadInput
from engine.host import processes
from engine.host.network import networks as host_networks
from engine.host.network import ports
from engine.host.sockets.call_record import Connect, Listener, Record
from engine.host.sockets.first_packets import server_name
from engine.inspection import Discovered, discover, discovery
from engine.inspection.configuration.programs import plain_name, service_name
from engine.inspection.dependencies import call_learning
from engine.inspection.dependencies.call_map import _runs_code_of
from engine.inspection.dependencies.served_url import service_at_url
from engine.inspection.dependency_settings import web_backends
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.network import networks
from tests.support.programs import calling_stack as stack
from tests.support.programs.calling_stack import MAIL, PROVIDER, STORE, WEB
from tests.support.servers import name_server

WAITS = "import fcntl, os, termios; os.isatty(0) and fcntl.ioctl(0, termios.TIOCSCTTY); print(flush=True); input()"


def learnt(*command: str) -> Any:
    networks.need_networks()
    return json.loads(subprocess.check_output(command, cwd=ROOT, timeout=60))


@pytest.mark.systems
def test_short_calls_are_followed_through_a_unix_socket_and_those_of_others_are_not_counted() -> None:
    seen = learnt("unshare", "--net", *stack.command("scene"))
    assert seen["calls"] == [[0, STORE, False, False], [WEB, 0, True, False]]


@pytest.mark.systems
def test_without_root_the_result_says_that_short_calls_can_have_been_missed() -> None:
    seen = learnt("unshare", "--net", "setpriv", "--bounding-set=-net_raw,-sys_nice", *stack.command("scene"))
    assert seen["notes"] == [call_learning.SAMPLED]
    assert [WEB, 0, True, False] in seen["calls"]


@contextmanager
def answering(space: networks.Space, port: int) -> Iterator[None]:
    """A server of this process, which is never offered as a service."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(4096)
            time.sleep(0.3)  # on a busy machine, the watcher must still find the connection open

    with host_networks.inside(
        space.path, lambda: socketserver.TCPServer((space.address, port), Handler)
    ) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


@pytest.mark.systems
def test_other_hosts_are_named_by_sni_and_by_dns() -> None:
    networks.need_networks()
    with networks.network(3) as network, ExitStack() as servers:
        provider, mail, own = network.spaces
        assert (provider.address, mail.address) == (PROVIDER, MAIL)
        servers.enter_context(answering(provider, 443))
        servers.enter_context(answering(mail, 25))
        servers.enter_context(name_server.serving(MAIL, {"mail.example.test.": MAIL}, mail.path))
        seen = learnt(*networks.entering(own.path, *stack.command("outward")))
    assert [row[1] for row in seen["calls"]] == ["mail.example.test:25", "pay.example.test:443"]


@pytest.mark.systems
def test_nothing_of_a_watch_outlasts_kill_9() -> None:
    networks.need_networks()
    with networks.network(0) as network:
        pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "cwd": ROOT}
        web = network.start(network.hub, *stack.command("web", WEB), **pipes)
        assert web.stdout
        assert web.stdout.readline()
        watching = network.start(network.hub, *stack.command("killed"), **pipes)
        assert watching.stdout
        assert watching.stdout.readline()
        (watcher,) = map(processes.identity, processes.children(watching.pid))
        packet_sockets = Path(f"/proc/{web.pid}/net/packet")
        assert len(packet_sockets.read_text().splitlines()) == 2
        assert not networks.tables(network.hub)
        watching.communicate(b"\n")
        until(
            lambda: processes.status(watcher) == "gone" and len(packet_sockets.read_text().splitlines()) == 1
        )
        web.kill()
        web.communicate()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("word", "in_terminal", "is_worker"),
    [("jobs", False, True), ("worker", True, True), ("shell", True, False)],
)
def test_a_console_beside_the_application_is_no_worker(
    word: str, in_terminal: bool, is_worker: bool, tmp_path: Path
) -> None:
    with ExitStack() as started:

        def start(word: str, *, in_terminal: bool) -> int:
            ends = os.openpty() if in_terminal else os.pipe()[::-1]
            started.callback(lambda: [*map(os.close, ends)])
            line = [sys.executable, "-c", WAITS, word]
            process = started.enter_context(
                subprocess.Popen(
                    line, cwd=tmp_path, stdin=ends[1], stdout=subprocess.PIPE, start_new_session=True
                )
            )
            started.callback(process.kill)
            assert process.stdout
            process.stdout.readline()
            return process.pid

        web = start("web", in_terminal=False)
        assert _runs_code_of(start(word, in_terminal=in_terminal), web) == is_worker


@pytest.mark.parametrize(
    ("found_by", "is_offered"), [({"pid_file": "mailer.pid"}, True), ({"match": "a.py"}, False)]
)
def test_an_app_of_pm2_that_calls_only_web_services_is_no_script(
    found_by: dict[str, str], is_offered: bool
) -> None:
    node = Node("mailer", "", control="process", control_params=found_by)
    mailer = Discovered(Target("mailer", (node,), "worker", depends_on=("web",)), "Processes", "")
    web = Discovered(stack.target("web", WEB), "Processes", "")
    assert (mailer in discovery._without_clients([web, mailer])) == is_offered


def test_a_service_out_of_sight_is_said_to_be_unwatched() -> None:
    with call_learning.watch_calls(Target("shop", (Node("n1", "shop.example.test:80"),))) as watch:
        assert not watch.is_on
    assert call_learning.learn(watch).notes == (
        "The calls of shop were not watched: chaosboard can't find their processes on this host.",
    )


def test_a_connection_of_a_process_to_itself_is_no_dependency() -> None:
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as pair:
        lent = pair.server_address[1]
    with stack.started("store", port := ports.choose(1)[0]) as process:
        connects = tuple(
            Connect([process.pid], host_networks.inode_or_zero("self"), "127.0.0.1", to) for to in (lent, 9)
        )
        node = Node("n1", f"127.0.0.1:{port}", control="process", control_params={"port": port})
        watch = call_learning.Watch(Target("web", (node,)), (), record=Record(connects))
        assert [each.name for each in call_learning.learn(watch, ask=False).dependencies] == ["127.0.0.1:9"]


def test_the_port_mapper_of_an_erlang_node_is_no_dependency(tmp_path: Path) -> None:
    (tmp_path / "epmd").symlink_to("/bin/cat")
    (port,), home = ports.choose(1), host_networks.inode_or_zero("self")
    with (
        stack.started("store", port) as process,
        subprocess.Popen([tmp_path / "epmd"], stdin=subprocess.PIPE) as mapper,
    ):
        until(lambda: psutil.Process(mapper.pid).name() == "epmd")
        record = Record(
            (Connect([process.pid], home, "127.0.0.1", 9),), (Listener([mapper.pid], home, "127.0.0.1", 9),)
        )
        node = Node("n1", f"127.0.0.1:{port}", control="process", control_params={"port": port})
        watch = call_learning.Watch(Target("broker", (node,)), (), record=record)
        assert not call_learning.learn(watch, ask=False).dependencies


def test_the_name_in_a_client_hello_is_read_and_never_a_part_of_it() -> None:
    hello = stack.hello("Pay.example.test")
    assert {server_name(hello[:size]) for size in range(len(hello) + 1)} == {"", "pay.example.test"}


def test_a_url_leads_to_its_process_and_any_other_to_a_plain_address() -> None:
    (port,) = ports.choose(1)
    with stack.started("store", port) as process:
        found = service_at_url(f"http://localhost:{port}/health")
        assert str(process.pid) in found.about
    (node,) = found.service.nodes
    assert (node.address, node.control, node.control_params) == (
        f"localhost:{port}",
        "process",
        {"port": port},
    )
    assert (found.service.kind, found.service.connection.path) == ("http", "/health")
    assert service_at_url(f"http://127.0.0.1:{port}").service.nodes[0].control == ""
    with pytest.raises(BadInput, match="full URL"):
        service_at_url("localhost:80")


@pytest.mark.parametrize(
    ("configuration", "expected"),
    [
        ("location ~ \\.php$ { fastcgi_pass unix:/run/php.sock; }", ["unix:/run/php.sock"]),
        (
            "upstream php { server unix:/a.sock; server b:9000 backup; } fastcgi_pass php;",
            ["unix:/a.sock", "b:9000"],
        ),
        ("proxy_pass http://unix:/run/app.sock:/uri/; proxy_pass http://$host;", ["unix:/run/app.sock"]),
        ('SetHandler "proxy:unix:/run/php.sock|fcgi://localhost"', ["unix:/run/php.sock"]),
        ("ProxyPassMatch ^/(.*)$ fcgi://127.0.0.1:9000/var/www/$1", ["127.0.0.1:9000"]),
    ],
)
def test_the_backends_of_a_web_server_are_read(configuration: str, expected: list[str]) -> None:
    assert web_backends.backends(configuration) == expected


@pytest.mark.systems
def test_discovery_finds_the_server_behind_an_included_fastcgi_pass(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (port,) = ports.choose(1)
    (tmp_path / "sites").mkdir()
    (tmp_path / "link.sock").symlink_to("app.sock")
    (tmp_path / "sites/wiki").write_text(
        f"upstream php {{ server unix:{tmp_path}/link.sock; }}  # server unix:{tmp_path}/other.sock;\n"
        f"server {{ listen 127.0.0.1:{port}; location /wiki {{ fastcgi_pass php; }} }}"
    )
    (tmp_path / "nginx.conf").write_text(
        f"daemon off; pid {tmp_path}/pid; events {{}} http {{ access_log off; include sites/*; }}"
    )
    monkeypatch.setenv("CHAOSBOARD_DISCOVERY_PORTS", str(port))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")
    with (
        stack.started("store", tmp_path / "app.sock") as app,
        stack.started("store", tmp_path / "other.sock"),
    ):
        nginx = psutil.Popen(["nginx", "-e", "stderr", "-c", str(tmp_path / "nginx.conf")])
        try:
            until(lambda: processes.listeners(port))
            behind, front = (one for one in discover().services if one.source == "Processes")
        finally:
            nginx.terminate()
            nginx.wait()
    assert front.service.depends_on == (behind.service.name,)
    assert behind.about.endswith(f"pid {app.pid}")


@pytest.mark.parametrize(
    ("environment", "name"),
    [
        ({"pm_id": "0", "name": "checkout"}, "checkout"),
        ({"pm2_env": '{"pm_id": 1, "name": "mailer"}'}, "mailer"),
        ({"pm_id": "0", "name": "index"}, "api"),
        ({"name": "checkout"}, "api"),
        ({"pm2_env": "["}, "api"),
    ],
)
def test_an_app_of_pm2_has_the_name_of_its_list(environment: dict[str, str], name: str) -> None:
    assert service_name("node", ["node", "api.js"], "/srv", environment) == name


def test_php_fpm_is_named_without_its_version() -> None:
    assert {plain_name(name) for name in ("php-fpm8.2", "php8.2-fpm", "php-fpm")} == {"php-fpm"}
