"""Where the container engine of this user is: in Docker's contexts, or at a socket of Docker, Podman or their kin."""

import contextlib
import hashlib
import json
import os
import socket
from pathlib import Path

from engine.json_object import Json

USUAL = "unix:///var/run/docker.sock"
IN_HOME = (
    ".docker/run/docker.sock",  # Docker Desktop on macOS
    ".docker/desktop/docker.sock",  # and on Linux
    ".orbstack/run/docker.sock",
    ".colima/default/docker.sock",
    ".config/colima/default/docker.sock",
    ".rd/docker.sock",  # Rancher Desktop
    ".local/share/containers/podman/machine/podman.sock",
)
CONNECT_TIMEOUT = 1.0  # seconds


def of_context() -> str:
    """The address in the current context; "" for the default context, and for one that can't be read."""
    name = os.environ.get("DOCKER_CONTEXT") or _read(_settings() / "config.json").get("currentContext")
    if not isinstance(name, str) or name in ("", "default"):
        return ""
    folder = _settings() / "contexts/meta" / hashlib.sha256(name.encode()).hexdigest()
    return str(_endpoint(folder).get("Host") or "")


def certificates(url: str) -> Json:
    """The arguments of `docker.tls.TLSConfig` from a context with this address; empty where none has certificates."""
    for folder in sorted(_settings().glob("contexts/meta/*")):
        endpoint, files = _endpoint(folder), _settings() / "contexts/tls" / folder.name / "docker"
        if endpoint.get("Host") == url and files.is_dir():
            authority, own, key = (files / f"{name}.pem" for name in ("ca", "cert", "key"))
            return {
                "client_cert": (str(own), str(key)) if own.exists() else None,
                "ca_cert": str(authority) if authority.exists() else None,
                "verify": not endpoint.get("SkipTLSVerify"),
            }
    return {}


def first_listening() -> str:
    """The first of the known sockets that this user can connect to; the usual one where there is none."""
    runtime = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{os.geteuid()}"
    temporary = Path(os.environ.get("TMPDIR") or "/tmp")  # gettempdir() fails where none is writable
    known = [
        f"{runtime}/docker.sock",
        *(os.path.expanduser(f"~/{name}") for name in IN_HOME),
        f"{runtime}/podman/podman.sock",
        f"{temporary}/podman/podman-machine-default-api.sock",  # on macOS
        "/run/podman/podman.sock",
    ]
    others = [path for path in known if _is_own(path)]
    if not others or _listens(USUAL.removeprefix("unix://")):
        return USUAL
    return next((f"unix://{path}" for path in others if _listens(path)), USUAL)


def _is_own(path: str) -> bool:
    """Another user could have put a socket into the shared temporary folder."""
    with contextlib.suppress(OSError):
        return os.stat(path).st_uid in (0, os.geteuid())
    return False


def _listens(path: str) -> bool:
    with socket.socket(socket.AF_UNIX) as connection, contextlib.suppress(OSError):
        connection.settimeout(CONNECT_TIMEOUT)
        connection.connect(path)
        return True
    return False


def _settings() -> Path:
    return Path(os.environ.get("DOCKER_CONFIG") or os.path.expanduser("~/.docker"))


def _endpoint(folder: Path) -> Json:
    with contextlib.suppress(LookupError, TypeError, ValueError):
        return dict(_read(folder / "meta.json")["Endpoints"]["docker"])
    return {}


def _read(file: Path) -> Json:
    with contextlib.suppress(OSError, TypeError, ValueError):
        return dict(json.loads(file.read_bytes()))
    return {}
