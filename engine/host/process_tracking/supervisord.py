"""A program of supervisord: its settings, and its state if supervisord has a control socket."""

import base64
import configparser
import glob
import html
import re
import socket
from contextlib import suppress
from pathlib import Path
from typing import NotRequired, TypedDict

import psutil

# Where supervisord looks for its configuration, relative to the folder in which it was started.
USUAL_FILES = (
    "supervisord.conf",
    "etc/supervisord.conf",
    "/etc/supervisord.conf",
    "/etc/supervisor/supervisord.conf",
)
SIGNALS = ("TERM", "HUP", "INT", "QUIT", "KILL", "USR1", "USR2", "WINCH")
RESTING = ("FATAL", "EXITED", "STOPPED")
TIMEOUT = 3.0  # seconds
MAX_ANSWER = 1 << 16  # bytes


class Program(TypedDict):
    name: str  # `group:process`
    url: str
    login: str
    signal: str  # "" where the configuration has none
    grace: float
    always_restarts: NotRequired[bool]  # also after an exit with status 0


def find(pid: int) -> Program | None:
    """Returns the supervisord program that the process belongs to, or None if there is none or it can't be read."""
    with suppress(psutil.Error, OSError, KeyError, StopIteration, ValueError, configparser.Error):
        process = psutil.Process(pid)
        daemon = next(p for p in process.parents() if "supervisord" in " ".join(p.cmdline()[:3]))
        environ, settings = process.environ(), _settings(daemon)
        names = environ["SUPERVISOR_GROUP_NAME"], environ["SUPERVISOR_PROCESS_NAME"]
        section = next(filter(settings.has_section, (f"program:{name}" for name in reversed(names))), "")
        url = environ.get("SUPERVISOR_SERVER_URL", "")
        server = "unix_http_server" if url.startswith("unix:") else "inet_http_server"
        return {
            "name": ":".join(names),
            "url": url,
            "login": ":".join(settings.get(server, key, fallback="") for key in ("username", "password")),
            "signal": settings.get(section, "stopsignal", fallback="").upper().removeprefix("SIG"),
            "grace": settings.getfloat(section, "stopwaitsecs", fallback=10.0),
            "always_restarts": settings.get(section, "autorestart", fallback="").lower() == "true",
        }
    return None


def _settings(daemon: psutil.Process) -> configparser.RawConfigParser:
    settings = configparser.RawConfigParser(strict=False, inline_comment_prefixes=(";", "#"))
    given = re.findall(r"\0(?:-n?c|--configuration)[\0=]?([^\0]+)", "\0".join(daemon.cmdline()))
    folders = daemon.cwd(), daemon.environ().get("PWD", "/")
    files = (Path(folder, name) for name in given or USUAL_FILES for folder in folders)
    if file := next(filter(Path.is_file, files), None):
        settings.read(file)
        for pattern in settings.get("include", "files", fallback="").replace("%(here)s", ".").split():
            included = sorted(glob.glob(str(file.parent / pattern)))
            settings.read(name for name in included if Path(name).is_file())
    return settings


def state(program: Program) -> str:
    """Returns the program's state, such as RUNNING or FATAL, or "" if supervisord can't be asked."""
    found = re.search(r"statename</name>\s*<value><string>([A-Z]+)", _call(program, "getProcessInfo"))
    return found[1] if found else ""


def start(program: Program) -> None:
    """Asks supervisord to start the program, without waiting. A running program is left alone."""
    _call(program, "startProcess", "<boolean>0</boolean>")


def _call(program: Program, method: str, *more: str) -> str:
    """Calls an XML-RPC method of supervisord for the program, and returns the answer or "". It contacts only this host."""
    values = f"<string>{html.escape(program['name'])}</string>", *more
    params = "".join(f"<param><value>{value}</value></param>" for value in values)
    body = f"<methodCall><methodName>supervisor.{method}</methodName><params>{params}</params></methodCall>".encode()
    head = b"POST /RPC2 HTTP/1.0\r\nAuthorization: Basic %b\r\nContent-Length: %d\r\n\r\n"
    scheme, _, place = program["url"].partition("://")
    is_file = scheme == "unix"
    with suppress(OSError, ValueError), socket.socket(socket.AF_UNIX if is_file else socket.AF_INET) as line:
        line.settimeout(TIMEOUT)
        host, _, port = place.rpartition(":")
        line.connect(
            place if is_file else (host if re.fullmatch(r"127[.\d]+", host) else "127.0.0.1", int(port))
        )
        line.sendall(head % (base64.b64encode(program["login"].encode()), len(body)) + body)
        with line.makefile("rb") as answer:
            return answer.read(MAX_ANSWER).decode(errors="replace")
    return ""
