"""Compares an answer with the values that all undisturbed answers share, to see what a cut response did to it."""

import re
from collections.abc import Iterator
from os.path import commonprefix
from typing import Any

import orjson

from engine.journeys.marks import ANY_MARK
from engine.wire.http_body import Response

MAX_BODY = 2**18  # bytes of an answer that is compared
MAX_DEPTH = 12

Place = tuple[str | int, ...]


class UsualTexts:
    """The texts that all undisturbed answers to one step of a journey share."""

    def __init__(self, first: Response) -> None:
        self._constant = _values_by_place(first)
        self._places = set(self._constant)

    def learn(self, answer: Response) -> None:
        values = _values_by_place(answer)
        self._places |= values.keys()
        self._constant = {
            place: value for place, value in self._constant.items() if values.get(place) == value
        }

    def are_shortened(self, answer: Response) -> bool:
        return any(
            _is_shortened(value, self._constant.get(place))
            for place, value in _values_by_place(answer).items()
        )

    def have_a_notice(self, answer: Response) -> bool:
        """Returns whether the answer says something new, such as `"complete": false` or an apology."""
        for place, value in _values_by_place(answer).items():
            usual = self._constant.get(place, value)
            if place not in self._places or (value != usual and not _is_shortened(value, usual)):
                return True
        return False


def _is_shortened(value: str | bool, usual: str | bool | None) -> bool:
    """Returns whether the value is the usual text with a part cut out. The application may have added its ending."""
    if not (isinstance(value, str) and isinstance(usual, str) and len(value) < len(usual)):
        return False
    shared = len(commonprefix([value, usual]))  # noqa: RUF071 - these are no paths
    return shared > 0 and usual.endswith(value[shared:])


def _values_by_place(answer: Response) -> dict[Place, str | bool]:
    if len(answer.body) > MAX_BODY:
        return {}
    try:
        data = orjson.loads(answer.body)
    except orjson.JSONDecodeError:
        data = re.sub(r"<[^<>]*>", "", answer.text)
    return dict(_walk_values(data, ()))


def _walk_values(data: Any, place: Place) -> Iterator[tuple[Place, str | bool]]:
    """Yields each string and boolean with its path, with test IDs and digits masked. Of lists, only both ends."""
    if isinstance(data, bool):
        yield place, data
    elif isinstance(data, str) and data.strip():
        yield place, re.sub(r"\d+", "0", ANY_MARK.sub("0", data.strip()))
    elif isinstance(data, dict | list) and data and len(place) < MAX_DEPTH:
        for key in data if isinstance(data, dict) else (0, -1):
            yield from _walk_values(data[key], (*place, key))
