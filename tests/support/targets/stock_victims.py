"""Servers with the settings that Debian and PyPI ship them with; only ports and paths are their own."""

import subprocess
import sys
import threading
from pathlib import Path
from typing import Any, ClassVar

from engine.host.processes import listeners
from engine.host.restarting import kernel_attributes
from engine.lab import rights
from engine.lab.programs import NGINX, VALKEY
from engine.stores.postgres.lab import POSTGRES
from tests.support.harness.deadline import until
from tests.support.targets.victims import ON_LINKS, ON_PROCESSES, Faults, Single

NGINX_CONF, NGINX_SITE = Path("/etc/nginx/nginx.conf"), Path("/etc/nginx/sites-available/default")
CAP_SYS_RESOURCE = 24
REDIS_CONF = Path("/etc/redis/redis.conf")
APPLICATION = """
def application(environ, start_response):
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [b"up"]
"""
OF_ANOTHER_USER: Faults = {  # where processes of a victim do not run as root
    name: parameters
    for name, parameters in (ON_PROCESSES | ON_LINKS).items()
    if name != "descriptors" or kernel_attributes.has_capability(CAP_SYS_RESOURCE)
}


class Stock(Single):
    """A server that writes its own pid file, and may go to the background."""

    faults: ClassVar[Faults] = {**ON_PROCESSES, **ON_LINKS}

    def look_after(self) -> None:
        def serves() -> bool:
            if not listeners(self.port) and (self.started is None or self.started.poll() is not None):
                with (self.folder.parent / f"{self.name}.log").open("ab") as log:
                    self.started = subprocess.Popen(
                        self.command(), cwd=self.folder, stdout=log, stderr=log, start_new_session=True
                    )
                # As a supervisor does: PostgreSQL refuses to start beside a killed server that nobody waited for.
                threading.Thread(target=self.started.wait, daemon=True).start()
            return bool(listeners(self.port)) and self.pid_file.exists()

        until(serves)

    started: "subprocess.Popen[bytes] | None" = None


class Nginx(Stock):
    """With a master that goes to the background, and a worker for each processor."""

    name, kind = "nginx", "http"
    faults = OF_ANOTHER_USER

    def command(self) -> list[str]:
        site = self.folder / "site"
        lines = NGINX_SITE.read_text().replace("listen 80 ", f"listen 127.0.0.1:{self.port} ").splitlines()
        site.write_text("\n".join(line for line in lines if "[::]" not in line))
        text = NGINX_CONF.read_text().replace("/run/nginx.pid", str(self.pid_file))
        text = text.replace("/etc/nginx/sites-enabled/*", str(site))
        (self.folder / "nginx.conf").write_text(text)
        return [NGINX.get(), "-c", str(self.folder / "nginx.conf")]


class Redis(Stock):
    """In the background, with a title of its own in place of its command line."""

    name, kind = "redis", "redis"

    def command(self) -> list[str]:
        own = {
            "port": self.port,
            "pidfile": self.pid_file,
            "dir": self.folder,
            "logfile": self.folder / "log",
        }
        options = [str(word) for name, value in own.items() for word in (f"--{name}", value)]
        return [VALKEY.get(), str(REDIS_CONF), *options]


class Postgres(Stock):
    """Another user's, whose limits not every root may change."""

    name, kind = "postgres", "postgres"
    faults = OF_ANOTHER_USER

    def __init__(self, folder: Path) -> None:
        (folder / "postgres-data").mkdir()
        self.data = rights.give_to_nobody(folder / "postgres-data")
        self.data.chmod(0o700)
        initdb = [str(Path(POSTGRES.get()).parent / "initdb"), "-D", str(self.data), "-U", "postgres"]
        subprocess.run(rights.without_root(initdb), cwd="/", check=True, capture_output=True)
        super().__init__(folder)

    def command(self) -> list[str]:
        self.pid_file = self.data / "postmaster.pid"
        options = ["-D", str(self.data), "-p", str(self.port), "-k", str(self.data)]
        return list(rights.without_root([POSTGRES.get(), *options]))

    def wrong(self, state: Path) -> list[str]:
        """During a shutdown it still listens, and refuses every client."""
        stopping = self.pid_file.exists() and "stopping" in self.pid_file.read_text()
        return ["postgres: is shutting down"] if stopping else super().wrong(state)

    @property
    def url(self) -> str:
        return f"postgres://postgres@127.0.0.1:{self.port}/postgres"

    def service(self) -> dict[str, Any]:
        return {**super().service(), "connection": {"user": "postgres", "database": "postgres"}}


class Gunicorn(Stock):
    """With one synchronous worker."""

    name, kind = "gunicorn", "http"

    def command(self) -> list[str]:
        (self.folder / "shop.py").write_text(APPLICATION)
        program = str(Path(sys.executable).parent / "gunicorn")
        return [program, "--bind", f"127.0.0.1:{self.port}", "--pid", str(self.pid_file), "shop:application"]
