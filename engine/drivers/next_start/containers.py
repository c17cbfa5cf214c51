"""The next start of a Docker container. The same container starts again with its files, unless Swarm replaces it."""

import io
import posixpath
import tarfile
from contextlib import suppress
from functools import cache, partial
from typing import Any

from engine.drivers.docker import engine
from engine.drivers.docker.driver import Docker
from engine.drivers.next_start import evidence
from engine.drivers.server_settings import start_settings
from engine.errors import EngineError, Unreachable
from engine.formats.json_object import Json
from engine.target import Node

TMPFS = "a tmpfs, which ends with its container"
SCRATCH = ("/tmp", "/var/tmp", "/run", "/var/run", "/dev/shm")  # no image keeps its data there by default
MAX_FILE = 2**20  # bytes


def why_empty(driver: Docker, node: Node) -> str:
    """Returns why the container may restart without its data, or "". Raises EngineError if unknown."""
    captured = driver.capture(node)
    with engine.engine(captured["engine"], engine.READ_TIMEOUT) as api:
        if (attrs := engine.inspect(api, captured["id"])) is None:
            raise Unreachable(f"Container {captured['name']} has just been removed.")
        config = attrs["Config"]
        cwd = config.get("WorkingDir") or evidence.ROOT
        read = cache(partial(_read_container_file, api, attrs["Id"], cwd))
        words = start_settings.words_of_container(config)
        if why := evidence.why_not_persistent(node, words, read):
            return why
        mounts = _mounts(api, attrs, is_replaced=bool(captured["task"]))
        if not any(mounts.values()):
            return ""
        named = evidence.named_directories(node, words, read, cwd)
    why = evidence.why_not_stored(node, named, mounts)
    if not (why or named or all(_is_scratch(point) for point, what in mounts.items() if what == TMPFS)):
        raise EngineError(evidence.NO_DIRECTORY)
    return why


def _is_scratch(point: str) -> bool:
    return any(f"{point}/".startswith(f"{scratch}/") for scratch in SCRATCH)


def _mounts(api: Any, attrs: engine.Attrs, *, is_replaced: bool) -> dict[str, str]:
    """Maps each mount point to why its data is lost at a restart, or to "" if it lasts."""
    mounts = {evidence.ROOT: "the files of its container, which Swarm replaces" if is_replaced else ""}
    mounts |= {
        mount["Destination"]: _why_lost(api, attrs, mount, is_replaced) for mount in attrs.get("Mounts") or ()
    }
    mounts |= dict.fromkeys(attrs["HostConfig"].get("Tmpfs") or (), TMPFS)
    if any("/dev/shm" in word for word in start_settings.words_of_container(attrs["Config"])):
        mounts.setdefault("/dev/shm", TMPFS)
    return {posixpath.normpath(point): why for point, why in mounts.items()}


def _why_lost(api: Any, attrs: engine.Attrs, mount: Json, is_replaced: bool) -> str:
    """Describes a mount whose data a restart loses, or returns "" if the data lasts."""
    volume: Json = api.inspect_volume(mount["Name"]) if mount["Type"] == "volume" else {}
    options = volume.get("Options") or {}
    if "tmpfs" in (mount["Type"], options.get("type")):
        return TMPFS
    if not (is_replaced and mount.get("RW")):
        return ""
    if volume and all(
        each.get("Source") != mount["Name"] for each in attrs["HostConfig"].get("Mounts") or ()
    ):
        return "an anonymous volume, which the next Swarm task does not get"
    is_shared = volume.get("Driver", "local") != "local" or options.get("type") in ("nfs", "nfs4", "cifs")
    if is_shared or api.info()["Swarm"].get("Nodes") == 1:
        return ""
    return "storage of one host, and Swarm can start the next task on another one"


def _read_container_file(api: Any, container: str, cwd: str, file: str) -> str | None:
    import docker

    with suppress(docker.errors.APIError, tarfile.TarError):
        chunks, status = api.get_archive(container, posixpath.join(cwd, file))
        if status["size"] <= MAX_FILE and status["mode"] <= 0o777:  # a regular file
            with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
                if opened := archive.extractfile(archive.getmembers()[0]):
                    return opened.read().decode(errors="replace")
    return None
