"""Documents with a part of the wrong shape."""

import json
from collections.abc import Iterator
from typing import Any


def misshapen(value: Any) -> Iterator[Any]:
    """The value with one of its parts put into a list or a mapping, taken out of its list, or quoted."""
    yield from ([value], {"value": value}, json.dumps(value), json.dumps(value)[:-1])
    if isinstance(value, dict):
        for key, part in value.items():
            yield from ({**value, key: wrong} for wrong in misshapen(part))
    elif isinstance(value, list) and value:
        yield value[0]
        yield from ([wrong] for wrong in misshapen(value[0]))
