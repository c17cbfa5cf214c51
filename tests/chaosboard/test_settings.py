"""Settings: each is documented, and a wrong one is named at the start in a sentence."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from chaosboard import environment
from chaosboard.environment import Wrong
from engine import ROOT

DOCUMENT = (ROOT / "docs" / "settings.md").read_text()
NOT_SET_BY_PEOPLE = {  # by chaosboard itself, for its processes and exported files
    "CHAOSBOARD_OWNER",
    "CHAOSBOARD_RECORD_TESTS",
    "CHAOSBOARD_STRICT_WORDING",
    "CHAOSBOARD_WAITS",
    "CHAOSBOARD_CA",
    "CHAOSBOARD_COMMAND",
    "CHAOSBOARD_GIVEN_",
    "CHAOSBOARD_GIVEN_SSL_CERT_FILE",
    "CHAOSBOARD_UMASK",
    "CHAOSBOARD_PART",
    "CHAOSBOARD_MARK",
    "CHAOSBOARD_CONTAINER",
    "CHAOSBOARD_LAB",
    "CHAOSBOARD_ROOT",
    "CHAOSBOARD_INSTALLS",
    "CHAOSBOARD_MISSING_FLAGS",
    "CHAOSBOARD_NODE",
    "CHAOSBOARD_ADDRESS",
    "CHAOSBOARD_DURATION",
}
OF_ASSISTANTS = {"CHAOSBOARD_TOKEN"}  # see docs/api.md
COMMANDS = [
    ["manage.py", "check"],
    ["-m", "uvicorn", "chaosboard.asgi:application"],
    ["-m", "chaosboard.supervisor.celery_parts", "worker"],
    ["-m", "chaosboard.supervisor.celery_parts", "beat"],
    ["-m", "chaosboard.supervisor"],
]


def test_the_settings_are_documented_as_they_are_read() -> None:
    read = set(
        re.findall(r'environment\.\w+\(\s*"([A-Z_]+)"', (ROOT / "chaosboard" / "settings.py").read_text())
    )
    for folder in ("chaosboard", "apps", "engine"):
        for path in (ROOT / folder).rglob("*.py"):
            read |= set(re.findall(r'"(CHAOSBOARD_[A-Z_]+)"', path.read_text()))
    rows = "".join(line.split("|")[1] for line in DOCUMENT.splitlines() if line.startswith("| `"))
    documented = set(re.findall(r"`([A-Z_]+)`", rows))
    assert documented == read - NOT_SET_BY_PEOPLE - OF_ASSISTANTS | {"HOST", "PORT"}


@pytest.mark.slow
def test_the_settings_of_a_deployment_are_documented_and_pass_djangos_checks(tmp_path: Path) -> None:
    example = (ROOT / "deploy" / "chaosboard.env").read_text()
    given = dict(re.findall(r"^([A-Z_]+)=(.*)$", example, re.MULTILINE))
    for name in given:
        assert f"`{name}`" in DOCUMENT
    environ = {**os.environ, **given, "CHAOSBOARD_STATE": str(tmp_path)}
    environ["DJANGO_SETTINGS_MODULE"] = "chaosboard.settings"
    command = [sys.executable, "manage.py", "check", "--deploy", "--fail-level", "WARNING"]
    done = subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command[-1])
@pytest.mark.parametrize(
    ("name", "value", "sentence"),
    [
        ("DATABASE_URL", "", "DATABASE_URL is empty. Use postgres://"),
        ("REDIS_URL", "nonsense", "REDIS_URL is not a valid address. Use a value such as redis://"),
    ],
)
def test_every_process_names_a_wrong_setting(
    command: list[str], name: str, value: str, sentence: str, tmp_path: Path
) -> None:
    environ = {**os.environ, "CHAOSBOARD_STATE": str(tmp_path), "REDIS_URL": "", name: value}
    environ["DJANGO_SETTINGS_MODULE"] = "chaosboard.settings"
    done = subprocess.run([sys.executable, *command], cwd=ROOT, env=environ, capture_output=True, text=True)
    assert done.returncode == 1
    assert done.stderr.startswith(sentence)
    assert done.stderr.count("\n") == 1


@pytest.mark.parametrize(
    ("read", "value", "what"),
    [
        (environment.database, "mysql://host/name", "is not a valid address"),
        (environment.database, "postgres://host", "names no database"),
        (environment.database, "postgres://user:sec/ret@host/name", "In a password, write / # ? @ as %2F"),
        (environment.database, "postgres://host:0/name", "is not a valid address"),
        (environment.redis, "redis://:secret@host:port/0", "has no valid port"),
        (environment.mail, "mail.example.com:25", "is not an address of a mail server"),
        (environment.mail, "smtp://host:port", "has no valid port"),
        (environment.page, "chaosboard.example.com", "is not a valid address"),
        (environment.hosts, "https://chaosboard.example.com", "Remove the scheme"),
        (environment.hosts, "chaosboard.example.com:443", "Remove the scheme, port and path"),
        (environment.networks, "10.0.0.1/8", "10.0.0.1/8, which is not a network"),
        (environment.flag, "maybe", "Set it to 1 or 0"),
        (environment.level, "loud", "Use a value such as INFO"),
        (lambda name: environment.choice(name, "", ["", "all"], "all"), "yes", "Use a value such as all"),
        (lambda name: environment.pairs(name, "sre=viewer"), "sre", "Use pairs such as sre=viewer"),
        (environment.time_zone, "Mars/Base", "Use a value such as UTC"),
        (lambda name: environment.number(name, 100), "2 GB", "Use digits, such as 100"),
    ],
)
def test_a_wrong_value_is_refused_with_a_remedy(
    read: Any, value: str, what: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SETTING", value)
    with pytest.raises(Wrong) as refused:
        read("SETTING")
    assert str(refused.value).startswith("SETTING ")
    assert what in str(refused.value)
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize(
    ("url", "host", "port"),
    [
        ("postgres://user:p%23w@db:5433/name?sslmode=require", "db", 5433),
        ("postgres://user@a:1,b:2/name?target_session_attrs=read-write", "a,b", "1,2"),
        ("postgres:///name", "", ""),
        ("postgres://user@[::1]/name", "::1", ""),
    ],
)
def test_a_database_can_be_anywhere(url: str, host: str, port: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SETTING", url)
    database = environment.database("SETTING")
    assert (database["HOST"], database["PORT"], database["NAME"]) == (host, port, "name")
    assert database["OPTIONS"]["connect_timeout"] == 3
