"""Where the container engine of this user is: in Docker's contexts, or at a socket of Docker, Podman or their kin."""

import contextlib
import hashlib
import json
import os
import socket
from dataclasses import dataclass
from pathlib import Path

from engine.errors import Unreachable
from engine.formats.json_object import Json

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
CONTEXT_HELP = (
    "Docker context. If you also set an address, chaosboard checks that the context still points to it."
)
UPDATE = (
    "Restore the context, or update the service on its page. "
    "If the service is defined in a YAML file, correct `context` and `base_url`."
)
CHOOSE = "Correct DOCKER_CONTEXT, or run `docker context use NAME`."


@dataclass(frozen=True)
class Engine:
    """The parameters by which a driver or selector names its engine."""

    context: str = ""
    base_url: str = ""

    @property
    def address(self) -> str:
        return self.base_url

    def url(self) -> str:
        """Returns the address, even if the context has changed, so that rollbacks reach the engine. Raises Unreachable."""
        return self.base_url or self.resolve_context().base_url

    def resolve_context(self) -> "Engine":
        """Fills in what was left to the current context. Raises Unreachable if the context is missing or has changed."""
        name, url = self.context, self.base_url or os.environ.get("DOCKER_HOST", "")
        if not name and not url:
            name = _current_context()
        if name not in ("", "default"):
            url = str(_read_endpoint(_context_folder(name)).get("Host") or "")
            if not url:
                remedy = UPDATE if self.context else CHOOSE
                raise Unreachable(f"The Docker context “{name}” is missing or unreadable.", remedy)
            if self.base_url not in ("", url):
                raise Unreachable(f"The Docker context “{name}” now points to another engine.", UPDATE)
        if url.startswith("ssh:"):  # it would be reached with chaosboard's own keys
            source = f"The Docker context “{name}”" if name else "DOCKER_HOST"
            raise Unreachable(
                f"{source} has an ssh:// address, which is not supported. "
                "Use the ssh driver with `local: {docker: {container: NAME}}`."
            )
        return Engine(name, url or find_listening_socket())


def _current_context() -> str:
    """Returns the current context's name, or "" for the default. Raises Unreachable if it's unreadable."""
    file = _config_folder() / "config.json"
    name = os.environ.get("DOCKER_CONTEXT") or _read_json_or_empty(file).get("currentContext")
    with contextlib.suppress(OSError):
        if not name and not _read_json_or_empty(file) and b"currentContext" in file.read_bytes():
            raise Unreachable(
                "Can't read the current Docker context: config.json is damaged.", "Repair the file."
            )
    return name if isinstance(name, str) and name != "default" else ""


def _context_folder(context: str) -> Path:
    return _config_folder() / "contexts/meta" / hashlib.sha256(context.encode(errors="replace")).hexdigest()


def certificates(url: str) -> Json:
    """Returns the `TLSConfig` arguments of the Docker context with this address, or {} without TLS."""
    without_files: Json = {}
    for folder in sorted(_config_folder().glob("contexts/meta/*")) if not url.startswith("unix:") else ():
        endpoint, files = _read_endpoint(folder), _config_folder() / "contexts/tls" / folder.name / "docker"
        if endpoint.get("Host") != url:
            continue
        if os.path.isdir(files):
            authority, own, key = (files / f"{name}.pem" for name in ("ca", "cert", "key"))
            return {
                "client_cert": (str(own), str(key)) if own.exists() else None,
                "ca_cert": str(authority) if authority.exists() else None,
                "verify": not endpoint.get("SkipTLSVerify"),
            }
        if endpoint.get("SkipTLSVerify"):
            without_files = {"verify": False}
    return without_files


def find_listening_socket() -> str:
    """Returns the URL of the first known socket that accepts a connection, or else Docker's default."""
    runtime = os.environ.get("XDG_RUNTIME_DIR") or f"/run/user/{os.geteuid()}"
    temporary = Path(os.environ.get("TMPDIR") or "/tmp")  # gettempdir() fails where none is writable
    known = [
        f"{runtime}/docker.sock",
        *(os.path.expanduser(f"~/{name}") for name in IN_HOME),
        f"{runtime}/podman/podman.sock",
        f"{temporary}/podman/podman-machine-default-api.sock",  # on macOS
        "/run/podman/podman.sock",
    ]
    others = [path for path in known if _has_trusted_owner(path)]
    if not others or _listens(USUAL.removeprefix("unix://")):
        return USUAL
    return next((f"unix://{path}" for path in others if _listens(path)), USUAL)


def _has_trusted_owner(path: str) -> bool:
    """Returns whether root or this user owns the socket. Others could plant one in a shared folder."""
    with contextlib.suppress(OSError):
        return os.stat(path).st_uid in (0, os.geteuid())
    return False


def _listens(path: str) -> bool:
    with socket.socket(socket.AF_UNIX) as connection, contextlib.suppress(OSError):
        connection.settimeout(CONNECT_TIMEOUT)
        connection.connect(path)
        return True
    return False


def _config_folder() -> Path:
    return Path(os.environ.get("DOCKER_CONFIG") or os.path.expanduser("~/.docker"))


def _read_endpoint(folder: Path) -> Json:
    with contextlib.suppress(LookupError, TypeError, ValueError):
        return dict(_read_json_or_empty(folder / "meta.json")["Endpoints"]["docker"])
    return {}


def _read_json_or_empty(file: Path) -> Json:
    with contextlib.suppress(OSError, TypeError, ValueError):
        return dict(json.loads(file.read_bytes()))
    return {}
