"""Seals the secrets in stored documents, and masks their copies.

It changes single values: reading a whole document would add defaults, and fail for a plug-in that is gone.
"""

import json
import logging
import os
import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from engine import credentials, secrets, state
from engine.clients import sealed_options
from engine.errors import BadInput
from engine.formats import document
from engine.formats.json_object import Json
from engine.journeys import METHODS, templates
from engine.target import connection, seal_driver_secrets
from engine.target.entry import seal_entry

log = logging.getLogger(__name__)

RUN_DOCUMENTS = ("experiment.json", "target.json", "watched.json")
# Places in documents, by their last two keys
_HEADERS = ("connection.headers", "prometheus.headers", "command.env", "load.env", "effects.env")
_PATHS = ("path", "connection.path", "connection.statistics", "http.path", "prometheus.url")
_SHOWN_PATHS = ("services.health_page", "requests", "requests.line")
_REQUESTS = ("setup", "steps", "effects")
# The readers of these keys unseal nothing.
_FOREIGN = ("arguments", "rollback_arguments", "verify_arguments", "selector")
_SEALED = re.compile(rf"\{{?({credentials.SEALED}[\w=-]{{22,}})\}}?")
_UNMISTAKABLE = re.compile(r"(?=.*\d)\S{12,}")  # a shorter secret may also be the name of a service


class Sealer:
    """Remembers each secret that it seals, so seal all documents before you mask."""

    def __init__(self) -> None:
        self._masks: dict[str, str] = {}

    def sealed(self, value: Any, parent: str = "", key: str = "") -> Any:
        """Returns the data as today's readers would store it. `key` and `parent` are the two keys above it."""
        if key in _FOREIGN:
            return value
        if (new := self._sealed_part(value, parent, key)) is not None:
            self._remember(value, new)
            return new
        if isinstance(value, dict):
            return {name: self.sealed(part, key, name) for name, part in value.items()}
        return [self.sealed(part, parent, key) for part in value] if isinstance(value, list) else value

    def _sealed_part(self, value: Any, parent: str, key: str) -> Any:
        """Returns the value sealed by the rule for its place, or None if that place has no rule."""
        return _sealed_login(value, parent, key)

    def _remember(self, old: Any, new: Any) -> None:
        if old == new:
            return
        if isinstance(old, str) and old.startswith("/"):
            self._masks[old] = templates.hide_secrets(new)
        for stored in set(_SEALED.findall(str(new))) - set(_SEALED.findall(str(old))):
            secret = credentials.reveal(stored).removeprefix(secrets.AS_WRITTEN).rpartition(" ")[2]
            if _UNMISTAKABLE.fullmatch(secret):
                self._masks[secret] = secrets.MASK

    def sealed_yaml(self, text: str, sealed: Json) -> str:
        """Seals the secrets in YAML text in place, keeping its comments, or else dumps the `sealed` document."""
        with suppress(BadInput, ValueError, yaml.YAMLError):
            old = document.load(text)[0]
            new = self.sealed(old)
            changed = {
                a: b for a, b in zip(templates.texts(old), templates.texts(new), strict=True) if a != b
            }
            for token in reversed(list(yaml.scan(text))):
                if isinstance(token, yaml.ScalarToken) and token.value in changed:
                    quoted = json.dumps(changed[token.value], ensure_ascii=False)
                    text = text[: token.start_mark.index] + quoted + text[token.end_mark.index :]
            if document.load(text)[0] == new and all(part in text for part in _SEALED.findall(str(sealed))):
                return text
        return document.dump(sealed)

    def masked(self, value: Any) -> Any:
        """Returns the data without the secrets that were sealed, and without those of webhooks."""
        return _with_texts(value, self._masked_text)

    def _masked_text(self, text: str) -> str:
        for secret, mask in self._masks.items():
            text = text.replace(secret, mask)
        for start, end in reversed(list(secrets.webhook_spans(text))):
            text = text[:start] + secrets.MASK + text[end:]
        return text

    def hidden(self, changes: Json) -> Json:
        """Hides the secrets in an audit entry's old and new values, whose keys are like `connection.headers.X-JWT`."""
        return {place: [self._hidden_at(place, value) for value in pair] for place, pair in changes.items()}

    def _hidden_at(self, place: str, value: Any) -> Any:
        def hide(found: re.Match[str]) -> str:
            return found[0] if found[1] in str(value) else secrets.HIDDEN

        keys, nested = [key for key in place.split(".") if not key.isdecimal()], value
        for key in reversed(keys):
            nested = {key: nested}
        nested = self.sealed(nested)
        for key in keys:
            nested = nested[key]
        return self.masked(_with_texts(nested, lambda text: _SEALED.sub(hide, text)))

    def rewrite_run(self, directory: Path) -> None:
        """Seals or masks the secrets in a run's files. Skips a run without a result, whose files may be open."""
        if not os.path.exists(directory / "result.json"):
            return
        for file in sorted(directory.glob("*.json*"), key=lambda file: file.name not in RUN_DOCUMENTS):
            self.rewrite_file(file, is_document=file.name in RUN_DOCUMENTS)

    def rewrite_file(self, file: Path, *, is_document: bool = True) -> None:
        try:
            old = file.read_text(encoding="utf-8")
            parts = old.split("\n") if file.suffix == ".jsonl" else [old]
            new = "\n".join(self._rewritten(part, is_document=is_document) for part in parts)
            if new != old:
                state.write_quickly(file, new)
                with file.open("rb") as written:
                    os.fsync(written)
        except (OSError, UnicodeError) as error:
            log.warning("Can't seal the secrets in %s: %s. Delete the file if it has any.", file, error)

    def _rewritten(self, text: str, *, is_document: bool) -> str:
        try:
            old = json.loads(text)
        except ValueError:  # the last line of a killed process
            return self._masked_text(text)
        new = self.sealed(old) if is_document else self.masked(self.sealed(old))
        return text if new == old else json.dumps(new)


def _sealed_login(value: Any, parent: str, key: str) -> Any:
    place = f"{parent}.{key}".lstrip(".")
    if isinstance(value, dict) and place in _HEADERS:
        return value | {
            name: text for name, text in connection.sealed(value).items() if text != str(value[name])
        }
    if isinstance(value, dict):
        if key == "client":
            return sealed_options(value)
        if parent == "driver":
            return seal_driver_secrets(key, value)
    if isinstance(value, str):
        if place in _PATHS:
            return secrets.sealed_path(value)
        if place in _SHOWN_PATHS:
            return secrets.masked_url(value)
        if key == "entry":
            return seal_entry(value)
    return _sealed_in_request(value, key) if parent in _REQUESTS else None


def _sealed_in_request(value: Any, key: str) -> Any:
    known = templates.names(value)
    match key, value:
        case _, str() if key in METHODS:
            return templates.sealed_url(value)
        case "headers", dict():
            return {
                name: templates.sealed_header(name, text, known) if isinstance(text, str) else text
                for name, text in value.items()
            }
        case "body", str():
            return templates.sealed_body(value, known)
        case "json" | "form", _:
            return templates.sealed_fields(value, known)
        case "multipart", dict():
            fields = {name: part for name, part in value.items() if isinstance(part, str)}
            return value | templates.sealed_fields(fields, known)
    return None


def _with_texts(value: Any, change: Callable[[str], str]) -> Any:
    if isinstance(value, dict):
        return {change(key): _with_texts(part, change) for key, part in value.items()}
    if isinstance(value, list):
        return [_with_texts(part, change) for part in value]
    return change(value) if isinstance(value, str) else value
