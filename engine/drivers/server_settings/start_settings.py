"""Collects the options, variables and configuration files with which a process, a unit or a container starts."""

import glob
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from engine import kinds
from engine.drivers.local import systemctl
from engine.drivers.local.node_pids import pids_of
from engine.drivers.server_settings import parser
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.restarting.respawn import Launch
from engine.host.storage import mounts
from engine.target import Node

CONFIG_FILE = re.compile(r"(?i)(?:defaults|defaults-extra|config)[-_]file[= ](\S+)")
MAX_FILE = 2**20  # bytes; a larger file is not read
_QUOTES = re.compile("[\"']")


def find_matches(pattern: str, settings: Iterable[str]) -> list[str]:
    """Returns the settings that match, including an option inside a variable, as in `ARGS=--option`."""
    candidates = (text for setting in settings for text in (setting, setting.partition("=")[2]))
    return [text for text in candidates if re.fullmatch(pattern, text)]


def remove_matches(pattern: str, launch: Launch) -> Launch:
    argv = [word for word in launch["argv"] if not re.fullmatch(pattern, word)]
    environ = {
        name: value
        for name, value in launch["environ"].items()
        if not find_matches(pattern, _split_words([f"{name}={value}"]))
    }
    return {**launch, "argv": argv, "environ": environ}


def launch_settings(launch: Launch) -> list[str]:
    variables = [f"{name}={value}" for name, value in launch["environ"].items()]
    return _prepend_file_settings(
        _split_words([*variables, *launch["argv"]]), launch.get("started_in") or launch["cwd"]
    )


def of_unit(user: bool, name: str) -> list[str]:
    """Returns the settings of the unit's next start. They may differ from the running process's."""
    properties = "--property=ExecStart,Environment,EnvironmentFiles"
    lines = systemctl.run_systemctl(user, "show-environment").splitlines()
    for line in systemctl.run_systemctl(user, "show", properties, "--", name).splitlines():
        key, _, value = line.partition("=")
        lines += _read_environment_file(value.partition(" (")[0]) if key == "EnvironmentFiles" else [value]
    return _prepend_file_settings(_split_words(lines), "/")


def container_settings(config: Json) -> list[str]:
    """Returns the container's start settings, without conditional scripts, which may apply only once."""
    texts = [text for key in ("Env", "Entrypoint", "Cmd") for text in config.get(key) or ()]
    return _split_words(text for text in texts if not re.search(r"\b(if|case)\s|\|\|", text))


def words_of_container(config: Json) -> list[str]:
    """Returns all words of the container's variables, entrypoint and command."""
    return _split_words(text for key in ("Env", "Entrypoint", "Cmd") for text in config.get(key) or ())


def process_settings(pid: int, root: str, cwd: str) -> list[str]:
    """Returns the settings of a running server, from its exact arguments. `root` and `cwd` are those of the process."""

    def read(file: str) -> str:
        return read_file("", root + mounts.resolve_in_root(root, str(Path(cwd, file)))) or ""

    process = psutil.Process(pid)
    words = process.cmdline()
    return parser.parse_command(words, parser.config_files_of(words), read, process.environ())


def read_file(folder: str, file: str) -> str | None:
    """Returns the text of a file, or of all that match a `*` pattern. Returns None if unreadable."""
    path = Path(folder, file)
    paths = sorted(map(Path, glob.glob(str(path)))) if "*" in file else [path]
    with suppress(OSError):
        if all(each.is_file() and each.stat().st_size <= MAX_FILE for each in paths):
            return "\n".join(each.read_text(errors="replace") for each in paths)
    return None


def read_number(node: Node, name: str, default: int | None = None) -> int | None:
    """Returns the numeric start setting that matches the pattern `name`, or None if it is unknown.

    Returns `default` only if the server itself was seen, with all of its configuration files.
    """
    found = _last_match(node, rf"{name}[= ](\d+)")
    if found is None:
        return None
    return int(found) if found else default


def read_switch(node: Node, name: str, default: bool | None) -> bool | None:
    """Returns an on/off start setting, `default` if it is surely unset, or None if that is unknown."""
    found = _last_match(node, rf"(?<!\S)(?:-+|\w+_)?{name}(?:=\S+)?(?!\S)")
    if found is None:
        return None
    return found.partition("=")[2].lower() in ("", "1", "t", "true", "yes", "on") if found else default


def _last_match(node: Node, pattern: str) -> str | None:
    """Returns the last match in the server's settings, "" if it surely has none, or None if unknown."""
    facts, is_unset = kinds.facts_of(node.kind), False
    with suppress(EngineError, psutil.Error):
        for process in map(psutil.Process, pids_of(node)):
            launch: Launch = {"argv": process.cmdline(), "environ": process.environ(), "cwd": process.cwd()}
            words, are_all = _server_words(process.pid, launch, facts._only_file)
            if values := re.findall(pattern, words, re.IGNORECASE):
                return str(values[-1])
            is_unset |= process.name() in facts.programs and are_all
    return "" if is_unset else None


def _server_words(pid: int, launch: Launch, only_file: str) -> tuple[str, bool]:
    """Returns the settings that count for a process, and whether they are surely all."""
    words = " ".join(launch_settings(launch))
    if not only_file:
        return words, not CONFIG_FILE.search(words)
    if not (files := re.findall(rf"(?<!\S)(?:{only_file})[= ](\S+)", words)):
        return words, True
    text = read_file("", f"/proc/{pid}/root{Path(launch['cwd'], files[-1])}")
    return " ".join(parser.parse_file(files[-1], text or "")), text is not None


def _split_words(texts: Iterable[str]) -> list[str]:
    """Splits texts into words at spaces and semicolons, and drops quotes."""
    return _QUOTES.sub("", " ".join(texts)).replace(";", " ").split()


def _prepend_file_settings(words: Sequence[str], folder: str) -> list[str]:
    """Puts the settings of the named configuration files before the options, which override them."""
    files = CONFIG_FILE.findall(" ".join(words)) + [word for word in words[-1:] if word.endswith(".cfg")]
    return [*(line for file in files for line in _settings_in(Path(folder, file))), *words]


def _read_environment_file(file: str) -> list[str]:
    """Returns the lines of an environment file without comments. A value with options may go on for several lines."""
    lines = (read_file("", file) or "").splitlines()
    return [re.sub(r"\s*=\s*", "=", line.partition("#")[0], count=1) for line in lines]


def _settings_in(file: Path) -> list[str]:
    return list(parser.parse_file(file.name, read_file("", str(file)) or ""))
