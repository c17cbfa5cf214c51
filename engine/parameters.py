"""The parameters of plug-ins: dataclass fields, which are read, checked, written and described here.

@dataclass(frozen=True)
class Http(Probe):
    path: str = param("/", help="what to ask for")
    timeout: float = param(1.0, unit="duration", help="…")
"""

import dataclasses
import math
import re
import types
import typing
from collections.abc import Mapping
from dataclasses import MISSING, dataclass, field
from typing import Any, TypeVar

from engine import credentials
from engine.errors import BadInput, Problem, shape, suggest
from engine.formats import units
from engine.formats.json_object import Json

T = TypeVar("T")


class BadParameter(ValueError):
    """Raised by `__post_init__`, so that `build` reports the problem at the parameter `name`."""

    def __init__(self, name: str, message: str) -> None:
        super().__init__(message)
        self.name = name


def param(
    default: Any = MISSING,
    *,
    help: str = "",
    unit: str | None = None,
    choices: tuple[str, ...] = (),
    least: float | None = None,
    most: float | None = None,
    secret: bool = False,
    privilege: str = "",
    nested: type | None = None,
    kw_only: bool = False,
) -> Any:
    """Declares a dataclass field as a parameter of a plug-in. Without `default` it is required.

    `unit` is duration (stored in seconds), rate (per second), size (bytes), share (0 to 1), names or paths. Names are a
    list that may also be written as one name, as a number, or with commas. Paths keep the commas within them. Any other
    list is split as a shell splits a command. A `secret` text is stored as `engine.credentials.seal` returns it, and
    revealed only for a login. `privilege` is set where the parameter lets chaosboard act with its own rights, see
    `Privilege`. A mapping that is not empty must hold the parameters of the dataclass `nested`, if one is given.
    With `kw_only`, Python callers must give the parameter by name.
    """
    metadata = {
        "help": help,
        "unit": unit,
        "choices": choices,
        "least": least,
        "most": most,
        "secret": secret,
        "privilege": privilege,
        "nested": nested,
    }
    options: dict[str, Any] = {"metadata": metadata, "kw_only": kw_only or MISSING}  # else the class decides
    if isinstance(default, list | dict):
        copy = default.copy
        return field(default_factory=copy, **options)
    return field(default=default, **options)


