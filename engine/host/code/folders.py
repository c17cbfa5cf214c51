"""Where an application's own code lies, read from its processes. A log can name any path, so it has no say in this."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import PurePosixPath
from typing import NamedTuple

from engine.formats.stack_traces import ANYWHERE, RELATIVE
from engine.host import under_exec
from engine.host.code import go_binary, installations, own_code
from engine.host.code.own_code import UNREADABLE, Process

MAX_FOLDERS = 100
SOURCE = (".py", ".js", ".cjs", ".mjs", ".jsx", ".ts", ".mts", ".tsx", ".rb", ".ru", ".go", ".php")
# Folders that hold more than one application
_SHARED = re.compile(
    r"/(?:home(?:/[^/]+)?|root|etc|media|mnt|opt|run|srv|tmp|var(?:/(?:lib|log|opt|tmp|www))?"
    r"|usr(?:/local)?(?:/(?:s?bin|lib|lib64|share|src))?|s?bin|lib|lib64)"
)
_PROJECT_FILES = {
    "python": ("manage.py", "pyproject.toml", "setup.py"),
    "node": ("package.json",),
    "ruby": ("Gemfile", "config.ru"),
    "": ("composer.json", "go.mod"),
}
_FOLDER_OPTIONS = ("--app-dir", "--pythonpath", "--python-path", "-I", "--require")
_VARIABLES = ("PYTHONPATH", "NODE_PATH", "RUBYLIB", "FLASK_APP", "pm_exec_path")
_RUNS_ANY_SCRIPT = re.compile(r"php|apache2|httpd|unitd|uwsgi")
_IMPORTING_LINE = re.compile(r"^.{,200}?\b(?:import|from|require(?:_relative)?)\b.*", re.MULTILINE)


class Folders(NamedTuple):
    """The folders of an application's code, as its processes see them. An entry may also be a single file."""

    own: list[str]
    installed: list[str]  # with its libraries, among which it may be a package


def find_code_folders(pids: Sequence[int]) -> Folders:
    """Returns where the code of the processes lies. `own` is empty if no process can be examined, and has ANYWHERE if
    they don't tell what they run.
    """
    own, installed = list[str](), list[str]()
    is_named = is_unknown = False
    for pid in pids:
        with suppress(*UNREADABLE):
            if under_exec.is_own(pid):
                continue
            process = Process(pid)
            scripts = _scripts(process)
            of_process = installations.find_package_folders(process, scripts)
            installed += of_process
            own += [process.program, *_code_in_working_directory(process)]
            for path in (
                *scripts,
                *_import_folders(process),
                *installations.linked_projects(process, of_process),
            ):
                own += _code_at_path(process, path)
            own += _go_build_folders(process, go_binary.source_files(pid))
            is_named |= bool(scripts)
            is_unknown |= _hides_its_code(process, of_process)
    if is_unknown and not is_named:
        own.insert(0, ANYWHERE)
    return Folders(list(dict.fromkeys(own))[:MAX_FOLDERS], list(dict.fromkeys(installed)))


def _command_words(process: Process) -> list[str]:
    """Returns the words of the process's command or title. `--option=value` counts as two."""
    words = process.words if any(process.words[1:]) else process.words[0].split()
    return [part for word in words for part in (word.split("=", 1) if word[:2] == "--" else [word])]


def _scripts(process: Process) -> list[str]:
    """Returns the source files that the process's command names, except a server's configuration."""
    pairs = pairwise(["", *_command_words(process)])
    names = [
        word for before, word in pairs if word.endswith(SOURCE) and before.lower() not in ("-c", "--config")
    ]
    names += [process.script] if process.runtime else []
    return [process.absolute(name) for name in names if len(name) < 255 and process.path(name).is_file()]


def _import_folders(process: Process) -> Iterator[str]:
    values = [word for option, word in pairwise(_command_words(process)) if option in _FOLDER_OPTIONS]
    values += [process.environment.get(name, "") for name in _VARIABLES]
    for name in filter(None, re.split("[:,]", ":".join(values))):
        if process.path(name).exists():
            yield process.absolute(name)


def _code_in_working_directory(process: Process) -> list[str]:
    if _is_shared(process, process.directory):
        return _own_modules_in(process, process.directory)
    return [RELATIVE, process.directory]


