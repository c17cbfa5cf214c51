"""The properties of a Spring Boot process, from its arguments, variables and files, in Spring's order.

Files are read as they are now. What a config server or the application's code sets stays unknown.
"""

import json
import os
import re
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

import javaproperties

from engine.errors import EngineError
from engine.host.code import own_code
from engine.inspection.formats import yaml_stream
from engine.inspection.formats.reading import Reading

MAX_FILE = 2**20  # bytes
MAX_FILES = 500  # that are looked for
MAX_VALUE = 4096  # characters
MAX_REPLACED = 50  # placeholders of one value
UNKNOWN = "\0"  # stands for a placeholder without a value
CLASSES = ("", "BOOT-INF/classes/", "WEB-INF/classes/")  # where an archive has the application's own files
LOCATIONS = "classpath:/;classpath:/config/,./;./config/;./config/*/"  # Spring's own, the weakest first
EXTENSIONS = (".yaml", ".yml", ".properties")  # the weakest first
OPTIONS = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")  # variables that the JVM reads
_PLACEHOLDER = re.compile(r"\$\{([^{}:]*)(?::([^{}]*))?\}")
_NEXT_DOCUMENT = re.compile(r"^[#!]---[ \t]*$", re.MULTILINE)

Properties = dict[str, str]  # by the canonical form of their names


class Settings:
    """The merged properties of several sources, of which a later one wins."""

    def __init__(self, sources: Sequence[Mapping[str, str]]) -> None:
        self.values = {name: value for source in sources for name, value in source.items()}

    def get(self, name: str, default: str = "") -> str:
        """Returns a property with its placeholders filled in, or "" if one of them is unknown."""
        value = self.partial(name, default)
        return "" if UNKNOWN in value else value

    def partial(self, name: str, default: str = "") -> str:
        """Returns a property with each unknown placeholder replaced by UNKNOWN, so a URL keeps its host without its
        password.
        """
        value = self.values.get(canonical(name), default)
        for _ in range(MAX_REPLACED):
            if len(value) > MAX_VALUE:
                break
            if not (found := _PLACEHOLDER.search(value)):
                return value.strip()
            inner = self.values.get(canonical(found[1]), UNKNOWN if found[2] is None else found[2])
            value = value[: found.start()] + inner + value[found.end() :]
        return UNKNOWN

    def list(self, name: str) -> list[str]:
        return [part.strip() for part in self.get(name).split(",") if part.strip()]


def canonical(name: str) -> str:
    """Normalizes a property's name, so that `context-path`, `contextPath` and CONTEXT_PATH are equal."""
    return re.sub(r"[^a-z0-9]", "", name.lower())


def settings_of(command: own_code.JavaCommand) -> Settings:
    given, files = _properties_outside_files(command), _Files(command)
    outer = Settings(given)
    names = outer.list("spring.config.name") or ["application"]
    groups = outer.list("spring.config.location") or LOCATIONS.split(",")
    groups += outer.list("spring.config.additional-location") + outer.list("spring.config.import")

    def documents(profiles: Sequence[str]) -> Iterator[Properties]:
        for group in groups:
            for suffix in ("", *(f"-{profile}" for profile in profiles)):
                for location in group.split(";"):
                    yield from files.load_documents(location, names, suffix, given)

    profiles = _profiles(Settings([*(each for each in documents(()) if not _condition(each)), *given]))
    return Settings([*(each for each in documents(profiles) if _applies(each, profiles, outer)), *given])


def _properties_outside_files(command: own_code.JavaCommand) -> list[Properties]:
    """Returns the properties from variables, system properties, their JSON text and arguments, the weakest first."""
    environment = command.process.environment
    options = [word for name in OPTIONS for word in environment.get(name, "").split()]
    variables = _flatten(environment.items())
    system, arguments = _options([*options, *command.options], "-D"), _options(command.arguments, "--")
    inline: Properties = {}
    with suppress(ValueError, RecursionError):
        text = (variables | system | arguments).get(canonical("spring.application.json"), "{}")
        inline = _flatten([("", json.loads(text))])
    return [variables, system, inline, arguments]


def _options(words: Iterable[str], prefix: str) -> Properties:
    return _flatten(
        word.removeprefix(prefix).partition("=")[::2] for word in words if word.startswith(prefix)
    )


def _flatten(pairs: Iterable[tuple[str, object]]) -> Properties:
    """Flattens nested values into properties. A list, also one written as `name[0]` or NAME_0, is joined with commas."""
    flat: Properties = {}
    for name, value in pairs:
        if isinstance(value, dict):
            flat |= _flatten((f"{name}.{key}", inner) for key, inner in value.items())
        elif item := re.fullmatch(r"(.*)(?:\[\d+\]|_\d_?)", name):
            key = canonical(item[1])
            flat[key] = ",".join(filter(None, [flat.get(key), str(value)]))
            flat[canonical(name)] = str(value)
        elif isinstance(value, list):
            flat[canonical(name)] = ",".join(each for each in value if isinstance(each, str))
        elif value is not None:
            flat[canonical(name)] = str(value)
    return flat


def _profiles(settings: Settings) -> list[str]:
    profiles = settings.list("spring.profiles.include") + settings.list("spring.profiles.active")
    pending, found = profiles or settings.list("spring.profiles.default") or ["default"], list[str]()
    while pending and len(found) < MAX_FILES:
        if (profile := pending.pop(0)) not in found:
            found.append(profile)
            pending[:0] = settings.list(f"spring.profiles.group.{profile}")
    return found


