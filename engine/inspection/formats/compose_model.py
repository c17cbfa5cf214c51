"""Compose files merged into one model, as `docker compose config` does: overrides, `extends` and `include`.

The model has only the keys that discovery uses. Its texts are `Filled`, and its lists are mappings with the entries
as keys, so one rule merges everything.
"""

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from engine.errors import BadInput
from engine.inspection.formats import yaml_stream
from engine.inspection.formats.compose_variables import Filled, Variables
from engine.inspection.formats.reading import MAX_SERVICES, Budget, Field, cut, join_names, refusal
from engine.inspection.formats.yaml_stream import Document, Replacing

Service = dict[str, Any]
SERVICE_NAME = re.compile(r"[A-Za-z0-9._-]{1,200}")
TEXTS = ("image", "container_name", "network_mode", "ipc", "pid", "scale")
_COMPLETED = "service_completed_successfully"
LISTS = ("ports", "profiles", "links", "volumes_from", "depends_on")
MAX_CHAIN = 30  # of services that extend, or files that include, one another
MAX_COMMAND = 2_000  # characters that are kept
PASTED = "pasted text can't read files. Paste the output of `docker compose config`."


@dataclass(frozen=True)
class Scope:
    """What a file is read with. Paths start at `folder`; pasted text has none, and opens no file."""

    variables: Variables
    folder: Path | None = None
    chain: tuple[object, ...] = ()  # the files and services that led here
    opened: dict[Path, list[Document]] = field(default_factory=dict)
    _env_files: dict[Path, dict[str, str]] = field(default_factory=dict)

    def fill(self, text: Field) -> Filled:
        return self.variables.fill(text.text, text.path)

    def enter(self, place: object, at: Field) -> "Scope":
        """Returns the scope within an included file or extended service. Raises BadInput for a cycle or too many levels."""
        if place in self.chain:
            raise at.refusal("Circular reference. Remove it.")
        if len(self.chain) >= MAX_CHAIN:
            raise at.refusal(f"More than {MAX_CHAIN} levels of `extends` and `include`. Remove some.")
        return replace(self, chain=(*self.chain, place))

    def file(self, name: Field, subject: str, *, is_optional: bool = False) -> Path | None:
        """Returns the path of the file that `name` refers to. If it can't be read, it notes why and returns None."""
        filled = self.fill(name)
        file = self.folder and self.folder / os.path.expanduser(filled.text.replace("\0", ""))
        if file and os.path.isfile(file):
            return Path(os.path.abspath(file))
        if file and is_optional:
            return None
        why = "no such file on this host." if file else PASTED
        self.variables.reading.note(subject, f"`{cut(filled.written)}` skipped: {why}")
        return None

    def documents(self, file: Path) -> list[Document]:
        if file not in self.opened:
            reading = self.variables.reading
            self.opened[file] = yaml_stream.documents(reading.text(file), reading, str(file))
        return self.opened[file]


def services(documents: Sequence[Document], scope: Scope) -> dict[str, Service]:
    """Merges the documents into the services of all profiles. Each document overrides those before it. Raises BadInput."""
    model: dict[str, Service] = {}
    for document in documents:
        for key, line in document.twice:
            raise refusal(f"The key `{key}` is written twice. Remove one.", document.file, line)
        try:
            own = _own_services(Field(document.value), scope)
            for entry in _without_tag(Field(document.value)["include"]).entries():
                model = _apply_override(model, _included_services(entry, scope), scope)
        except BadInput as error:
            raise _add_file_to_error(error, document.file) from None
        model = _apply_override(model, own, scope)
    return model


def jobs(model: Mapping[str, Service]) -> set[str]:
    """The services that run once: others wait until they have completed."""
    waits = (wait for service in model.values() for wait in service.get("depends_on", {}).items())
    return {name.text for name, condition in waits if condition == _COMPLETED}


def _apply_override(model: dict[str, Service], over: Any, scope: Scope) -> dict[str, Service]:
    if isinstance(over, Replacing):
        model, over = {}, over.value
    for name, service in over.items():
        if (merged := _strip_tags(_merge(model.get(name), service))) is None:
            model.pop(name, None)
        else:
            model[name] = merged
            scope.variables.reading.values.spend(sum(map(len, merged.values())))
    Budget(MAX_SERVICES, "services").spend(len(model))
    return model


def _add_file_to_error(error: BadInput, file: str) -> BadInput:
    (problem,) = error.problems
    named = problem.line or not problem.where.startswith(("services", "include"))
    return error if named or not file else refusal(problem.message, f"{file}, {problem.where}")


