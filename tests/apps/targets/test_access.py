"""The plan and the Edit page ask once how to reach the nodes on other hosts. The hosts' answers are built here."""

import re
import threading
from dataclasses import dataclass, field
from html import unescape
from types import SimpleNamespace

import pytest
from django.contrib.auth.models import Permission
from django.core.management import call_command
from django.test import Client

from apps.accounts.models import AllowedHost, Team
from apps.audit.models import Entry
from apps.targets.access import logins
from apps.targets.models import Environment, Node, Target
from engine import target as engine_target
from engine.drivers.ssh import connections
from engine.errors import Unreachable
from engine.host.network import ports
from engine.inspection import Discovered, access
from engine.inspection.access import hosts as host_names
from engine.records.causes import Cause, Reason
from engine.wire import agent
from tests.support.harness.deadline import DEADLINE
from tests.support.hosts.sshd import Sshd
from tests.support.rows import factories
from tests.support.servers.addresses import state, victim

__all__ = ["state", "victim"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]

ADDRESSES = {"db1": "127.0.0.11", "db2": "127.0.0.12", "db3": "127.0.0.13", "quorum": "127.0.0.14"}
STORE = ("db1", "db2", "db3")
QUESTION = "How can chaosboard reach the nodes?"


@dataclass
class Hosts:
    """Answers in place of the engine on each host."""

    contacted: set[str] = field(default_factory=set)
    errors: dict[str, Exception] = field(default_factory=dict)
    stalls: dict[str, threading.Event] = field(default_factory=dict)
    local: dict[str, dict] = field(default_factory=dict)
    coordinators: tuple[str, ...] = ()

    def answer(self, host, message, _seconds=0):
        self.contacted.add(host)
        if host in self.stalls:
            assert self.stalls[host].wait(DEADLINE)
        if host in self.errors:
            raise self.errors[host]
        location = {"host_name": host}
        if message.get("node", {}).get("address", "").startswith(f"{ADDRESSES[host]}:"):
            driver = self.local.get(host, {"systemd": {"unit": "store.service"}})
            location |= {"driver": driver, "coordinators": self.coordinators}
        footprint = {"own": [], "near": []}
        return {
            "host": host,
            "location": location,
            "why": "",
            "what": "",
            "started": False,
            "footprint": footprint,
        }


