"""Times in plain words, such as `weekdays at 9:30`, as the lines of `apps.hours.cron`. Pure."""

import re

from apps.hours._ranges import expand_wrapping_ranges

DAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
ORDINALS = {"first": "#1", "second": "#2", "third": "#3", "fourth": "#4", "last": "L"}
NAMED = {  # day, month and weekday
    "": "* * *",
    "day": "* * *",
    "daily": "* * *",
    "night": "* * *",
    "nightly": "* * *",
    "weekday": "* * MON-FRI",
    "weekend": "* * SAT,SUN",
    "week": "* * SUN",
    "weekly": "* * SUN",
    "month": "1 * *",
    "monthly": "1 * *",
    "first day month": "1 * *",
    "last day month": "L * *",
}
MINUTES = {"m": 1, "h": 60, "d": 1440, "w": 10080}
FILLERS = re.compile(r"\b(every|each|on|the|of|and)\b|,")
INTERVAL = re.compile(r"@?every ([1-9]\d{0,4})? ?(m|mins?|minutes?|h|hours?|d|days?|w|weeks?)")
TIME = re.compile(r"(?:\bat |\b(?=\d\d?(?::| ?[ap]m)))(\d\d?)(?::([0-5]\d))? ?([ap]m)?\b")
_PARTS = {  # the hours that each part of a day can mean
    "morning": {*range(12)},
    "afternoon": {*range(12, 19)},
    "evening": {*range(16, 24)},
    "night": {*range(18, 24), *range(7)},
}
_PART = re.compile(rf"\b(?:in the |at )?({'|'.join(_PARTS)})(?:s|ly)?\b")
_SYNONYMS = {
    r"\b(12(:00)? )?(noon|midday)\b": "12:00pm",
    r"\b(12(:00)? )?midnight\b": "12:00am",
    r"\bhourly\b": "every hour",
    r"\b(?:at )?(?<!:)(\d\d?)(?: o['’]clock|(?= at night| in the ))": r"at \1",
}
# In `every 3rd month` and `every 2nd night`, the number is no day of the month.
_COUNTED = re.compile(rf"\d+(?:st|nd|rd|th) (?:month|noon|midday|midnight|{'|'.join(_PARTS)})")
_WEEKS = ORDINALS | {"1st": "#1", "2nd": "#2", "3rd": "#3", "4th": "#4"}


class _Unclear(ValueError):
    """Says what to write instead."""


def phrase_to_cron(phrase: str) -> str:
    """Returns the cron line that means the same, or "" if the phrase is not understood as a whole."""
    try:
        return _parse_phrase(phrase)
    except _Unclear:
        return ""


def why_unclear(phrase: str) -> str:
    """Returns why the phrase is not understood, or "" if there is nothing specific to say."""
    try:
        _parse_phrase(phrase)
    except _Unclear as error:
        return str(error)
    return ""


def _parse_phrase(phrase: str) -> str:
    """Converts a phrase such as `weekdays at 9:30` to a cron line. Raises _Unclear with what to write."""
    phrase = phrase.lower()
    if counted := _COUNTED.search(phrase):
        raise _Unclear(
            f"Can't turn “{counted[0]}” into a schedule. Use an interval (every 3 days) or cron (0 9 1 */3 *)."
        )
    for pattern, meaning in _SYNONYMS.items():
        phrase = re.sub(pattern, meaning, phrase)
    if every := INTERVAL.fullmatch(phrase):
        return _interval_to_line(int(every[1] or 1) * MINUTES[every[2][0]])
    time, part = TIME.search(phrase), _PART.search(phrase)
    rest = _PART.sub("\0", TIME.sub("\0", phrase, count=1), count=1)
    if _PART.search(rest) or re.search(r"\band (every )?\0|\0 ?and\b", rest):
        raise _Unclear(
            "A schedule in words can have only one time of day. For several, use cron like 0 9,17 * * *."
        )
    words = FILLERS.sub(" ", rest.replace("\0", " ")).split()
    if not (time or part or words):
        return ""
    if not (days := _parse_days(" ".join(word.removesuffix("s") for word in words))):
        unknown = " ".join(words)[:40]
        raise _Unclear(
            f"Can't read “{unknown}”. Enter words like “weekdays at 9:30”, or five fields like 30 2 * * 1-5."
        )
    hour = _parse_hour(time, part[1] if part else "")
    if part and ("week" in words or (part[1] == "night" and days == NAMED["weekend"])):
        raise _Unclear(
            f"It is unclear which {part[1]}s are meant. Name the days, as in “mon to fri at 23:00”."
        )
    if part and part[1] == "night" and hour < 12 and days != NAMED["day"]:
        raise _Unclear(
            "A time after midnight belongs to the next day. Name that day, as in “saturday at 2:00”."
        )
    return f"{int(time[2] or 0) if time else 0} {hour} {days}"


