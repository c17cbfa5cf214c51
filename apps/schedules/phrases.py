"""Times in plain words, such as `weekdays at 9:30`, as the lines of `apps.schedules.cron`. Pure."""

import re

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


def line(phrase: str) -> str:
    """The line that means the same; "" where the phrase is not understood as a whole."""
    phrase = (
        phrase.lower().replace("noon", "12:00").replace("midnight", "0:00").replace("hourly", "every hour")
    )
    if every := INTERVAL.fullmatch(phrase):
        return _every(int(every[1] or 1) * MINUTES[every[2][0]])
    time = TIME.search(phrase)
    hour, minute = (int(time[1]), int(time[2] or 0)) if time else (0, 0)
    if time and time[3]:
        if not 1 <= hour <= 12:
            return ""
        hour = hour % 12 + 12 * (time[3] == "pm")
    words = FILLERS.sub(" ", TIME.sub(" ", phrase, count=1)).split()
    days = _days(" ".join(word.removesuffix("s") for word in words))
    return f"{minute} {hour} {days}" if days and (time or words) else ""


def _every(minutes: int) -> str:
    """By the clock where cron can say it: 45 minutes do not fit into an hour."""
    if minutes < 60 and 60 % minutes == 0:
        return f"*/{minutes} * * * *"
    if minutes < MINUTES["d"] and minutes % 60 == MINUTES["d"] % minutes == 0:
        return f"0 */{minutes // 60} * * *"
    if minutes in (MINUTES["d"], MINUTES["w"]):
        return f"0 0 {NAMED['day' if minutes == MINUTES['d'] else 'week']}"
    unit = next(unit for unit in "dhm" if minutes % MINUTES[unit] == 0)
    return f"@every {minutes // MINUTES[unit]}{unit}"


def _days(words: str) -> str:
    if words in NAMED:
        return NAMED[words]
    if day := re.fullmatch(r"(?:month(?:ly)? )?(\d\d?)(?:st|nd|rd|th)(?: month)?", words):
        return f"{day[1]} * *"
    if (nth := re.fullmatch(r"(\w+) (\w+) month", words)) and nth[1] in ORDINALS and _weekday(nth[2]):
        return f"* * {_weekday(nth[2])}{ORDINALS[nth[1]]}"
    spans = [span.split("-") for span in re.sub(r" (to|through|-) ", "-", words).split()]
    if all(_weekday(day) for span in spans for day in span):
        return "* * " + ",".join("-".join(str(_weekday(day)) for day in span) for span in spans)
    return ""


def _weekday(word: str) -> int:
    """From 1 for Monday; 0 for another word."""
    return next((i for i, day in enumerate(DAYS, 1) if len(word) > 2 and day.startswith(word)), 0)
