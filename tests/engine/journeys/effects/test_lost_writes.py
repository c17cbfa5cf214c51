"""What a report may say of missing and late writes. Faults are active from 5 to 10 s, and from 20 to 25 s."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from engine.formats.json_object import Json
from engine.judge.journey_outcomes.journey_words import Fate, describe_writes, worst
from engine.judge.result_parts.journey_result import EffectResult
from engine.records.verdict import Verdict
from tests.engine.journeys.test_judging import BASELINE, EVERY, S, between, judged

VOTES = {"journey": {"name": "vote"}, "effect": {"name": "stored"}}


def without(lost: Sequence[float], among: Sequence[float] = EVERY) -> list[float]:
    return [at for at in among if at not in lost]


@pytest.mark.parametrize(
    ("lost", "verdict", "count", "sentence"),
    [
        ([6.0], "violated", 1, "1 of 400 votes was lost"),
        (EVERY[5::10], "unknown", None, "Votes were lost without any fault"),
        (without([*EVERY[46:50], *EVERY[-4:]]), "unknown", None, "Votes were lost without any fault"),
        ([2.0, 6.0], "unknown", None, "Votes were lost without any fault"),
        ([2.0, *EVERY[50:60]], "violated", 11, "11 of 400 votes were lost, at least 1 without any fault"),
        (
            [2.0, *EVERY[50:390:2]],
            "violated",
            171,
            "171 of 400 votes were lost, at least 1 without any fault",
        ),
        (EVERY[50:], "violated", None, "350 of 400 votes were lost or still queued"),
        ([6.0, *EVERY[200:]], "violated", 1, "1 of 400 votes was lost, and 200 more may still be queued"),
    ],
)
def test_a_fault_has_lost_only_what_the_baseline_does_not_explain(
    tmp_path: Path, lost: list[float], verdict: str, count: int | None, sentence: str
) -> None:
    result = judged(tmp_path, listed=without(lost), early=without(lost, BASELINE), **VOTES)

    writes, (journey,) = worst(result.journeys), result.journeys
    assert writes
    assert (result.verdict, writes.lost, writes.sentence) == (verdict, count, sentence)
    assert journey.effects[0].missing == len(lost)
    assert any(fault.lost for fault in journey.faults) is (verdict == "violated")


@pytest.mark.parametrize(("is_idle", "verdict"), [(True, "unknown"), (False, "violated")])
def test_writes_that_stopped_arriving_before_the_fault_are_not_its_loss(
    tmp_path: Path, is_idle: bool, verdict: str
) -> None:
    effect, first = {"name": "stored", "within": "2s"}, EVERY[:4]
    assert (
        judged(tmp_path, listed=first, early=first, state={"idle": is_idle}, effect=effect).verdict == verdict
    )


@pytest.mark.parametrize(
    ("in_time", "within", "verdict", "sentence"),
    [
        (False, {}, "unknown", "9 of 400 orders were still queued"),
        (True, {"within": "5s"}, "violated", "9 of 400 orders were not charged within 5 s"),
    ],
)
def test_a_backlog_is_no_loss(
    tmp_path: Path, in_time: bool, within: Json, verdict: str, sentence: str
) -> None:
    state = {"arriving": True, "in_time": in_time}
    (journey,) = judged(tmp_path, listed=EVERY[:-9], state=state, effect=within).journeys
    (effect,) = journey.effects
    assert (effect.verdict, effect.headline, effect.lost, effect.marks) == (verdict, sentence, None, ())


@pytest.mark.parametrize(
    ("journey", "effect", "sentence"),
    [
        ("vote 2", "stored", "1 of 125 votes was lost"),
        ("Orders", "stored in db", "1 of 125 orders was lost"),
        ("place an order", "mailed", "1 of 125 orders was never mailed"),
        ("POST /comments", "ledger", "1 of 125 comments was lost"),
        ("buy", "tickets", "1 of 125 tickets was lost"),
        ("main flow", "stored", "1 of 125 writes was lost"),
        ("address", "stored", "1 of 125 writes was lost"),
    ],
)
def test_the_noun_comes_from_the_names(journey: str, effect: str, sentence: str) -> None:
    writes = describe_writes(journey, EffectResult(effect, "once", Verdict.VIOLATED, "", 125, lost=1))
    assert (writes.fate, writes.sentence) == (Fate.LOST, sentence)


@pytest.mark.parametrize(
    ("lost", "state", "kind", "count", "sentence"),
    [
        ([6.0, 6.1, 6.2], {"held": 5}, "http", None, "3 of 400 votes were lost or still queued"),
        ([6.0, 6.1, 6.2], {"held": 2}, "http", 1, "1 of 400 votes was lost, and 2 more may still be queued"),
        ([6.0, 6.1, 6.2], {}, "kafka", 3, "3 of 400 votes were lost"),
        (EVERY[60::3], {}, "kafka", None, "114 of 400 votes were lost or still queued"),
        (EVERY[50:], {"given_up": True}, "kafka", 350, "350 of 400 votes were lost"),
    ],
)
def test_a_write_is_lost_only_if_nothing_shows_that_it_may_arrive(
    tmp_path: Path, lost: list[float], state: Json, kind: str, count: int | None, sentence: str
) -> None:
    result = judged(tmp_path, listed=without(lost), early=BASELINE, state=state, service_kind=kind, **VOTES)

    (effect,) = result.journeys[0].effects
    assert (result.verdict, effect.certainly_lost, effect.headline) == ("violated", count, sentence)


@pytest.mark.parametrize(("kind", "fate"), [("rabbitmq", "lost or still queued"), ("http", "lost")])
def test_the_last_writes_may_wait_in_a_broker_that_is_not_back(tmp_path: Path, kind: str, fate: str) -> None:
    result = judged(
        tmp_path, between(5, 100), listed=EVERY[:45], early=EVERY[:45], service_kind=kind, **VOTES
    )

    assert result.journeys[0].effects[0].headline == f"5 of 50 votes were {fate}"


def test_a_worker_that_never_resumed_gives_a_lower_bound_of_the_recovery_time(tmp_path: Path) -> None:
    state, expect = {"read_at": 101 * S}, {"users_recover_within": "60s"}
    result = judged(tmp_path, listed=EVERY[:50], early=BASELINE, state=state, expect=expect, **VOTES)

    assert result.headline == "350 of 400 votes were lost or still queued"
    assert result.user_recovery.in_words.replace("\xa0", " ") == "≥ 1 min 35 s"
    assert [row.measured for row in result.expectations if "effect" in row.name] == [
        "350 lost or still queued, 0 duplicated"
    ]


def test_a_write_that_a_later_look_found_has_missed_its_own_limit(tmp_path: Path) -> None:
    (effect,) = judged(tmp_path, state={"found_later": 9}, effect={"within": "5s"}).journeys[0].effects
    assert (effect.verdict, effect.headline) == ("violated", "9 of 400 orders were not charged within 5 s")
