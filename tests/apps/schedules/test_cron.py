from datetime import UTC, datetime, timedelta
from itertools import pairwise
from zoneinfo import ZoneInfo

import pytest

from apps.hours import cron
from engine.errors import BadInput

BERLIN = "Europe/Berlin"


def at(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def times(line: str, start: str, end: str, zone: str = BERLIN) -> list[str]:
    return [f"{t:%m-%d %H:%M}" for t in cron.times_between(line, zone, at(start), at(end)).times]


def test_a_time_that_clocks_skip_fires_once_when_they_have() -> None:
    # 29 March 2026, 02:00 becomes 03:00 (01:00 UTC)
    assert times("30 2 * * *", "2026-03-28 12:00", "2026-03-30 12:00") == ["03-29 01:00", "03-30 00:30"]


def test_a_time_that_clocks_repeat_fires_once() -> None:
    # 25 October 2026, 03:00 becomes 02:00 (01:00 UTC)
    assert times("30 2 * * *", "2026-10-24 12:00", "2026-10-26 12:00") == ["10-25 00:30", "10-26 01:30"]


def test_a_look_inside_the_repeated_hour_does_not_fire_again() -> None:
    assert times("30 2 * * *", "2026-10-25 00:30", "2026-10-25 23:00") == []
    assert times("30 2 * * *", "2026-10-25 01:10", "2026-10-25 23:00") == []


@pytest.mark.parametrize("day", ["2026-03-29", "2026-10-25"])
def test_every_ten_minutes_goes_on_through_both_changes(day: str) -> None:
    fire_times = cron.times_between("*/10 * * * *", BERLIN, at(f"{day} 00:00"), at(f"{day} 04:00")).times
    assert len(fire_times) == 24
    assert {b - a for a, b in pairwise(fire_times)} == {timedelta(minutes=10)}


def test_looking_piece_by_piece_finds_the_same_as_looking_once() -> None:
    start, end = at("2026-10-24 22:00"), at("2026-10-25 06:00")
    for line in ("*/20 * * * *", "5 * * * *", "15,45 1-3 * * *", "30 2 * * *"):
        whole = list(cron.times_between(line, BERLIN, start, end).times)
        pieces: list[datetime] = []
        moment = start
        while moment < end:
            after = moment + timedelta(minutes=7)
            pieces += cron.times_between(line, BERLIN, moment, min(after, end)).times
            moment = after
        assert pieces == whole, line


@pytest.mark.slow
def test_a_year_away_is_bounded_work_and_says_so() -> None:
    missed = cron.times_between("* * * * *", "UTC", at("2025-01-01 00:00"), at("2026-01-01 00:00"))
    assert len(missed.times) == cron.MAX_LISTED
    assert missed.more
    assert missed.times[-1] == at("2026-01-01 00:00")


def test_a_week_away_from_a_daily_line_is_told_in_full() -> None:
    missed = cron.times_between("0 3 * * *", "UTC", at("2026-01-01 03:00"), at("2026-01-08 03:00"))
    assert (len(missed.times), missed.more) == (7, False)


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("", "five fields"),
        ("@reboot", "Unknown expression @reboot. Use @hourly, @daily"),
        ("every day", "five fields"),
        ("0 0 3 * * *", "five fields"),
        ("61 * * * *", "minute"),
        ("0 3 * * FUNDAY", "weekday"),
        ("0 0 30 2 *", "day"),
    ],
)
def test_a_bad_line_is_answered_in_words(line: str, says: str) -> None:
    with pytest.raises(BadInput, match=says) as caught:
        cron.check(line, "UTC")
    assert caught.value.problems[0].where == "cron"


@pytest.mark.parametrize("zone", ["", "Berlin", "../etc/passwd", "Europe/Berlin\x00"])
def test_a_bad_time_zone_is_answered_in_words(zone: str) -> None:
    with pytest.raises(BadInput, match="Unknown time zone") as caught:
        cron.check("0 3 * * *", zone)
    assert caught.value.problems[0].where == "timezone"


def test_a_line_is_told_in_words() -> None:
    assert cron.words("30 2 * * 1-5") == "At 02:30 on Monday through Friday"
    assert cron.words("0 3 * * *") == "At 03:00 every day"
    assert cron.words("*/45 * * * *") == "Every 45th minute of every hour"
    assert cron.words("61 * * * *") == "61 * * * *"


def test_a_step_begins_again_each_hour() -> None:
    assert times("*/45 * * * *", "2026-01-01 00:00", "2026-01-01 01:50") == [
        "01-01 00:45",
        "01-01 01:00",
        "01-01 01:45",
    ]


@pytest.mark.parametrize(
    ("nickname", "line"), [("@daily", "0 0 * * *"), ("@Hourly ", "0 * * * *"), ("@weekly", "0 0 * * 0")]
)
def test_a_nickname_stands_for_five_fields(nickname: str, line: str) -> None:
    assert cron.to_cron_line(nickname) == line
    cron.check(cron.to_cron_line(nickname), "UTC")


