"""The dashboard's `.env`. Importable without Django. A problem never shows a value, which may be a password."""

import os
import re
from collections.abc import Mapping
from pathlib import Path

from dotenv.variables import Variable, parse_variables

from engine.formats.env_file import Setting, parse_settings

NAME = re.compile(r"[A-Za-z0-9_.-]+")
SECRET = re.compile(r"SECRET|KEY|TOKEN|PASS|PW|AUTH|CRED|HEADERS", re.IGNORECASE)  # in a name
NO_TEXT = re.compile("[\0\ud800-\udfff]")  # surrogates stand for bytes that are not UTF-8
OLDEST_FORM = re.compile(r"(?:export )?[A-Za-z0-9_]+=(.*)")  # the first release skipped all other lines
PLAIN_QUOTES = re.compile(r"""'(?!".*"')[^']*'|"(?:[^"\\]|\\["'\\])*+\"""")


def load(path: Path) -> list[str]:
    """Adds the file's settings to the environment, unless they are set there. Returns the problems, as sentences."""
    try:
        values, problems = read(path.read_bytes(), os.environ)
    except OSError as error:
        return [f"Can't read {path}: {error.strerror}. Check its owner and permissions."]
    for name, value in values.items():
        os.environb.setdefault(name.encode(), value.encode(errors="surrogateescape"))
    return [f"{path}, {problem}" for problem in problems]


def read(data: bytes, environ: Mapping[str, str]) -> tuple[dict[str, str], list[str]]:
    """Returns the settings of the lines that can be read, and a problem for each other line."""
    values: dict[str, str] = {}
    problems = []
    for setting in parse_settings(data.decode("utf-8-sig", "surrogateescape")):
        try:
            values[setting.name] = _resolve_value(setting, {**values, **environ})
        except ValueError as error:
            problems.append(f"line {setting.line}: {error}")
    return values, problems


def _resolve_value(setting: Setting, known: Mapping[str, str]) -> str:
    """Returns the setting's value with its variables filled in. Raises ValueError with what to correct."""
    name, value = setting.name, setting.value
    if value is None and name in known:
        return known[name]
    if NO_TEXT.search(name + (value or "")):
        raise ValueError("this is not UTF-8. Save the file as UTF-8.")
    if value is None or not NAME.fullmatch(name):
        raise ValueError("this is not a setting. Write NAME=value, and close all quotes.")
    filled = value if setting.quote == "'" else _fill_variables(name, value, known)
    if SECRET.search(name) and _is_ambiguous(setting, filled):
        raise ValueError(
            f"{name} is ambiguous. Put its whole value in single quotes, and move any comment to its own line."
        )
    return filled


def _is_ambiguous(setting: Setting, value: str) -> bool:
    """Returns whether the first release read this line differently. A changed key would lock stored passwords."""
    if not (line := OLDEST_FORM.fullmatch(setting.source)):
        return False
    return value != setting.value or not (line[1].strip() == value or PLAIN_QUOTES.fullmatch(line[1]))


def _fill_variables(name: str, value: str, known: Mapping[str, str]) -> str:
    """Replaces `${NAME}` and `${NAME:-default}`. Any other `$` is part of the value."""
    parts = []
    for atom in parse_variables(value):
        if not isinstance(atom, Variable):
            parts.append(atom.resolve(known))
        elif atom.default is not None:
            parts.append(known.get(atom.name) or atom.default)
        elif atom.name in known:
            parts.append(known[atom.name])
        else:
            raise ValueError(
                f"{name} uses a variable that is not set. Set it above, or put the value in single quotes."
            )
    return "".join(parts)