def _own_services(root: Field, scope: Scope) -> Any:
    written = _without_tag(root["services"])
    Budget(MAX_SERVICES, "services").spend(len(written.names()))
    own = {}
    for name in written.names():
        if not SERVICE_NAME.fullmatch(name):
            raise written[name].refusal("Invalid service name. Use letters, digits, `.`, `_` and `-`.")
        removed = written[name].value == Replacing(None)
        own[name] = _with_same_tag(
            written[name], None if removed else _resolve_extends(name, written, scope, name)
        )
    return _with_same_tag(root["services"], own)


def _included_services(entry: Field, scope: Scope) -> dict[str, Service]:
    """Returns the services of an `include` entry, which is a project of its own with its own folder and `.env`."""
    if not isinstance(entry.value, dict):
        entry = Field({"path": entry.text}, entry.path)
    files = [file for name in _one_or_more(entry["path"]) if (file := scope.file(name, "include"))]
    if not files or not scope.folder:
        return {}
    scope.variables.reading.files.spend()
    directory = scope.fill(entry["project_directory"]).text
    folder = scope.folder / directory if directory else files[0].parent
    named = [scope.file(name, "include") for name in _one_or_more(entry["env_file"])]
    settings = [file for file in named or [folder / ".env"] if file and os.path.isfile(file)]
    inner = replace(
        scope.enter(files[0], entry),
        variables=scope.variables.with_files(settings),
        folder=folder,
        _env_files={},
    )
    return services([document for file in files for document in scope.documents(file)], inner)


def _resolve_extends(name: str, written: Field, scope: Scope, subject: str) -> Service:
    """Returns the service, merged over the one that it extends."""
    service = _without_tag(written[name])
    own, extends = _read_service(service, scope, subject), _without_tag(service["extends"])
    if extends.value is None:
        return own
    if not isinstance(extends.value, dict):
        extends = Field({"service": extends.text}, extends.path)
    base = scope.fill(extends["service"])
    scope = scope.enter((id(written.value), name), extends)
    if extends["file"].text:
        if not (file := scope.file(extends["file"], subject)):
            return own
        scope = replace(scope, folder=file.parent)
        parts = [_without_tag(Field(document.value)["services"]) for document in scope.documents(file)]
        written = next((part for part in reversed(parts) if base.text in part.names()), Field({}))
    if base.text not in written.names():
        cause = f"{join_names(list(base.unset))} not set" if base.unset else "no such service"
        scope.variables.reading.note(subject, f"`extends: {cut(base.written)}` skipped: {cause}.")
        return own
    merged: Service = _merge(_strip_tags(_resolve_extends(base.text, written, scope, subject)), own)
    return merged


def _read_service(written: Field, scope: Scope, subject: str) -> Service:
    service: Service = {}
    for key in (*TEXTS, *LISTS, "hostname", "command", "environment", "env_file", "networks", "deploy"):
        value = _without_tag(written[key])
        if value.value is None:
            service[key] = _with_same_tag(written[key], None)
        elif key in (*TEXTS, "hostname"):
            service[key] = _with_same_tag(written[key], scope.fill(value))
        elif key in LISTS:
            service[key] = _with_same_tag(written[key], _entries(key, value, scope))
        elif key == "command":  # only a hint at the kind of service, so its variables stay
            words = [word.value for word in _one_or_more(value) if isinstance(word.value, str)]
            scope.variables.reading.values.spend(len(words))
            service[key] = _with_same_tag(
                written[key], Filled(" ".join(word[:MAX_COMMAND] for word in words)[:MAX_COMMAND])
            )
        elif key == "environment":
            service[key] = _with_same_tag(written[key], _environment(value, scope))
        elif key == "env_file":
            service[key] = _with_same_tag(written[key], _env_files(value, scope, subject))
        elif key == "networks":
            service[key] = _with_same_tag(written[key], _networks(value, scope))
        else:
            replicas = _without_tag(value["replicas"])
            filled = scope.fill(replicas) if replicas.text else None
            service[key] = _with_same_tag(
                written[key], {"replicas": _with_same_tag(value["replicas"], filled)}
            )
    return service


