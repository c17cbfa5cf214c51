"""Recognizing the PostgreSQL servers of Patroni, which starts them as orphans, not as its children."""

import contextlib
import json
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

import psutil

from engine.host import local_servers
from engine.host.network import callers, networks
from engine.host.processes import each_with
from engine.managers.shared.pods import api_server

SETTINGS = "patroni.dynamic.json"  # Patroni's copy of the cluster's settings, in the data directory
_DATA_DIR = re.compile(r"""\bdata_dir["']?\s*:\s*(?:"([^"]+)"|'([^']+)'|([^\s,}]+))""")
_STORES = "(?:etcd3?|consul|zookeeper)"
# A store's settings are in braces, or in the indented lines below its name.
_STORE = re.compile(rf"""\b{_STORES}["']?\s*:\s*\{{[^}}]*|^{_STORES}:.*(?:\n[ \t].*|\n$)*""", re.MULTILINE)
_KUBERNETES = re.compile(r"""^kubernetes:|[{,]\s*["']?kubernetes["']?\s*:""", re.MULTILINE)
_HOSTS = re.compile(r"""\b(?:hosts?|url|proxy)["']?\s*:(.*?)(?=\b[a-z_]+(?::\s|["']\s*:)|\Z)""", re.DOTALL)
_HOSTS_VARIABLE = re.compile(rf"PATRONI_{_STORES}_(?:hosts?|url|proxy)", re.IGNORECASE)
_ADDRESS = re.compile(r"(\[[0-9A-Fa-f:]+\]|(?<![\w.-])[\w.-]+):([0-9]{1,5})(?![\w.:@-])")
_COMMENT = re.compile(r"(?:^|[ \t])#.*", re.MULTILINE)


def has_started(data: Path, argv: Sequence[str]) -> bool:
    """Returns whether Patroni started the server, by its options and files. A backup has only the files."""
    options = {argument.partition("=")[0] for argument in argv}
    return {"--config-file", "--cluster_name"} <= options and os.path.exists(data / SETTINGS)


def is_paused(data: Path) -> bool:
    """Whether the cluster is in maintenance mode (`patronictl pause`), in which Patroni starts nothing."""
    try:
        return bool(json.loads((data / SETTINGS).read_text(encoding="utf-8")).get("pause"))
    except (OSError, ValueError, AttributeError):
        return False


def process_of(data: Path) -> int:
    """Returns the pid of the Patroni that manages this data directory, or 0."""
    for process, argv in each_with("cmdline"):
        with contextlib.suppress(OSError, psutil.Error):
            if _is_patroni(process, argv) and data.resolve() in _configured_data_directories(process, argv):
                return process.pid
    return 0


def processes_of(pids: Sequence[int]) -> list[int]:
    """Returns the pids of the node's Patroni: those among `pids`, or else the one that manages its server."""
    found = []
    for pid in pids:
        with contextlib.suppress(OSError, psutil.Error):
            if _is_patroni(process := psutil.Process(pid), process.cmdline()):
                found.append(pid)
    server = None if found or not pids else local_servers.of_process(pids[0])
    return found or ([pid] if server and (pid := process_of(server.data)) else [])


def coordinators(pids: Sequence[int]) -> list[str]:
    """Returns the addresses at which the node's Patroni reaches etcd, or another store of the leader's lock.

    Its configuration adds the ports to which it is not connected at the moment.
    """
    managers = processes_of(pids)
    own = (
        networks.listening_ports([*pids, *managers], pids[0]) if managers else []
    )  # also those of other members
    called = {address for pid in managers for address in callers.opened_by(pid)}
    connected = {int(address.rpartition(":")[2]) for address in called}
    called |= {
        f"{host}:{port}"
        for pid in managers
        for host, port in _configured_store_addresses(pid)
        if port not in connected
    }
    if any(map(_uses_kubernetes, managers)) and (address := api_server(managers)):
        called.add(address)  # it falls back to that Service from the API server's own addresses
    return sorted(address for address in called if int(address.rpartition(":")[2]) not in own)


def _uses_kubernetes(pid: int) -> bool:
    """Returns whether a Patroni keeps the leader's lock in the Kubernetes API."""
    with contextlib.suppress(OSError, psutil.Error):
        process = psutil.Process(pid)
        if any(name.startswith("PATRONI_KUBERNETES_") for name in process.environ()):
            return True
        return any(map(_KUBERNETES.search, _configurations(process, process.cmdline(), f"/proc/{pid}/root")))
    return False


def _configured_store_addresses(pid: int) -> list[tuple[str, int]]:
    """Returns the hosts and ports that a Patroni's environment and configuration name for its store."""
    values = []
    with contextlib.suppress(OSError, psutil.Error):
        process = psutil.Process(pid)
        values += [value for name, value in process.environ().items() if _HOSTS_VARIABLE.fullmatch(name)]
        for text in _configurations(process, process.cmdline(), root=f"/proc/{pid}/root"):
            sections = _STORE.findall(_COMMENT.sub("", text))
            values += [value for section in sections for value in _HOSTS.findall(section)]
    found = ((host, int(port)) for value in values for host, port in _ADDRESS.findall(value))
    return [(host, port) for host, port in found if 0 < port < 65536]


def _is_patroni(process: psutil.Process, argv: Sequence[str]) -> bool:
    """Returns whether the process is Patroni itself, and not an editor, sudo or a shell that names it."""
    if not any(Path(word).stem == "patroni" for word in argv[:4]):
        return False
    return os.path.basename(process.exe()).startswith(("python", "patroni", "platform-python"))


def _configured_data_directories(process: psutil.Process, argv: Sequence[str]) -> Iterator[Path]:
    """Yields the data directories in a Patroni's configuration. It uses no YAML parser, as remote hosts lack one."""
    cwd, environ = Path(process.cwd()), process.environ()
    if named := environ.get("PATRONI_POSTGRESQL_DATA_DIR"):
        yield (cwd / named).resolve()
        return
    for text in _configurations(process, argv):
        for spellings in _DATA_DIR.findall(text):
            yield (cwd / "".join(spellings)).resolve()


def _configurations(process: psutil.Process, argv: Sequence[str], root: str = "") -> list[str]:
    """Returns the YAML texts of a Patroni. `root` is where its file system begins, as in a container."""
    config = Path(f"{root}{Path(process.cwd(), *argv[-1:])}")
    files = sorted(config.glob("*.y*ml")) if config.is_dir() else [config]
    texts = (file.read_text(encoding="utf-8", errors="replace") for file in files if file.is_file())
    environ = process.environ()
    return [environ.get("PATRONI_CONFIGURATION", ""), *texts]