def _go_build_folders(process: Process, files: Sequence[str]) -> list[str]:
    """The folders from which a Go program was built. With -trimpath, its paths are relative."""
    if not (absolute := [file for file in files if file.startswith("/")]):
        return [RELATIVE] if files else []
    places = {
        file if _is_shared(process, os.path.dirname(file)) else os.path.dirname(file) for file in absolute
    }
    outermost = sorted(place for place in places if places.isdisjoint(map(str, PurePosixPath(place).parents)))
    if len(outermost) <= MAX_FOLDERS // 2:
        return outermost
    common = os.path.commonpath(outermost)
    return [ANYWHERE if _is_shared(process, common) else common]


def _code_at_path(process: Process, path: str) -> list[str]:
    """Returns the project of a script, or a folder of modules, both as written and with links resolved. A stack frame may
    have either spelling.
    """
    found = []
    for spelling in dict.fromkeys([path, process.resolved(path)]):
        is_script = process.path(spelling).is_file()
        folder = _project_folder(process, spelling) if is_script else spelling
        if _is_shared(process, folder):
            found += (
                _add_imported_modules(process, [spelling]) if is_script else _own_modules_in(process, folder)
            )
        else:
            found.append(folder)
    return found


def _project_folder(process: Process, script: str) -> str:
    """Returns the script's project: the working directory, or the nearest folder with a file such as package.json."""
    beside = folder = os.path.dirname(script)
    if script.startswith(f"{process.directory}/") and not _is_shared(process, process.directory):
        return process.directory
    if process.path(f"{beside}/../pyvenv.cfg").exists():  # a launcher, whatever project holds the environment
        return script
    while not _is_shared(process, folder):
        if _is_project(process, folder):
            return folder
        folder = os.path.dirname(folder)
    return beside


def _is_project(process: Process, folder: str) -> bool:
    names = _PROJECT_FILES.get(process.runtime.replace("uwsgi", "python"), _PROJECT_FILES[""])
    return any(process.path(f"{folder}/{name}").is_file() for name in names)


def _is_shared(process: Process, folder: str) -> bool:
    """Returns whether the folder may hold several applications, as /opt does. In a container only the root is shared, and
    a user's home may be one application's.
    """
    if folder == "/":
        return True
    is_general = _SHARED.fullmatch(folder) or folder == process.environment.get("HOME", "").rstrip("/")
    return bool(is_general) and not process.has_own_root and not _is_project(process, folder)


def _own_modules_in(process: Process, folder: str) -> list[str]:
    """Returns the application's packages in a shared folder, and the modules that they import."""
    names = (name.replace(".", "/") for name in own_code.packages(process.pid))
    return _add_imported_modules(
        process, [path for name in names for path in _module_paths(process, folder, name)]
    )


def _add_imported_modules(process: Process, paths: list[str]) -> list[str]:
    """Returns `paths` and the modules beside them that they import, directly or indirectly."""
    found = list(paths)
    for path in found:
        for line in _IMPORTING_LINE.findall(process.read(path)) if len(found) < MAX_FOLDERS else ():
            names = re.findall(
                r"""['"]\./([\w-]+)|relative[ (]+['"]([\w-]+)|(?:^\s*from|^\s*import|,) (\w+)""", line
            )
            for name in map("".join, names):
                found += [
                    each for each in _module_paths(process, os.path.dirname(path), name) if each not in found
                ]
    return found


def _module_paths(process: Process, folder: str, name: str) -> list[str]:
    paths = (os.path.join(folder, name + suffix) for suffix in ("", *SOURCE))
    return [path for path in paths if name and process.path(path).exists() and not _is_shared(process, path)]


def _hides_its_code(process: Process, installed: Sequence[str]) -> bool:
    """Returns whether the process doesn't reveal which code it runs. PHP-FPM gets a path with each request, and an
    interpreter's title may have replaced its command.
    """
    has_title = bool(process.runtime) and not any(process.words[1:])
    if not (has_title or _RUNS_ANY_SCRIPT.match(os.path.basename(process.program))):
        return False
    names, folders = own_code.packages(process.pid), (process.directory, *installed)
    if any(_module_paths(process, folder, name) for folder in folders for name in names):
        return False
    return _is_shared(process, process.directory) or not any(map(process.has_project, SOURCE))