def _parse_hour(time: re.Match[str] | None, part: str) -> int:
    """Returns the hour from 0 to 23. Without am, pm or a part of the day, the clock has 24 hours."""
    if not time:
        if part not in ("", "night"):
            raise _Unclear(f"Add the time, as in “every {part} at 5”.")
        return 0
    hour, is_of_twelve = int(time[1]), 1 <= int(time[1]) <= 12
    if time[3]:
        start = 12 if time[3] == "pm" else 0
        meant = {start + hour % 12} if is_of_twelve else set()
    elif part and is_of_twelve and not time[1].startswith("0"):
        meant = {hour % 12, hour % 12 + 12}
    else:
        meant = {hour}
    meant &= _PARTS.get(part, set(range(24)))
    if len(meant) != 1:
        raise _Unclear("The hour is unclear. Write only the day and a time from 0:00 to 23:59.")
    return meant.pop()


def _interval_to_line(minutes: int) -> str:
    """Returns a cron line for the interval, or `@every …` if it does not divide an hour or a day."""
    if minutes < 60 and 60 % minutes == 0:
        return f"*/{minutes} * * * *"
    if minutes < MINUTES["d"] and minutes % 60 == MINUTES["d"] % minutes == 0:
        return f"0 */{minutes // 60} * * *"
    if minutes in (MINUTES["d"], MINUTES["w"]):
        return f"0 0 {NAMED['day' if minutes == MINUTES['d'] else 'week']}"
    unit = next(unit for unit in "dhm" if minutes % MINUTES[unit] == 0)
    return f"@every {minutes // MINUTES[unit]}{unit}"


def _parse_days(words: str) -> str:
    """Returns the cron fields for day, month and weekday that the words mean, or ""."""
    if words in NAMED:
        return NAMED[words]
    if day := re.fullmatch(r"(?:month(?:ly)? )?(\d\d?)(?:st|nd|rd|th)(?: month)?", words):
        return f"{day[1]} * *"
    if (nth := re.fullmatch(r"(\w+) (\w+) month", words)) and nth[1] in _WEEKS and _weekday_number(nth[2]):
        return f"* * {_weekday_number(nth[2])}{_WEEKS[nth[1]]}"
    ranges = re.sub(r"(?:from )?(\w+) (?:to|through|-) ", r"\1-", words)
    spans = [
        [_weekday_number(day.removesuffix("s")) for day in span.split("-", 1)] for span in ranges.split()
    ]
    if all(all(span) and len(set(span)) == len(span) for span in spans):
        return "* * " + expand_wrapping_ranges(
            ",".join("-".join(map(str, span)) for span in spans), "weekday"
        )
    return ""


def _weekday_number(word: str) -> int:
    """Returns 1 for Monday up to 7 for Sunday, and 0 for any other word."""
    return next((i for i, day in enumerate(DAYS, 1) if len(word) > 2 and day.startswith(word)), 0)
