from datetime import UTC, datetime, timedelta

import pytest

from apps import hours
from engine.errors import BadInput

MONDAY = datetime(2026, 12, 21, tzinfo=UTC)


@pytest.mark.parametrize(
    ("text", "hour", "holds"),
    [
        ("Mon-Fri 09:00-17:00", 9, True),
        ("mon-fri 09:00-17:00", 17, False),
        ("Mon-Fri 09:00-17:00", 5 * 24 + 12, False),  # on Saturday
        ("Sat-Mon,Wed 00:00-12:00", 1, True),
        ("Sat-Mon,Wed 00:00-12:00", 25, False),
        ("Mon, Wed Fri 00:00-12:00", 49, True),
        ("Mon 22:00-04:00", 26, True),  # in the night to Tuesday
        ("Mon 22:00-04:00", 2, False),
        ("22:00-04:00", 2, True),
    ],
)
def test_a_window_holds_on_its_days_and_hours(text: str, hour: int, holds: bool) -> None:
    window = hours.parse_window(text)
    assert window
    assert window.holds(MONDAY + timedelta(hours=hour)) is holds


@pytest.mark.parametrize("text", ["9-17", "Mon-Fri", "Mon-Fri 25:00-26:00", "Montag 09:00-17:00"])
def test_a_window_that_is_none_is_refused(text: str) -> None:
    with pytest.raises(BadInput, match="Mon-Fri 09:00-17:00"):
        hours.parse_window(text)