def _entries(key: str, written: Field, scope: Scope) -> dict[Filled, Any]:
    values = scope.variables.reading.values
    if key == "depends_on" and isinstance(written.value, dict):
        values.spend(len(written.value))
        return {Filled(name, (), name): _condition(written[name], scope) for name in written.value}
    entries = [entry for entry in map(_without_tag, written.entries()) if entry.value is not None]
    values.spend(len(entries))
    return {scope.fill(_to_short_port_syntax(entry) if key == "ports" else entry): True for entry in entries}


def _condition(wait: Field, scope: Scope) -> Any:
    if wait.value == Replacing(None):
        return wait.value
    how = _without_tag(wait)
    is_job = isinstance(how.value, dict) and scope.fill(_without_tag(how["condition"])).text == _COMPLETED
    return _COMPLETED if is_job else True


def _env_files(written: Field, scope: Scope, subject: str) -> dict[str, Filled]:
    """Returns the variables of a service's `env_file` entries. An unreadable file only hides dependencies, so it gets a
    note.
    """
    reading = scope.variables.reading
    found: dict[str, str] = {}
    for entry in map(_without_tag, _one_or_more(written)):
        entry = entry if isinstance(entry.value, dict) else Field({"path": entry.text}, entry.path)
        is_optional = scope.fill(entry["required"]).text.lower() == "false"
        if not (file := scope.file(entry["path"], subject, is_optional=is_optional)):
            continue
        try:
            if file not in scope._env_files:
                scope._env_files[file] = scope.variables.in_files([file])
            found |= scope._env_files[file]
        except BadInput as error:
            scope._env_files[file] = {}
            reading.note(subject, f"`{cut(entry['path'].text)}` skipped: {error.problems[0].message}")
        reading.values.spend(1 + len(scope._env_files[file]))
    return {name: Filled(value) for name, value in found.items()}


def _networks(written: Field, scope: Scope) -> dict[str, Any]:
    """Returns the service's aliases and addresses, by the name of each of its networks."""
    if not isinstance(written.value, dict):
        return {name.text: {} for name in _entries("networks", written, scope)}
    networks = {}
    for name in written.names():
        network = _without_tag(written[name])
        hosts = _entries("aliases", _without_tag(network["aliases"]), scope)
        hosts[scope.fill(_without_tag(network["ipv4_address"]))] = True
        scope.variables.reading.values.spend()
        networks[name] = _with_same_tag(
            written[name], None if written[name].value == Replacing(None) else hosts
        )
    return networks


def _environment(written: Field, scope: Scope) -> dict[str, Any]:
    """Reads a service's variables from a mapping or a list of `NAME=value`. A name alone takes the value of that
    variable.
    """
    if isinstance(written.value, dict):
        values = {name: written[name] for name in written.names()}
    else:
        entries = [(entry.path, *_without_tag(entry).text.partition("=")) for entry in written.entries()]
        values = {name: Field(text if sign else None, path) for path, name, sign, text in entries}
    scope.variables.reading.values.spend(len(values))
    environment = {}
    for name, value in values.items():
        if value.value is None:
            environment[name] = Filled(scope.variables.values.get(name, ""))
        else:
            environment[name] = _with_same_tag(value, scope.fill(_without_tag(value)))
    return environment


def _to_short_port_syntax(port: Field) -> Field:
    if not isinstance(port.value, dict):
        return port
    host, published, target, protocol = (
        port[key].text for key in ("host_ip", "published", "target", "protocol")
    )
    before = f"{host}:{published}:" if host else f"{published}:" if published else ""
    return Field(f"{before}{target}/{protocol}".removesuffix("/"), port.path)


def _one_or_more(written: Field) -> list[Field]:
    return [written] if isinstance(written.value, str) else written.entries()


def _without_tag(written: Field) -> Field:
    return Field(written.value.value, written.path) if isinstance(written.value, Replacing) else written


def _with_same_tag(written: Field, value: Any) -> Any:
    """Returns `value`, marked as replacing earlier files if `written` has such a tag."""
    return Replacing(value) if isinstance(written.value, Replacing) else value


def _merge(base: Any, over: Any) -> Any:
    """Merges `over` into `base`, which has no tags. The tags of `over` stay, since they also count against earlier files."""
    if isinstance(base, dict) and isinstance(over, dict):
        return base | {key: _merge(base.get(key), value) for key, value in over.items()}
    return base if over is None else over


def _strip_tags(value: Any) -> Any:
    """Returns the value without its tags, and without the keys that were reset."""
    if isinstance(value, Replacing):
        return _strip_tags(value.value)
    if isinstance(value, dict):
        return {key: plain for key, inner in value.items() if (plain := _strip_tags(inner)) is not None}
    return value
