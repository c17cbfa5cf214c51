"""The demo's shop runs a copy of its code, which the demo and the user can edit."""

import shutil
from dataclasses import dataclass, replace
from pathlib import Path

import psutil

from engine.errors import Refused
from engine.lab.health import is_healthy
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems.shop import API, CODE, Shop
from engine.target import Target

FOLDER = "code"  # in the shop's directory
FILE = "calls.py"
WITHOUT_KEY = "    response = _http.post(url, json=body, timeout=TIMEOUT)\n"
WITH_KEY = '    response = _http.post(url, json=body, headers={"Idempotency-Key": ref}, timeout=TIMEOUT)\n'
RELOAD_TIMEOUT = 30.0  # seconds


@dataclass(frozen=True)
class EditableShop(Shop):
    """The API loads its code again when a file is saved. Each start restores the original code."""

    def lay_out(self, site: Site) -> list[Server]:
        copy = site.fresh(FOLDER)
        for file in CODE.glob("[a-z]*.py"):
            shutil.copyfile(file, copy / file.name)
        servers = super().lay_out(site)
        return [_with_code(server, copy) if server.group == API else server for server in servers]


def _with_code(server: Server, copy: Path) -> Server:
    argv = tuple(str(copy) if word == str(CODE) else word for word in server.argv)
    environ = {**server.environ, "SHOP_CODE": str(copy), "GUNICORN_CMD_ARGS": "--reload"}
    return replace(server, argv=argv, environ=environ)


def fix_double_charge(api: Target) -> Path:
    """Adds an idempotency key to the charge, and returns the file once all nodes run it. Raises Refused."""
    pid_files = [Path(node.control_params["pid_file"]) for node in api.nodes]
    file = pid_files[0].parent / FOLDER / FILE
    try:
        workers = [
            worker
            for each in pid_files
            for worker in psutil.Process(int(each.read_text(encoding="utf-8"))).children()
        ]
        if WITHOUT_KEY not in (code := file.read_text(encoding="utf-8")):
            raise Refused(f"Fix not made: {file} was edited.", "Fix it yourself, or restart the demo.")
        file.write_text(code.replace(WITHOUT_KEY, WITH_KEY), encoding="utf-8")
    except (OSError, psutil.Error) as error:
        raise Refused(f"Fix not made: {error}.", "Restart the demo.") from None
    _, outdated = psutil.wait_procs(workers, RELOAD_TIMEOUT)
    if outdated or not all(is_healthy(f"http://{node.address}/alive", RELOAD_TIMEOUT) for node in api.nodes):
        raise Refused(f"Fix not verified: {api.name} has not loaded {file}.", "Restart the demo.")
    return file
