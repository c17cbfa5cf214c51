"""The parts of the board, in the order of their start."""

import http.client
import os
import secrets
import shutil
import ssl
import sys
from contextlib import closing
from pathlib import Path

from chaosboard import ports
from chaosboard.supervisor.part import Part
from engine.lab.programs import VALKEY
from engine.undo import warden

REDIS_CONF = """\
bind 127.0.0.1
port {port}
requirepass {password}
dir {directory}
set-proc-title no
save ""
hz 2
appendonly yes
"""


def bundled_redis(state: Path) -> tuple[Part, str]:
    """The board's own Redis, and its URL with the password."""
    directory = state / "redis"
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True, mode=0o700)
    port, password = ports.choose(1)[0], secrets.token_urlsafe(24)
    url = f"redis://:{password}@127.0.0.1:{port}/0"
    _write_private(
        directory / "redis.conf", REDIS_CONF.format(port=port, password=password, directory=directory)
    )
    _write_private(directory / "url", url)
    binary = VALKEY.get()
    where = f"127.0.0.1:{port} ({Path(binary).name})"
    argv = (binary, str(directory / "redis.conf"))
    return Part("redis", argv, lambda log: "Ready to accept connections" in log, where), url


def redis_problem(url: str) -> str:
    """Why the Redis at REDIS_URL can't be used, and what to do; "" where it answers."""
    import redis  # not above: the supervisor needs it only for a given REDIS_URL

    try:
        with redis.Redis.from_url(url, socket_timeout=2, socket_connect_timeout=2) as client:
            client.ping()
    except redis.RedisError as error:
        if isinstance(cause := error.__context__, ssl.SSLCertVerificationError):
            return (
                f"Can't verify Redis at REDIS_URL: {cause.verify_message.rstrip('.')}. "
                "Use the name in its certificate, and add ?ssl_ca_certs=FILE for a private CA."
            )
        return "Redis at REDIS_URL is not responding. Start it, or unset REDIS_URL."
    return ""


def environment(state: Path) -> dict[str, str]:
    """What every part needs in its environment, besides the settings."""
    return {
        "CHAOSBOARD_STATE": str(state),
        "DJANGO_SETTINGS_MODULE": "chaosboard.settings",
        "PYTHONUNBUFFERED": "1",
        "SPT_NOENV": "1",  # else setproctitle, if installed, overwrites the environment that marks processes
    }


def board(state: Path, host: str, port: int) -> list[Part]:
    """Every part but Redis and the link proxy."""
    address = url_of(host, port)
    python = sys.executable
    celery = (python, "-m", "chaosboard.supervisor.celery_parts")
    worker = (*celery, "worker", "-l", "INFO")
    quick = ("--without-gossip", "--without-mingle", "--without-heartbeat")
    web = (
        python, "-m", "uvicorn", "chaosboard.asgi:application", "--host", host, "--port", str(port),
        "--ws-per-message-deflate", "false",  # would compress each message again for each browser
        "--ws-max-size", "65536",  # browsers send nothing but the handshake
        "--timeout-keep-alive", "75",  # not 5 s, after which pages ask again; and longer than nginx
        "--no-proxy-headers",  # chaosboard.asgi reads them, of CHAOSBOARD_PROXIES only
    )  # fmt: skip
    beat = (*celery, "beat", "-l", "INFO", "--pidfile=")

    def watched() -> bool:
        return warden.watching(state)

    return [
        Part(
            "warden",
            (python, "-m", "engine.undo.warden", "--state", str(state), "--stay"),
            lambda _log: watched(),
        ),
        Part(
            "web",
            (*web, "--timeout-graceful-shutdown", "2", "--no-access-log"),
            lambda _log: _web_answers(address),
            address,
            grace=4,
            forked=True,
        ),
        Part(
            "worker-runs",
            (*worker, "-Q", "runs", "--autoscale", "4,0", "-n", "runs@%h", *quick),
            _worker_is_up,
            grace=10,  # time to abort its runs, roll back their faults and analyze them
            forked=True,
        ),
        Part(
            "worker-control",
            (*worker, "-Q", "control", "-c", "8", "-P", "threads", "-n", "control@%h", *quick),
            _worker_is_up,
            forked=True,
        ),
        Part("beat", beat, lambda log: "beat: Starting" in log, forked=True),
        Part(
            "monitor",
            (python, "-m", "chaosboard.manage", "monitor"),
            lambda log: "Monitoring services" in log,
            forked=True,
        ),
    ]


def url_of(host: str, port: int) -> str:
    return f"http://{reached(host)}:{port}"


def reached(host: str) -> str:
    """The address under which this machine reaches a server that listens on `host`, for a URL."""
    everywhere = {"0.0.0.0": "127.0.0.1", "::": "::1"}
    host = everywhere.get(host, host)
    return f"[{host}]" if ":" in host else host


def _web_answers(url: str) -> bool:
    try:
        with closing(http.client.HTTPConnection(url.removeprefix("http://"), timeout=1)) as connection:
            connection.request("GET", "/healthz")
            return connection.getresponse().status == http.HTTPStatus.OK
    except (OSError, http.client.HTTPException):
        return False


def _worker_is_up(log: str) -> bool:
    return " ready." in log


def _write_private(path: Path, text: str) -> None:
    with os.fdopen(
        os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8"
    ) as file:
        file.write(text)