@dataclass(frozen=True)
class Parameter:
    """One parameter of a plug-in; `kind` is text, integer, number, yes-no, list, mapping or a unit's name."""

    name: str
    kind: str
    required: bool
    default: Any
    help: str
    choices: tuple[str, ...]
    optional: bool
    least: float | None = None
    most: float | None = None
    secret: bool = False
    privilege: str = ""
    nested: type | None = None

    def read(self, value: object) -> Any:
        """Converts `value` to the parameter's type; raises ValueError saying what would be right."""
        if value is None or (value == "" and self.optional):
            if self.optional:
                return None
            raise ValueError("needs a value")
        result = self._convert(value)
        if self.choices and result not in self.choices:
            raise ValueError(f"{value!r} is not one of {', '.join(self.choices)}")
        if isinstance(result, int | float) and not isinstance(result, bool):
            if self.least is not None and result < self.least:
                raise ValueError(f"{self.show(result)} is too small; at least {self.show(self.least)}")
            if self.most is not None and result > self.most:
                raise ValueError(f"{self.show(result)} is too large; at most {self.show(self.most)}")
        return result

    def _convert(self, value: object) -> Any:
        if self.kind in units.TABLES:
            return units.parse(value, self.kind)
        if self.kind == "yes-no":
            return self._read_yes_no(value)
        if self.kind == "integer":
            return self._read_integer(value)
        if self.kind == "number":
            return self._read_number(value)
        if self.kind == "list":
            return self._read_list(value)
        if self.kind == "names":
            return self._read_names(value)
        if self.kind == "paths":
            return [path for item in self._read_list(value) for path in re.split(r",(?=\*|$)", item) if path]
        if self.kind == "mapping":
            return self._read_mapping(value)
        if isinstance(value, list | dict):
            raise ValueError(f"must be a string, not {shape(value)}")
        return credentials.seal(str(value)) if self.secret else str(value)

    def _read_yes_no(self, value: object) -> bool:
        texts = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False, "": False}
        if isinstance(value, bool):
            return value
        if str(value).lower() not in texts:
            raise ValueError(f"{value!r} is neither yes nor no")
        return texts[str(value).lower()]

    def _read_integer(self, value: object) -> int:
        try:
            if isinstance(value, bool | float) and not float(value).is_integer():
                raise ValueError
            return int(str(value)) if not isinstance(value, float) else int(value)
        except ValueError:
            raise ValueError(f"{value!r} is not a whole number") from None

    def _read_number(self, value: object) -> float:
        try:
            number = float(str(value))
        except ValueError:
            number = math.nan
        if not math.isfinite(number):
            raise ValueError(f"{value!r} is not a number")
        return number

    def _read_list(self, value: object) -> list[str]:
        if isinstance(value, str):
            import shlex

            try:
                return shlex.split(value)
            except ValueError as error:
                raise ValueError(f"{value!r} cannot be split into words: {error}") from None
        if not isinstance(value, list | tuple):
            raise ValueError(f"must be a list, not {shape(value)}")
        return [str(item) for item in value]

    def _read_names(self, value: object) -> list[str]:
        if isinstance(value, int) and not isinstance(value, bool):
            return [str(value)]
        if not isinstance(value, str | list | tuple):
            raise ValueError(f"must be names or a number, not {value!r}")
        if self.name == "nodes" and not isinstance(value, str):  # the name of a node may have a comma
            return [name for item in self._read_list(value) if (name := item.strip(", "))]
        return [name for item in self._read_list(value) for part in item.split(",") if (name := part.strip())]

    def _read_mapping(self, value: object) -> Json:
        if isinstance(value, str):
            from engine.formats import document  # a form sends a mapping as one line of YAML

            try:
                value, _ = document.load(value)
            except BadInput:
                raise ValueError("is not a mapping. Write it like {key: value}.") from None
        if not isinstance(value, Mapping):
            raise ValueError(f"must be a mapping, not {shape(value)}; write it like {{key: value}}")
        return {str(key): item for key, item in value.items()}

    def show(self, value: Any) -> Any:
        """Returns `value` as a person or a file writes it, such as `100ms` for 0.1."""
        if value is not None and self.kind in units.TABLES:
            return units.show(value, self.kind)
        return value


_KNOWN: dict[type, tuple[Parameter, ...]] = {}


def parameters(cls: type) -> tuple[Parameter, ...]:
    """Returns the parameters of a dataclass, in the order of its fields."""
    if cls not in _KNOWN:
        hints = typing.get_type_hints(cls)
        _KNOWN[cls] = tuple(
            _parameter_from_field(f, hints[f.name]) for f in dataclasses.fields(cls) if f.init
        )
    return _KNOWN[cls]


def _parameter_from_field(f: "dataclasses.Field[Any]", hint: Any) -> Parameter:
    arguments = typing.get_args(hint)
    optional = isinstance(hint, types.UnionType) and type(None) in arguments
    if optional:
        hint = next(a for a in arguments if a is not type(None))
    meta = f.metadata
    kinds: dict[Any, str] = {str: "text", int: "integer", float: "number", bool: "yes-no"}
    kind = meta.get("unit") or kinds.get(hint) or ("mapping" if typing.get_origin(hint) is dict else "list")
    default = f.default
    if f.default_factory is not MISSING:
        default = f.default_factory()
    required = default is MISSING
    return Parameter(
        name=f.name,
        kind=kind,
        required=required,
        default=None if required else default,
        help=meta.get("help", ""),
        choices=tuple(meta.get("choices", ())),
        optional=optional,
        least=meta.get("least"),
        most=meta.get("most"),
        secret=meta.get("secret", False),
        privilege=meta.get("privilege", ""),
        nested=meta.get("nested"),
    )


@dataclass(frozen=True)
class Privilege:
    """What a parameter has chaosboard do with the rights that it has on its host.

    `kind` is program (runs it), function (calls it), login (to another host, with chaosboard's own keys), secret or
    file (reads it) or ca (reads certificates to trust); `name` says which one.
    """

    where: str
    kind: str
    name: str


