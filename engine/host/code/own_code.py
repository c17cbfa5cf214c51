"""Which packages are an application's own, read from how its process was started."""

import os
import re
import sys
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice, pairwise
from pathlib import Path
from typing import NamedTuple

import psutil

from engine.errors import EngineError
from engine.formats.stack_traces import ANY_PACKAGE, java, known, node, ruby
from engine.host import under_exec
from engine.host.storage import mounts

MAX_PACKAGES = 50
MAX_LAUNCHER = 50  # classes in the package of a launcher
MAX_FOLDERS = 1000  # of one entry of the class path
MAX_READ = 2**16  # bytes of a manifest, a source file or an argument file
_CLASS_PATH = ("-cp", "-classpath", "--class-path")
_TAKES_VALUE = re.compile(r"-cp|-classpath|-p|--(?!enable-preview|show|disable|module$)[\w-]+")
# Django's modules need no name after them: gunicorn looks for `application`.
_ENTRY_POINT = re.compile(r"\[?[\w.]+(:[A-Za-z_]\w*(\(.*\))?|\.[aw]sgi)\]?")
_RUNTIME = re.compile(r"java$|python|pypy|uwsgi|node|ruby")
_SCRIPT_OPTIONS = ("-W", "-X", "-I", "-r", "--require", "--import", "--loader")  # a value follows
_HAS_LOGIC = re.compile(  # also in a file that it imports by a relative path
    r"^\s*(?:async |export )*(?:def|class|for|while) |\b(?:function|do|require_relative)\b|=>|['\"]\.\.?/|^from \.",
    re.MULTILINE,
)
_PYTHON_IMPORT = re.compile(r"^\s*(?:from|import) (\w+)|SETTINGS_MODULE['\"], *['\"](\w+)", re.MULTILINE)
_NODE_IMPORT = re.compile(r"(?:require\(|import\(?|from) *['\"]((?:@[\w.-]+/)?\w[\w.-]*)['\"/]")
_RUBY_IMPORT = re.compile(r"(?:bin_path\(|require )['\"]([\w-]+)")
_LAUNCHER_NAME = re.compile(r"(Launcher|Bootstrap|Boot|Loader|Starter|EntryPoint|Runner)$")
UNREADABLE = (OSError, LookupError, ValueError, RuntimeError, psutil.Error, zipfile.BadZipFile, EngineError)
_APPLICATION_CLASSES = ("BOOT-INF/classes/", "WEB-INF/classes/")


def packages(pid: int) -> list[str]:
    """Returns the application's own packages in the process, or [] if unknown. Each stands for its subpackages too."""
    try:
        if under_exec.is_own(pid):
            return []
        process = Process(pid)
        readers = {"java": _java_packages, "node": _node_packages, "ruby": _ruby_packages}
        found = set(filter(None, readers.get(process.runtime, _python_packages)(process)))
    except UNREADABLE:
        return []
    parents = tuple(f"{name}." for name in found)
    return sorted(name for name in found if not name.startswith(parents))[:MAX_PACKAGES]


def runtime(pid: int) -> str:
    """Returns the language of the process: python, java, node or ruby, or "" for any other."""
    with suppress(*UNREADABLE):
        name = Process(pid).runtime
        return "python" if name in ("pypy", "uwsgi") else name
    return ""


def command_package(pid: int) -> str:
    """Returns the known framework that a Python command starts, such as rq for `rq worker`, or ""."""
    with suppress(*UNREADABLE):
        process = Process(pid)
        if process.runtime in ("python", "pypy"):
            programs = _python_programs(process, " ".join(process.words).split())
            return next(filter(known.PYTHON.servers.match, programs), "")
    return ""