def _condition(document: Properties) -> tuple[str, ...]:
    """Returns the profiles and the platform for which a document is active, or () if it always is."""
    keys = (canonical(f"spring.config.activate.on-{part}") for part in ("profile", "cloud-platform"))
    values = tuple(document.get(key, "").strip() for key in keys)
    return values if any(values) else ()


def _applies(document: Properties, profiles: Sequence[str], outer: Settings) -> bool:
    expressions, platform = _condition(document) or ("", "")
    detected = "kubernetes" if outer.get("KUBERNETES_SERVICE_HOST") else "none"
    return platform.lower() in ("", outer.get("spring.main.cloud-platform", detected).lower()) and (
        not expressions
        or any(_matches_profiles(each, profiles) for each in expressions[:MAX_VALUE].split(","))
    )


def _matches_profiles(expression: str, profiles: Sequence[str]) -> bool:
    """Evaluates a profile expression such as `prod & !(eu | us)`."""

    def evaluate_flat(text: str) -> str:
        terms = (term.split("&") for term in text.split("|"))
        return (
            "1" if any(all(part.count("!") % 2 != ("1" in part) for part in each) for each in terms) else "0"
        )

    rest = re.sub(r"[^\s!&|()]+", lambda name: str(int(name[0] in profiles)), expression)
    while inner := re.search(r"\(([^()]*)\)", rest):
        rest = rest.replace(inner[0], evaluate_flat(inner[1]))
    return evaluate_flat(rest) == "1"


class _Files:
    """Reads each file once. A file that is broken counts as empty."""

    def __init__(self, command: own_code.JavaCommand) -> None:
        self._command, self._own, self._reading = command, command.own_entries, Reading()
        self._known: dict[str, list[Properties]] = {}

    def load_documents(
        self,
        location: str,
        names: Sequence[str],
        suffix: str,
        given: list[Properties],
        within: Sequence[str] = (),
    ) -> Iterator[Properties]:
        """Yields the documents of a folder or file, each followed by what it imports."""
        location = re.sub(r"^(optional:)?(file:(//)?)?", "", location.strip())
        for file in self._files(location, names, suffix):
            for document in self._documents(file) if file not in within and len(within) < 3 else ():
                yield document
                imports = Settings([document, *given]).partial("", document.get("springconfigimport", ""))
                for each in imports.split(",")[:10] if imports else ():
                    is_relative = ":" not in each.removeprefix("optional:")
                    beside = os.path.join(os.path.dirname(file), each.strip().removeprefix("optional:"))
                    for inner in self.load_documents(
                        beside if is_relative else each, names, suffix, given, [*within, file]
                    ):
                        yield inner | {
                            key: value for key, value in document.items() if "configactivate" in key
                        }

    def _files(self, location: str, names: Sequence[str], suffix: str) -> list[str]:
        """Returns the files to try for a location and a profile's `suffix`. `.env[.properties]` gives a format."""
        if not location.endswith("/"):
            stem, extension = os.path.splitext(location)
            return (
                []
                if location.endswith("]") and suffix
                else [location if not suffix else stem + suffix + extension]
            )
        folders = [location]
        if location.endswith("*/"):
            parent = location.removesuffix("*/")
            with suppress(OSError, ValueError):
                inside = islice(self._command.process.path(parent).iterdir(), MAX_FILES)
                folders = sorted(f"{parent}{each.name}/" for each in inside if each.is_dir())
        return [f"{at}{name}{suffix}{end}" for at in folders for name in names for end in EXTENSIONS]

    def _documents(self, file: str) -> list[Properties]:
        if file not in self._known and len(self._known) < MAX_FILES:
            self._known[file] = []
            with suppress(OSError, ValueError, RuntimeError, zipfile.BadZipFile, EngineError):
                data = self._bytes(re.sub(r"\[\.\w+\]$", "", file))
                if file.rstrip("]").endswith(".properties"):
                    parts = _NEXT_DOCUMENT.split(decode_text(data, "latin-1"))  # as Spring Boot reads them
                    self._known[file] = [_flatten(javaproperties.loads(part).items()) for part in parts]
                elif file.rstrip("]").endswith(EXTENSIONS):
                    documents = yaml_stream.documents(decode_text(data), self._reading)
                    self._known[file] = [_flatten([("", document.value)]) for document in documents]
        return self._known.get(file, [])

    def _bytes(self, file: str) -> bytes:
        if not file.startswith("classpath:"):
            return _start_of(self._command.process.path(file))
        name = file.removeprefix("classpath:").lstrip("/")
        return next(filter(None, (read(entry, at + name) for entry in self._own for at in CLASSES)), b"")


def read(entry: Path, name: str) -> bytes:
    """The start of a file in a jar or folder of the class path; empty if it has none."""
    if entry.is_file():
        with suppress(KeyError, zipfile.BadZipFile), zipfile.ZipFile(entry) as jar, jar.open(name) as file:
            return file.read(MAX_FILE)
        return b""
    # A link could lead out of the process's container.
    return b"" if ".." in name or (entry / name).is_symlink() else _start_of(entry / name)


def _start_of(path: Path) -> bytes:
    if not path.is_file():
        return b""
    with path.open("rb") as file:
        return file.read(MAX_FILE)


def decode_text(data: bytes, encoding: str = "utf-8-sig") -> str:
    return re.sub(r"\r\n?", "\n", data.decode(encoding, "replace"))