def privileges(instance: Any, where: str = "") -> list[Privilege]:
    """Lists what a plug-in's parameters make chaosboard do with its own rights, each with its place."""
    taken = []
    for p in parameters(type(instance)):
        value, place = getattr(instance, p.name), _join_path(where, p.name)
        if p.privilege == "ca" and value == "system":  # names no file
            continue
        if p.privilege and value and value != p.default:
            name = value[0] if isinstance(value, list) else value
            taken.append(Privilege(place, p.privilege, p.name if name is True else str(name)))
        elif p.secret or p.kind == "mapping":
            taken += [Privilege(place, "secret", name) for name in credentials.references(value)]
    return taken


def with_parameters(plug_in: Any) -> Any:
    """Turns a plug-in that is written by its name alone into `{name: {}}`. Anything else stays."""
    return {plug_in: {}} if isinstance(plug_in, str) and re.fullmatch(r"[\w -]+", plug_in) else plug_in


def build(cls: type[T], values: object, where: str = "") -> T:
    """Builds `cls` from a mapping of texts or values. Raises BadInput that names every problem."""
    if values is None:
        values = {}
    if not isinstance(values, Mapping):
        raise BadInput([Problem(where, f"must be a mapping of parameters, not {shape(values)}")])
    known = {p.name: p for p in parameters(cls)}
    problems, read = [], {}
    for key in values:
        if key not in known:
            problems.append(Problem(_join_path(where, key), f"unknown parameter; {suggest(key, known)}"))
    for name, parameter in known.items():
        if name not in values:
            if parameter.required:
                problems.append(
                    Problem(_join_path(where, name), f"is missing: {parameter.help or 'needs a value'}")
                )
            continue
        try:
            read[name] = parameter.read(values[name])
            if parameter.nested and read[name]:
                checked = dump(build(parameter.nested, read[name], _join_path(where, name)), defaults=True)
                read[name] = {key: checked[key] for key in read[name]}
        except BadInput as error:
            problems += error.problems
        except ValueError as error:
            problems.append(Problem(_join_path(where, name), str(error)))
    if problems:
        raise BadInput(problems)
    try:
        return cls(**read)
    except BadParameter as error:
        raise BadInput([Problem(_join_path(where, error.name), str(error))]) from None
    except ValueError as error:
        raise BadInput([Problem(where, str(error))]) from None


def dump(instance: Any, *, defaults: bool = False) -> Json:
    """Returns the parameters as `build` reads them. Default values are left out unless `defaults`."""
    result = {}
    for p in parameters(type(instance)):
        value = getattr(instance, p.name)
        if defaults or p.required or value != p.default:
            result[p.name] = p.show(value)
    return result


def schema(cls: type) -> Json:
    """Returns the JSON schema of a plug-in's parameters."""
    types_of = {
        "integer": "integer",
        "number": "number",
        "yes-no": "boolean",
        "list": "array",
        "paths": "array",
        "names": ["array", "string", "integer"],
        "mapping": "object",
    }
    properties: dict[str, Json] = {}
    for p in parameters(cls):
        entry: Json = {"type": types_of.get(p.kind, "string"), "description": p.help}
        if p.kind in ("list", "names", "paths"):
            entry["items"] = {"type": ["string", "integer"] if p.kind == "names" else "string"}
        if p.kind in units.TABLES:
            entry["format"] = p.kind
        if p.nested:
            entry["properties"] = schema(p.nested)["properties"]
        if p.secret:
            entry["format"] = "password"
        if p.choices:
            entry["enum"] = list(p.choices)
        if not p.required:
            entry["default"] = p.show(p.default)
        properties[p.name] = entry
    return {
        "type": "object",
        "description": (cls.__doc__ or "").strip(),
        "properties": properties,
        "required": [p.name for p in parameters(cls) if p.required],
        "additionalProperties": False,
    }


def _join_path(where: str, name: object) -> str:
    return f"{where}.{name}" if where else str(name)
