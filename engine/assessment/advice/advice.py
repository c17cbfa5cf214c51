"""One piece of advice, as data and in words."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import yaml

from engine.formats import text
from engine.formats.json_object import Json
from engine.kinds import Safeguard


@dataclass(frozen=True)
class Change:
    setting: str
    current: tuple[str, ...]  # the values that fall short; empty if the setting was not read
    proposed: str
    code: str  # the proposed value as people write it
    option: str = ""  # of the run's workload, with which a run can try the change
    nodes: tuple[str, ...] = ()  # that need the change, unless all do

    def __str__(self) -> str:
        values = " or ".join(f"`{value}`" if value else "empty" for value in self.current)
        nodes = f" on {text.join(self.nodes)}" if self.nodes else ""
        remarks = [f"now {values}{nodes}"] if values else []
        if self.option:
            remarks.insert(0, f"workload option `{self.option.rpartition('.')[2]}: {self.proposed}`")
        return f"`{self.code}` ({', '.join(remarks)})" if remarks else f"`{self.code}`"


@dataclass(frozen=True)
class Advice:
    """`code` is a setting to change, `fault` a kind of fault to try. `assess` recommends an assessment."""

    words: str
    code: str = ""
    fault: str = ""
    assess: bool = False
    library: str = ""  # the client library or balancer whose setting it gives
    service: str = ""  # that must change, if its logs or stacks have shown that
    changes: tuple[Change, ...] = ()
    cost: str = ""
    is_certain: bool = False  # the current values were read, and a benchmark has shown that the changes help
    is_decisive: bool = False  # the main setting of its safeguard is among the changes

    @classmethod
    def to_apply(cls, safeguard: Safeguard, changes: Sequence[Change]) -> "Advice":
        """Builds the advice to make these changes, worded by how certain it is that they help."""
        were_read = all(change.current for change in changes)
        is_decisive = changes[0].setting == safeguard.settings[0].name
        is_certain = safeguard.is_proven and were_read and is_decisive
        listed = text.join(list(map(str, changes)))
        if is_certain:
            action = f"Use {listed} {safeguard.where}."
        elif were_read:
            action = f"Check whether it helps to use {listed} {safeguard.where}."
        else:
            action = f"Check that you use {listed} {safeguard.where}."
        changed = {change.setting for change in changes}
        notes = (setting.note for setting in safeguard.settings if setting.name in changed)
        return cls(
            " ".join(filter(None, (action, *notes, safeguard.note, f"Cost: {safeguard.cost}."))),
            ", ".join(change.code for change in changes),
            changes=tuple(changes),
            cost=safeguard.cost,
            is_certain=is_certain,
            is_decisive=is_decisive,
        )

    @property
    def as_fix(self) -> str:
        """Returns the whole advice. The setting comes first, since lists show only the first sentence."""
        if self.changes or not self.code:
            return self.words
        return f"Check that you use `{self.code}`. {self.words}"

    def followed_by(self, sentence: str) -> "Advice":
        return replace(self, words=f"{self.words} {sentence}")

    def applied_to(self, workload: Json) -> Json:
        """Returns a copy of a workload's parameters, with the advised options set."""
        workload = dict(workload)
        for change in self.changes:
            group, _, name = change.option.rpartition(".")
            if group:
                workload[group] = {**workload.get(group, {}), name: yaml.safe_load(change.proposed)}
            elif name:
                workload[name] = change.proposed
        return workload