class Process:
    """The command, environment and files of a running process, with paths as it sees them. Raises UNREADABLE."""

    def __init__(self, pid: int) -> None:
        process = psutil.Process(pid)
        self.words, self.environment = process.cmdline(), process.environ()
        self.pid, self.program, self.directory = pid, process.exe(), process.cwd()
        self.root = f"/proc/{pid}/root"
        self.has_own_root = not os.path.samefile(self.root, "/")
        names = (_RUNTIME.match(os.path.basename(name)) for name in (self.words[0], self.program))
        self.runtime = next((name[0] for name in names if name), "")

    @property
    def script(self) -> str:
        """Returns the script that the interpreter runs, or the first word of a title that replaced the command."""
        first, *words = self.words if any(self.words[1:]) else self.words[0].split()
        if not _RUNTIME.match(os.path.basename(first)):
            return first.strip("[:")
        pairs = pairwise([first, *words])
        return next((w for before, w in pairs if w[:1] != "-" and before not in _SCRIPT_OPTIONS), "")

    def has_project(self, suffix: str) -> bool:
        """Returns whether the process's working directory has source files with this suffix."""
        return any(any(self.path(".").glob(f"{folder}*{suffix}")) for folder in ("", "app/*/", "[!.]*/"))

    def imports(self, script: str, pattern: re.Pattern[str]) -> list[str]:
        """Returns the imports of a script that only starts a package, or [] if it has logic of its own."""
        text = self.read(script)
        names = [match[match.lastindex or 0] for match in pattern.finditer(text)]
        beside = (self.path(script).parent / name for name in names)
        has_modules = any(each.is_dir() or Path(f"{each}.py").exists() for each in beside)
        return [] if has_modules or _HAS_LOGIC.search(text.replace("def main(", "")) else names

    def path(self, name: str) -> Path:
        """Returns the path on this host of a file of the process, which may be in a container."""
        return Path(self.root + self.resolved(name))

    def absolute(self, name: str) -> str:
        return os.path.normpath(os.path.join(self.directory, name))

    def resolved(self, name: str) -> str:
        return mounts.resolve_in_root(self.root, os.path.join(self.directory, name))

    def glob(self, folder: str, pattern: str) -> list[str]:
        return [
            os.path.normpath(str(path).removeprefix(self.root)) for path in self.path(folder).glob(pattern)
        ]

    def read(self, name: str, limit: int = MAX_READ) -> str:
        if not (path := self.path(name)).is_file():
            return ""
        with path.open(encoding="utf-8", errors="replace") as file:
            return file.read(limit)


class JavaCommand(NamedTuple):
    """How a JVM was started. `options` stand before the main class or `jar`, and `arguments` after it."""

    process: Process
    main: str
    class_path: list[Path]
    jar: str = ""  # the name of the file after -jar
    options: Sequence[str] = ()
    arguments: Sequence[str] = ()

    @property
    def own_entries(self) -> list[Path]:
        """The folders of the class path, and its jar with the main class."""
        if self.jar:
            return self.class_path
        main = self.main.replace(".", "/") + ".class"
        jars = (entry for entry in self.class_path if entry.is_file() and main in _classes(entry))
        return [*filter(Path.is_dir, self.class_path), *islice(jars, 1)]


def java_command(pid: int) -> JavaCommand | None:
    """Returns how the JVM `pid` was started, or None for any other program. Raises UNREADABLE."""
    process = Process(pid)
    return _parse_java_command(process) if os.path.basename(process.words[0]) == "java" else None


def launched_jar_name(pid: int) -> str:
    """Returns the name of the first jar that a Java launcher runs and that is no known library, or ""."""
    with suppress(*UNREADABLE):
        if (command := java_command(pid)) and (java.is_launcher(command.main) or _is_launcher(command)):
            jars = (
                each
                for each in _foreign_entries(command)
                if each.is_file() and each not in command.own_entries
            )
            return next((re.sub(r"(-\d[\w.-]*)?\.jar$", "", jar.name) for jar in jars), "")
    return ""


