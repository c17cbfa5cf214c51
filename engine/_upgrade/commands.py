"""Seals the secrets in the arguments of stored commands, and masks their copies."""

import re
import shlex
from typing import Any

from engine import secrets
from engine._upgrade.sealing import Sealer

_KEYS = ("command", "undo", "restart_command")
# Only below these keys is a text a user's command. Elsewhere it may be one that a report advises.
_PARENTS = ("process", "linked", "control_params", "exec", "failover-command", "command", "load", "effects")
_ONE_ARGUMENT = re.compile(rf"(?:^|\.)(?:{'|'.join(_KEYS)})\.(\d+)$")


class CommandSealer(Sealer):
    """Leaves all other secrets as they are."""

    def __init__(self) -> None:
        super().__init__()
        self._secret_positions: set[int] = set()

    @property
    def has_found_secrets(self) -> bool:
        return bool(self._secret_positions)

    def _sealed_part(self, value: Any, parent: str, key: str) -> Any:
        is_line = isinstance(value, str) and (
            key == "failover_command" or (key in _KEYS and parent in _PARENTS)
        )
        if not (is_line or (key in _KEYS and isinstance(value, list))):
            return None
        if (sealed := secrets.seal_command(value)) != value:
            self._remember_command(shlex.split(value) if is_line else list(map(str, value)))
        return sealed

    def _remember_command(self, words: list[str]) -> None:
        masked, line = secrets.mask_arguments(words), shlex.join(words)
        self._secret_positions |= {i for i, word in enumerate(words) if word != masked[i]}
        for quoted in (line, secrets.Masker()(line), " ".join(words)):
            self._masks[quoted] = secrets.show_command(words)

    def _hidden_at(self, place: str, value: Any) -> Any:
        """Hides a changed argument in the audit log if a secret was seen at its position in any command."""
        if (argument := _ONE_ARGUMENT.search(place)) and int(argument[1]) in self._secret_positions:
            return secrets.HIDDEN
        return super()._hidden_at(place, value)