@pytest.mark.parametrize(
    ("phrase", "fires"),
    [
        ("Weekdays at 9:30", ["01-01 09:30", "01-04 09:30"]),
        ("every day at 12am", ["01-02 00:00", "01-03 00:00"]),
        ("3:15 pm on Tuesdays and Thurs", ["01-05 15:15", "01-07 15:15"]),
        ("sat to sun at 7", ["01-02 07:00", "01-03 07:00"]),
        ("last Friday of the month at noon", ["01-29 12:00", "02-26 12:00"]),
        ("second tuesday of every month", ["01-12 00:00", "02-09 00:00"]),
        ("monthly on the 15th at 04:00", ["01-15 04:00", "02-15 04:00"]),
        ("last day of the month", ["01-31 00:00", "02-28 00:00"]),
        ("hourly", ["01-01 01:00", "01-01 02:00"]),
        ("every 10 min", ["01-01 00:10", "01-01 00:20"]),
        ("every 45 minutes", ["01-01 00:45", "01-01 01:30"]),
        ("@every 90m", ["01-01 01:30", "01-01 03:00"]),
    ],
)
def test_plain_words_are_understood(phrase: str, fires: list[str]) -> None:
    line = cron.to_cron_line(phrase)
    cron.check(line, "UTC")
    assert cron.to_cron_line(line) == line != cron.words(line)
    assert [f"{time:%m-%d %H:%M}" for time in cron.next_times(line, "UTC", at("2027-01-01"), 2)] == fires


@pytest.mark.parametrize(
    "phrase",
    [
        "every",
        "every second tuesday",
        "daily at 9 and 17",
        "at 13pm",
        "at 25",
        "at 9:75",
        "weekdays except friday",
        "every 0 minutes",
        "every 99999 weeks",
        "every 2 days at 9",
    ],
)
def test_words_are_never_understood_in_part(phrase: str) -> None:
    with pytest.raises(BadInput):
        cron.check(cron.to_cron_line(phrase), "UTC")


@pytest.mark.parametrize(
    ("typed", "line"),
    [
        ("every night at 11", "0 23 * * *"),
        ("nightly at 11:30", "30 23 * * *"),
        ("every night at 2", "0 2 * * *"),
        ("every night at 06:00", "0 6 * * *"),
        ("every night", "0 0 * * *"),
        ("12 at night", "0 0 * * *"),
        ("daily at 11 at night", "0 23 * * *"),
        ("daily at 10:30 at night", "30 22 * * *"),
        ("friday nights at 10", "0 22 * * 5"),
        ("every evening at 7", "0 19 * * *"),
        ("3 in the afternoon on weekdays", "0 15 * * MON-FRI"),
        ("every morning at 7 o'clock", "0 7 * * *"),
        ("12 noon", "0 12 * * *"),
        ("every night at midnight", "0 0 * * *"),
        ("every 3rd of the month", "0 0 3 * *"),
        ("2nd monday of the month at 9", "0 9 * * 1#2"),
        ("sunday to thursday at 9:00", "0 9 * * 0,1,2,3,4"),
        ("from friday to monday", "0 0 * * 5,6,0,1"),
        ("tues-thurs at 9", "0 9 * * 2-4"),
        ("0 22-2 * * fri-mon", "0 22,23,0,1,2 * * 5,6,0,1"),
        ("0 22-6/2 * * 7-2", "0 22,0,2,4,6 * * 0,1,2"),
        ("50-10 9 30-2 NOV-FEB *", "50-59,0-10 9 30,31,1,2 11,12,1,2 *"),
        ("0 9 * * SAT-SUN", "0 9 * * 6,0"),
        ("0 9 * * 5-7", "0 9 * * 5-7"),
    ],
)
def test_parts_of_the_day_and_ranges_mean_what_people_mean(typed: str, line: str) -> None:
    assert cron.to_cron_line(typed) == line
    cron.check(line, "UTC")


@pytest.mark.parametrize(
    ("typed", "says"),
    [
        ("every 3rd month", "Can't turn “3rd month”"),
        ("every 2nd night at 11", "Can't turn “2nd night”"),
        ("every 2nd week", "Can't read “2nd week”"),
        ("every other day", "Can't read “other day”"),
        ("daily except sunday at 9", "Can't read “daily except sunday”"),
        ("november to february", "Can't read “november to february”"),
        ("22:00 to 6:00", "Can't read “to 6:00”"),
        ("monday to monday", "Can't read"),
        ("from monday", "Can't read"),
        ("every morning", "Add the time"),
        ("every night at 6", "hour is unclear"),
        ("every night at noon", "hour is unclear"),
        ("every evening at 7am", "hour is unclear"),
        ("friday night at 2", "next day"),
        ("friday night", "next day"),
        ("week nights at 11", "which nights"),
        ("every morning, nightly at 9", "one time of day"),
        ("day and night", "one time of day"),
        ("monday at 9 and friday night", "one time of day"),
        ("0 25-3 * * *", "Invalid hour"),
        ("0 9 28-3/2 * *", "Invalid day"),
    ],
)
def test_unclear_words_are_refused_with_the_reason(typed: str, says: str) -> None:
    with pytest.raises(BadInput, match=says):
        cron.check(cron.to_cron_line(typed), "UTC")


def test_an_interval_stays_the_same_when_clocks_change() -> None:
    fires = cron.next_times(cron.to_cron_line("every 5 hours"), BERLIN, at("2026-10-24"), 12)
    assert {later - time for time, later in pairwise(fires)} == {timedelta(hours=5)}


def test_an_interval_of_days_keeps_to_local_midnight_when_clocks_change() -> None:
    start = datetime(2027, 3, 5, tzinfo=UTC)
    times = cron.next_times(cron.to_cron_line("every 3 days"), "America/New_York", start)
    local = [time.astimezone(ZoneInfo("America/New_York")) for time in times]
    assert [f"{time:%d %H:%M}" for time in local] == [
        "06 00:00",
        "09 00:00",
        "12 00:00",
        "15 00:00",
        "18 00:00",
    ]