def _python_packages(process: Process) -> Iterator[str]:
    """Yields the application's packages: the module that a server is told to load, or else the program itself."""
    words = " ".join(process.words).replace("--app=", "--app ").split()
    named = [
        process.environment.get(key, "") for key in ("DJANGO_SETTINGS_MODULE", "FLASK_APP", "CELERY_APP")
    ]
    for before, word in pairwise(words):
        if before in ("-A", "--app") or (
            _ENTRY_POINT.fullmatch(word) and before not in ("-c", "--config", "--loop", "--http", "--ws")
        ):
            named.append(word.lstrip("["))
    named = [re.split(r"[.:]", name)[0] for name in named if name]
    yield from named
    if not process.runtime:
        return
    programs = _python_programs(process, words, named)
    own = [name for name in programs if name not in sys.stdlib_module_names and not known.PYTHON.has(name)]
    yield from own
    if not own and not named and not process.has_project(".py"):
        yield ANY_PACKAGE


def _python_programs(process: Process, words: Sequence[str], modules: Sequence[str] = ()) -> list[str]:
    """Returns the packages that the command starts, directly or through one of the launcher `modules`."""
    script = "" if "-c" in words[:2] else process.script
    programs = [word for flag, word in pairwise(words) if flag == "-m" and word == script]
    programs += re.findall(r"-packages/(\w+)", script) or process.imports(script, _PYTHON_IMPORT)
    if script == words[0]:
        programs.append(script)
    for name in modules:
        programs += process.imports(f"{name}.py", _PYTHON_IMPORT)
    return [name for name in (each.partition(".")[0] for each in programs) if name.isidentifier()]


def _node_packages(process: Process) -> Iterator[str]:
    script = process.script
    is_title = re.fullmatch(r"[\w.-]+", script) and not process.path(script).exists()
    started = script if is_title else node.package_of(str(process.path(script)))
    if not started:
        yield from (name for name in process.imports(script, _NODE_IMPORT) if not known.NODE.has(name))
    elif not known.NODE.servers.match(started):
        yield started


def _ruby_packages(process: Process) -> Iterator[str]:
    """Yields the application's gems, or ANY_PACKAGE if unknown. Puma's title hides the command, also that of a gem which
    has started Puma itself.
    """
    script = process.script
    names = [ruby.package_of(str(process.path(script))), *process.imports(script, _RUBY_IMPORT)]
    own = [name for name in names if name not in ("", "rubygems") and not known.RUBY.has(name)]
    yield from own
    if not own and not process.has_project(".rb"):
        yield ANY_PACKAGE


def _java_packages(process: Process) -> Iterator[str]:
    command = _parse_java_command(process)
    main, entries = command[1:3]
    package = main.rpartition(".")[0]
    if main.endswith(".java"):
        yield from re.findall(r"^package ([\w.]+)", process.read(main), re.MULTILINE)[:1]
    elif java.is_launcher(main):
        yield from list(_deployed_packages(process, entries)) or [ANY_PACKAGE]
    elif _is_launcher(command):
        yield ANY_PACKAGE + java.organization(package)
    elif main:
        yield package
        for entry in entries:
            if main.replace(".", "/") + ".class" in (classes := _classes(entry)):
                # A jar may hold libraries too. In a folder, a package without a domain was compiled with main.
                for other in _packages(classes):
                    is_plain = entry.is_dir() and not java.has_domain(other) and not java.has_domain(package)
                    if is_plain or java.organization(other) == java.organization(package):
                        yield other
                return


def _is_launcher(command: JavaCommand) -> bool:
    """Returns whether the main class looks like a launcher, which loads the real application by reflection."""
    path, constants, size = command.main.replace(".", "/"), b"", 0
    folder, is_named = f"{path.rpartition('/')[0]}/", bool(_LAUNCHER_NAME.search(path))
    for entry in command.own_entries if "/" in path else ():
        names = [name for name in _classes(entry) if name.startswith(folder)]
        size += len(names)
        for name in names[:MAX_LAUNCHER] if is_named else {f"{path}.class"}.intersection(names):
            with (entry if entry.is_dir() else zipfile.Path(entry)).joinpath(name).open("rb") as file:
                constants += file.read(MAX_READ)
    is_reflective = re.search(rb"forName|loadClass", constants) and re.search(
        rb"reflect/Method|newInstance", constants
    )
    if not is_reflective and b"java/util/ServiceLoader" not in constants:
        return False
    return (is_named or size <= MAX_LAUNCHER) and (
        b"URLClassLoader" in constants or any(_foreign_entries(command))
    )


