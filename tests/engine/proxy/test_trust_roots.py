"""`exec --trust` leaves each client the roots that it had, and still lets faults into its calls to the named host."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from engine import ROOT
from engine.__main__ import main
from engine.proxy.exec import _folders, _trusting
from tests.support.faults.injections import state as state
from tests.support.programs.trusting import CURL, ERROR, plain_environ, trusting
from tests.support.servers import https

pytestmark = pytest.mark.systems
CLIENTS = ROOT / "bench/trust/clients"
STORE = "-Djavax.net.ssl.trustStore"
P12 = f"{STORE}=own.p12 {STORE}Password='two words'"
OVERRIDING = {b"REQUESTS_CA_BUNDLE", b"CURL_CA_BUNDLE", b"AWS_CA_BUNDLE"}


def python(*arguments):
    return [sys.executable, str(CLIENTS / "roots.py"), *arguments]


def java(*options):
    return ["java", "-XX:TieredStopAtLevel=1", *options, "-cp", ".", "Client"]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("roots")


@pytest.fixture(scope="module")
def urls(folder, tmp_path_factory):
    """Of a host whose CA is in `own.pem` and the folder `own`, and of the host to name, whose CA is in `named.pem`."""
    with (
        https.serving(tmp_path_factory.mktemp("a")) as own,
        https.serving(tmp_path_factory.mktemp("b")) as named,
    ):
        shutil.copy(named.authority.ca, folder / "named.pem")
        (folder / "own").mkdir()
        for copy in ("own.pem", "own/ca.pem"):
            shutil.copy(own.authority.ca, folder / copy)
        subprocess.run(["openssl", "rehash", "own"], cwd=folder, check=True)
        yield [f"https://localhost:{server.port}/" for server in (own, named)]


@pytest.fixture
def calling(folder, urls, state):
    """Returns the status of the other host before and during the fault, that of the named one, and the warnings."""

    def call(command, **variables):
        environ = (
            plain_environ() | {"NODE_EXTRA_CA_CERTS": "named.pem"} | variables
        )  # for chaosboard to verify it
        outcomes = trusting(command, environ, folder, urls[:1], urls[1], state)
        return [*outcomes.before, *outcomes.during, outcomes.named, *outcomes.warnings]

    return call


@pytest.fixture(scope="module")
def java_files(folder, urls):
    keytool = ["keytool", "-importcert", "-noprompt", "-file", "own.pem", "-storepass", "two words"]
    (folder / "home/lib/security").mkdir(parents=True)
    for command in (
        ["javac", "-d", ".", CLIENTS / "Client.java"],
        [*keytool, "-keystore", "own.p12"],
        [*keytool, "-keystore", "home/lib/security/jssecacerts", "-storetype", "JKS"],
    ):
        subprocess.run(command, cwd=folder, check=True, capture_output=True)


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        pytest.param(python("requests_session", "own.pem"), {}, id="Session.verify"),
        pytest.param(python("requests_session"), {}, id="Session.verify is False"),
        pytest.param(python("httpx_setdefault", "own.pem"), {}, id="a default for SSL_CERT_FILE"),
        pytest.param(python("httpx_call"), {"SSL_CERT_DIR": "own"}, id="httpx with a folder"),
        pytest.param(CURL, {"SSL_CERT_DIR": "own"}, id="curl with a folder"),
        pytest.param(
            python("requests_call"),
            {"REQUESTS_CA_BUNDLE": "own", "CHAOSBOARD_PRELOAD": "0"},
            id="requests with a folder",
        ),
    ],
)
def test_a_client_keeps_its_roots_and_gets_the_fault(calling, command, variables):
    assert calling(command, **variables) == ["200", "200", "429"]


def test_httpx_keeps_the_roots_of_the_applications_certifi(calling, tmp_path):
    (tmp_path / "certifi.py").write_text("def where(): return 'own.pem'")
    command = ["sh", "-c", f'PYTHONPATH=$PYTHONPATH:{tmp_path} exec "$@"', "sh", *python("httpx_call")]
    assert calling(command) == ["200", "200", "429"]


def test_a_host_that_the_client_did_not_trust_stays_refused(calling):
    assert calling(python("requests_call"), SSL_CERT_FILE="own.pem") == [ERROR, ERROR, "429"]


@pytest.mark.usefixtures("java_files")
@pytest.mark.parametrize(
    ("command", "variables"),
    [
        pytest.param(java(f"{STORE}Password=changeit"), {"JAVA_HOME": "home"}, id="only a password"),
        pytest.param(java(f"{STORE}=own.p12", f"{STORE}Password=two words"), {}, id="in the command"),
        pytest.param(java(), {"JDK_JAVA_OPTIONS": P12}, id="in a variable"),
    ],
)
def test_java_keeps_its_trust_store_and_gets_the_fault(calling, command, variables):
    assert calling(command, **variables) == ["200", "200", "429"]


@pytest.fixture
def begin(folder, urls, monkeypatch, tmp_path):
    """Returns the variables that a command gets. Their files lie in `tmp_path`."""
    monkeypatch.chdir(folder)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))

    def variables(command, environ):
        environ = {b"PYTHONPATH": bytes(ROOT / "engine/proxy/exec/_preloads"), **environ}
        _trusting.begin(["api.example.test:443"], command, environ)
        return environ

    return variables


def test_variables_that_win_over_a_clients_settings_are_not_added(begin, capsys):
    assert OVERRIDING.isdisjoint(begin(["app"], {}))
    assert {begin(["app"], dict.fromkeys(OVERRIDING, b""))[name] for name in OVERRIDING} == {b""}
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    ("command", "environ", "warning"),
    [
        ("python3 -u -I app.py", {}, "Session.verify"),
        ("env PYTHONPATH=src app", {}, "Session.verify"),
        ("app", {b"PYTHONPATH": b""}, "Session.verify"),
        ("app", {b"SSL_CERT_FILE": b"later.pem"}, "Can't read SSL_CERT_FILE=later.pem"),
        (f"java {STORE}=later.jks App", {}, "can't read its trust store later.jks"),
        (f"java {STORE}Type=BCFKS App", {}, "the type BCFKS"),
        ("sh start.sh", {}, "a script names its trust store"),
        ("sh -c ${SSL_CERT_FILE:=own.pem}", {}, "default for SSL_CERT_FILE"),
        ("sh start.sh", {}, "set JAVA_HOME"),
    ],
)
def test_what_cannot_get_the_trust_is_left_alone_with_a_warning(begin, capsys, command, environ, warning):
    Path("start.sh").write_text(f'"$HERE/jre/bin/java" {STORE}=$HERE/own.jks App')
    assert environ.items() <= begin(words := command.split(), environ).items()
    assert words == command.split()
    assert warning in capsys.readouterr().err


@pytest.mark.usefixtures("java_files")
def test_a_restart_with_the_variables_of_an_ended_exec_keeps_the_users_roots(begin, tmp_path, capsys):
    command = ["java", f"{STORE}=own.p12"]
    first = begin(command, {b"AWS_CA_BUNDLE": b"own.pem", b"JAVA_TOOL_OPTIONS": P12.encode()})
    _folders.remove(*tmp_path.iterdir())
    second = begin(command, first)
    assert Path("own.pem").read_text() in Path(second[b"AWS_CA_BUNDLE"].decode()).read_text()
    assert first[b"CHAOSBOARD_CA"].decode().removesuffix("ca.pem") not in str([second, command])
    assert not capsys.readouterr().err


def test_the_roots_that_a_dotenv_file_names_are_kept(begin, folder, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path(".env").write_text(f'export SSL_CERT_FILE="{folder}/own.pem"\n')
    assert (folder / "own.pem").read_text() in Path(begin(["app"], {})[b"SSL_CERT_FILE"].decode()).read_text()


def test_a_key_beside_the_users_roots_is_not_copied(begin, tmp_path, tmp_path_factory):
    both = Path(https.Authority(tmp_path_factory.mktemp("keys")).client())
    begin(["app"], {b"SSL_CERT_FILE": bytes(both), b"SSL_CERT_DIR": bytes(both.parent)})
    assert list(tmp_path.rglob(both.name))
    assert not any("PRIVATE KEY" in file.read_text() for file in tmp_path.rglob("*.pem"))


def test_the_command_trust_says_which_of_its_variables_can_break_a_caller(state, monkeypatch, capsys):
    for name in OVERRIDING:
        monkeypatch.delenv(name.decode(), raising=False)
    assert main(["trust", "api.example.test"]) == 0
    printed = capsys.readouterr()
    for name in map(bytes.decode, OVERRIDING):
        assert f"export {name}=" in printed.out
        assert name in printed.err
