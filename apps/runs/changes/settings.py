"""The settings that differ between two runs."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.result_parts.setting_result import SettingValue

MAX_NAMED = 2  # settings in one sentence


class ChangedSetting(NamedTuple):
    service: str  # empty for the target
    name: str
    before: str
    after: str


def changed_settings(before: Iterable[SettingValue], after: Iterable[SettingValue]) -> list[ChangedSetting]:
    """Returns the settings that both runs could read, and whose values differ."""
    old, new = _values_by_setting(before), _values_by_setting(after)
    return [ChangedSetting(*key, old[key], new[key]) for key in old if key in new and old[key] != new[key]]


def describe_target_changes(before: Sequence[Json] | None, after: Sequence[Json] | None) -> str:
    """Returns a clause about the target's settings that differ between two runs, or "".

    All readers of the run get this text, so it leaves out the other services, which may be of another team.
    """
    changes = changed_settings(*(map(SettingValue.from_dict, rows or ()) for rows in (before, after)))
    clauses = [f"{one.name} changed from {one.before} to {one.after}" for one in changes if not one.service]
    if more := len(clauses[MAX_NAMED:]):
        clauses[MAX_NAMED:] = [f"{text.count(more, 'more setting')} changed"]
    return text.join(clauses) if clauses else ""


def _values_by_setting(rows: Iterable[SettingValue]) -> dict[tuple[str, str], str]:
    """Returns each setting's values. It ignores which node has which, since nodes are replaced or change roles."""
    values = defaultdict(set)
    for row in rows:
        if row.nodes:  # the others are options of the experiment, or hidden from this reader
            values[row.service, row.name].add(row.value or "empty")
    return {key: " or ".join(sorted(own)) for key, own in values.items()}