def _foreign_entries(command: JavaCommand) -> Iterator[Path]:
    """Yields the entries of the class path that belong neither to the main class's organization nor to a known library."""
    entries, organization = command.class_path, java.organization(command.main)
    if command.jar:
        entries = [
            *entries,
            *(entries[0].parent / name for name in _manifest_value(entries[0], "Class-Path").split()),
        ]
    for entry in entries[:MAX_PACKAGES]:
        names = {
            name for name in _packages(_classes(entry)) if name and java.organization(name) != organization
        }
        if names and not any(map(known.JAVA.has, names)):
            yield entry


def _parse_java_command(process: Process) -> JavaCommand:
    expanded = (
        process.read(w[1:]).replace('"', "").split() if w[:1] == "@" else [w] for w in process.words[1:]
    )
    words = (word for group in expanded for word in group)
    class_path, is_jar = process.environment.get("CLASSPATH", "."), False
    options: list[str] = []
    for word in words:
        options.append(word)
        is_jar |= word == "-jar"
        if _TAKES_VALUE.fullmatch(word):
            value = next(words, "")
            class_path = value if word in _CLASS_PATH else class_path
        elif word.startswith("--class-path="):
            class_path = word.partition("=")[2]
        elif not word.startswith("-"):
            if is_jar:
                jar = process.path(word)
                return JavaCommand(
                    process,
                    _manifest_value(jar, "Main-Class"),
                    [jar],
                    os.path.basename(word),
                    options,
                    list(words),
                )
            entries: list[Path] = []
            for entry in map(process.path, class_path.split(":")):
                entries += sorted(entry.parent.glob("*.jar")) if entry.name == "*" else [entry]
            main = word if word.endswith(".java") else word.rpartition("/")[2]
            return JavaCommand(process, main, entries, "", options, list(words))
    return JavaCommand(process, "", [])


def _manifest_value(jar: Path, key: str) -> str:
    if not jar.is_file():
        return ""
    with zipfile.ZipFile(jar) as archive, archive.open("META-INF/MANIFEST.MF") as manifest:
        text = re.sub(r"\r?\n ", "", manifest.read(MAX_READ).decode(errors="replace"))
    return "".join(re.findall(rf"^{key}:(.*)", text, re.MULTILINE)[:1]).strip()


def _deployed_packages(process: Process, entries: Sequence[Path]) -> Iterator[str]:
    """Yields the application's packages under Spring Boot, Quarkus or Tomcat, which keep them apart from libraries."""
    for entry in entries[:1]:
        classes = _classes(entry)
        yield from _packages(
            [name.split("/", 2)[2] for name in classes if name.startswith(_APPLICATION_CLASSES)]
        )
        if entry.name == "quarkus-run.jar":
            for jar in entry.parent.glob("app/*.jar"):
                yield from _packages(_classes(jar))
    for word in process.words:
        if word.startswith("-Dcatalina.base="):
            for folder in process.path(word.partition("=")[2]).glob("webapps/*/WEB-INF/classes"):
                yield from _packages(_classes(folder))


def _classes(entry: Path) -> list[str]:
    """The class files in a jar or folder."""
    names: list[str] = []
    if entry.is_file():
        with suppress(zipfile.BadZipFile), zipfile.ZipFile(entry) as archive:
            names = archive.namelist()
    for folder, _, files in islice(os.walk(entry), MAX_FOLDERS):
        names += [f"{folder}/{file}".removeprefix(f"{entry}/") for file in files]
    return [name for name in names if name.endswith(".class")]


def _packages(classes: Sequence[str]) -> set[str]:
    return {name.rpartition("/")[0].replace("/", ".") for name in classes}