@pytest.fixture
def home(tmp_path, monkeypatch):
    """Addresses of loopback count as other hosts."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(host_names, "processes", SimpleNamespace(is_this_host=lambda host: False))
    monkeypatch.setattr(logins, "PATIENCE", DEADLINE)
    monkeypatch.setattr("apps.targets.access.page.ROLE_TIMEOUT", DEADLINE)
    (tmp_path / ".ssh").mkdir()
    return tmp_path


@pytest.fixture
def hosts(home, monkeypatch):
    (home / ".ssh/config").write_text("".join(f"Host {h}\nHostName {at}\n" for h, at in ADDRESSES.items()))
    fake = Hosts()
    monkeypatch.setattr(connections, "ask", lambda place, *sent: fake.answer(place.host, *sent))
    return fake


def service(name="orders", on=STORE, kind="redis", **fields):
    environment, _ = Environment.objects.get_or_create(name="default")
    made = Target.objects.create(name=name, kind=kind, environment=environment, **fields)
    (port,) = ports.choose(1)
    for host in on:
        Node.objects.create(target=made, name=host, address=f"{ADDRESSES[host]}:{port}")
    return made


def page(client, row, name="assess"):
    answer = client.get(f"/services/{row.pk}/{name}/")
    assert answer.status_code == 200
    return unescape(answer.text)


def form(text, beginning):
    """Returns the hidden fields of the first form that begins so."""
    start = text.index(beginning)
    fields = {}
    for name, value in re.findall(
        r'type="hidden" name="(\w+)" value="([^"]*)"', text[start:].split("</form>")[0]
    ):
        fields.setdefault(name, []).append(value)
    return fields


def check(client, row, name="assess", **given):
    """Presses the button that checks the hosts, and returns the next page."""
    fields = form(page(client, row, name), '<form class="ways"') | given
    answer = client.post(f"/services/{row.pk}/access/", fields, follow=True)
    assert answer.redirect_chain == [(f"/services/{row.pk}/{name}/", 302)]
    return unescape(answer.text)


def post_by_itself(client, row, text):
    """Sends the request that the page sends without a click."""
    return client.post(
        f"/services/{row.pk}/access/", form(text, "<form hx-post"), headers={"HX-Request": "true"}
    )


def reloads(client, answer):
    """Returns whether the answer stops the polling, and then reloads the page."""
    (url,) = re.findall(r'hx-get="([^"]+)" hx-trigger="load"', answer.text)
    return "HX-Refresh" not in answer and client.get(url)["HX-Refresh"] == "true"


def drivers(row):
    return dict(row.nodes.values_list("name", "control"))


def allow(*names):
    call_command("allow_hosts", *names)


def signed_in(role="editor", *, may_use_host=False):
    user, client = factories.user(role, role), Client()
    if may_use_host:
        user.user_permissions.add(Permission.objects.get(codename="use_host"))
    client.force_login(user)
    return client


def test_the_page_waits_for_one_command_and_then_saves_all_drivers(admin_client, hosts):
    row = service(description="kept")
    first = page(admin_client, row)
    assert QUESTION in first
    assert "Check all 3 hosts" in first
    assert re.search(r"\b0 of \d+ failures can be tested", first)
    assert f'href="/services/{row.pk}/assess/#access">Set up access' in first

    waiting = check(admin_client, row, user="deploy")
    assert "manage.py allow_hosts db1 db2 db3</textarea>" in waiting
    assert post_by_itself(admin_client, row, waiting).status_code == 204
    assert not hosts.contacted

    allow(*STORE)
    assert reloads(admin_client, post_by_itself(admin_client, row, waiting))
    expected = {
        "host": "db2",
        "user": "deploy",
        "sudo": True,
        "local": {"systemd": {"unit": "store.service"}},
    }
    assert expected.items() <= row.nodes.get(name="db2").control_params.items()
    assert Target.objects.get().description == "kept"
    assert Entry.objects.filter(kind="node", by="admin", changes__control=[None, "ssh"]).count() == 3

    later = page(admin_client, row)
    assert later.count(">SSH with sudo<") == later.count(">store.service<") == 3
    assert QUESTION not in later
    assert re.search(r"[1-9]\d* of \d+ failures can be tested", later)


def test_a_node_keeps_its_problem_until_its_host_is_checked_again(admin_client, hosts):
    row = service()
    allow(*STORE)
    hosts.errors["db3"] = Unreachable(Reason("db3 refused <b>ops</b>.", Cause.LOGIN_REFUSED), "Add the key.")
    check(admin_client, row, "edit")
    assert drivers(row) == {"db1": "ssh", "db2": "ssh", "db3": ""}

    hosts.errors.clear()
    hosts.contacted.clear()
    later = admin_client.get(f"/services/{row.pk}/edit/").text
    assert "Login refused" in later
    assert "db3 refused &lt;b&gt;ops&lt;/b&gt;. Add the key." in later
    assert "Check db3 again" in later
    assert "db3" not in hosts.contacted
    assert "Login refused" not in check(admin_client, row, "edit")


def test_a_driver_that_the_settings_refuse_does_not_cost_the_others(admin_client, hosts, settings):
    row, settings.CHAOSBOARD_SSH_HOSTS = service(), list(STORE)
    hosts.local["db2"] = {"process": {"command": ["touch", "x"]}}
    assert "“touch” is not in CHAOSBOARD_COMMANDS" in check(admin_client, row)
    assert drivers(row) == {"db1": "ssh", "db2": "", "db3": "ssh"}


def test_a_silent_host_does_not_block_the_plan(admin_client, hosts, monkeypatch):
    row = service()
    allow(*STORE)
    check(admin_client, row)
    hosts.stalls["db3"] = stall = threading.Event()
    monkeypatch.setattr(logins, "PATIENCE", 0.2)
    text = page(admin_client, row)
    assert "No answer yet" in text
    assert "failures can be tested" not in text

    hosts.errors["db3"] = Unreachable(Reason("db3 is off.", Cause.HOST_DOWN))
    stall.set()
    settled = admin_client.get(f"/services/{row.pk}/assess/" + re.search(r'hx-get="(\?[^"]+)"', text)[1]).text
    assert "Host does not answer" in settled
    assert "<summary>db3 is off. <span" in settled
    assert re.search(r"\b1 of \d+ failures can be tested", settled)  # a switchover needs no SSH


def test_the_coordinator_becomes_a_dependency_and_waits_for_its_own_host(admin_client, hosts, monkeypatch):
    row = service(team=Team.objects.create(name="Payments"))
    hosts.coordinators = (f"{ADDRESSES['quorum']}:{ports.choose(1)[0]}",)
    etcd = engine_target.Target("etcd", (engine_target.Node("e1", hosts.coordinators[0]),), kind="etcd")
    monkeypatch.setattr(access, "coordinator_of", lambda accesses: Discovered(etcd, "SSH", ""))
    allow(*STORE)
    waiting = check(admin_client, row)
    coordinator = row.depends_on.get()
    assert (coordinator.name, coordinator.team) == ("orders-etcd", row.team)
    assert "allow_hosts quorum</textarea>" in waiting
    assert hosts.contacted == set(STORE)

    allow("quorum")
    post_by_itself(admin_client, row, waiting)
    assert drivers(coordinator) == {"e1": "ssh"}
    check(admin_client, row)
    assert Target.objects.count() == 2


def test_an_application_asks_once_for_the_services_that_the_user_may_change(hosts):
    shop, cache = service("shop", ["db1"], "http"), service("cache", ["db2"])
    foreign = service("billing", ["db3"], team=Team.objects.create(name="Payments"))
    shop.depends_on.add(cache, foreign)
    allow(*STORE)
    client = signed_in(may_use_host=True)
    text = page(client, shop)
    assert "2 nodes run on other hosts." in text
    assert "db3" not in text
    check(client, shop, node=[*form(text, '<form class="ways"')["node"], f"{foreign.pk}/db3 db3"])
    assert drivers(shop) | drivers(cache) | drivers(foreign) == {"db1": "ssh", "db2": "ssh", "db3": ""}
    assert "db3" not in hosts.contacted


def test_running_agents_are_matched_without_a_question_or_the_right_to_use_the_host(hosts, monkeypatch):
    row, client = service(), signed_in()
    monkeypatch.setattr(agent, "_post", hosts.answer)
    monkeypatch.setattr(agent, "_present", lambda: {"db1", "db2"})
    assert reloads(client, post_by_itself(client, row, page(client, row)))
    assert drivers(row) == {"db1": "agent", "db2": "agent", "db3": ""}

    text = page(client, row)
    assert "Agent db1" in text
    assert post_by_itself(client, row, text).status_code == 204
    assert "No agent on this host" in check(client, row, way="agents")


def test_ssh_needs_the_right_to_use_the_host_and_the_role_owner(hosts):
    row = service()
    allow(*STORE)
    assert "SSH needs the right to use chaosboard's host. Ask an administrator." in check(signed_in(), row)
    operator = signed_in("operator", may_use_host=True)
    assert QUESTION not in page(operator, row)
    assert operator.post(f"/services/{row.pk}/access/", {"node": f"{row.pk}/db1 db1"}).status_code == 403
    assert not hosts.contacted


@pytest.mark.parametrize("user", ["-oProxyCommand=id", "ops -p 2", "a;id", "$(id)", "a\nb", "%h", "a:b", "é"])
def test_the_user_is_only_a_name(admin_client, hosts, user):
    row = service(on=["db1"])
    allow("db1")
    assert "The user name is not valid." in check(admin_client, row, "edit", user=user)
    assert not hosts.contacted


def test_a_request_can_neither_choose_nor_allow_a_host(admin_client, hosts):
    row = service(on=["db1"])
    allow("quorum")
    check(
        admin_client,
        row,
        "edit",
        node=[f"{row.pk}/db1 quorum", f"{row.pk}/db1 db1"],
        awaited=["db1", "quorum"],
    )
    assert not hosts.contacted
    assert [host.name for host in AllowedHost.objects.all()] == ["quorum"]


@pytest.mark.slow
def test_a_process_is_found_behind_a_real_sshd(admin_client, home, victim):
    sshd = Sshd(home)
    try:
        (home / ".ssh/config").write_text(
            f"Host far\nHostName 127.0.0.1\nPort {sshd.port}\nIdentityFile {sshd.key}\n"
            f"UserKnownHostsFile {sshd.known_hosts}\n"
        )
        keys = home / "authorized_keys"  # the engine is copied into the test's own home
        keys.write_text(f'command="env HOME={home} sh -c \\"$SSH_ORIGINAL_COMMAND\\"" {keys.read_text()}')
        row = service(on=[], kind="tcp")
        Node.objects.create(target=row, name="n1", address=victim.address)
        waiting = check(admin_client, row, "edit")
        assert "allow_hosts far</textarea>" in waiting
        assert "Accepted" not in (home / "sshd.log").read_text()

        allow("far")
        post_by_itself(admin_client, row, waiting)
        assert drivers(row) == {"n1": "ssh"}
        assert f"pid {victim.pid}," in admin_client.get(f"/services/{row.pk}/access/").text
    finally:
        sshd.stop()


def test_the_command_saves_ssh_drivers_for_the_allowed_hosts_of_a_stored_service(hosts, capsys):
    row, words = service(), ("assess", "orders", "--dry-run", "--yes", "--ssh")
    with pytest.raises(SystemExit, match="3"):
        call_command(*words)
    assert ("allow_hosts db1 db2 db3" in capsys.readouterr().err, hosts.contacted) == (True, set())
    allow(*STORE)
    call_command(*words)
    assert drivers(row) == dict.fromkeys(STORE, "ssh")
