"""Effects that require others: the document, the last reading and the verdict."""

import json

import numpy as np
import pytest

from engine.errors import BadInput
from engine.experiment import journeys
from engine.journeys import recorded
from engine.journeys.passes import effect_requirements
from engine.journeys.sites import Sites
from engine.judge import judge
from engine.run.child_processes.journey_track import Track
from engine.run.watchers import effect_watch
from engine.runtime.clock import now_ns
from engine.target import Node, Target
from tests.engine.journeys.application import Answer
from tests.engine.journeys.test_judging import EVERY, between, judged

CHARGED, STORED = (
    {"name": "charged", "get": "http://127.0.0.1:2/charges"},
    {"name": "stored", "get": "/stored"},
)
ACKNOWLEDGED = [at for at in EVERY if not 5 <= at < 26]


def order(*effects):
    return journeys.read(
        {"name": "order", "steps": [{"post": "/orders", "json": "{mark}"}], "effects": [*effects]}
    )


@pytest.mark.parametrize(
    ("charged", "stored", "required"),
    [
        (CHARGED, STORED, [[1], []]),
        (CHARGED, {"name": "stored", "service": "db", "sql": "select 1"}, [[1], []]),
        (CHARGED, STORED | {"get": "http://localhost:1/stored"}, [[1], []]),
        (CHARGED, STORED | {"times": "at-most-once"}, [[], []]),
        (CHARGED | {"times": "at-most-once"}, STORED, [[], []]),
        (CHARGED, STORED | {"requires": "charged"}, [[], [0]]),
        (CHARGED | {"get": "/charges"}, STORED, [[], []]),
    ],
)
def test_an_effect_at_another_party_requires_the_own_store(charged, stored, required):
    sites = Sites([Target("shop", (Node("n1", "127.0.0.1:1"),), "http")], 1)
    assert (
        effect_requirements.required_effects(journeys.read(order(charged, stored).to_dict()), "shop", sites)
        == required
    )


@pytest.mark.parametrize(
    ("name", "error"),
    [
        ("saved", "Use stored"),
        ("charged", "itself"),
        ("stored", "at-most-once"),
        (["stored"], "Name one data check"),
    ],
)
def test_a_wrong_requirement_is_refused(name, error):
    with pytest.raises(BadInput, match=f"effects.0.requires.*{error}"):
        order(CHARGED | {"requires": name}, STORED | {"times": "at-most-once"})


@pytest.mark.parametrize("then", ["refund", "store", "nothing"])
async def test_the_reading_waits_for_a_refund_or_a_late_order(app, tmp_path, monkeypatch, then):
    monkeypatch.setattr(effect_watch, "MIN_PAUSE", 0.0)
    within = {"within": "50ms" if then == "nothing" else "60s", "times": "at-least-once"}
    journey = order(CHARGED | {"get": "/charges", "requires": "stored"} | within, STORED | within)
    track = Track(0, journey, [app.service()], tmp_path)
    mark, failed = [track.marks.mark(7)], np.array([7])
    app.routes["GET /charges"] = lambda _: Answer(
        200, [] if then == "refund" and len(app.asked) > 9 else mark
    )
    app.routes["GET /stored"] = lambda _: Answer(200, mark if then == "store" and len(app.asked) > 9 else [])

    await track.read_effects(failed[:0], 0)
    await track.settle_effects(failed, now_ns())
    await track.player.close()

    charged, stored = (np.fromfile(recorded.effect_file(tmp_path, 0, i), "<i8") for i in range(2))
    is_alone = bool(len(recorded.alone(failed, charged, [stored])))
    assert is_alone == ("settled" in track.effects[0].state) == (then == "nothing")


def compared(folder, charged, stored, settled=True, **state):
    judged(folder, between(5, 26), charged, {"effects": [CHARGED, STORED]})
    states = recorded.states(folder)
    (read,) = states[0]["effects"]
    states[0]["effects"] = [read | {"requires": [1], "settled": settled}, read | state]
    (folder / recorded.JOURNEYS).write_text(json.dumps(states))
    np.array([round(at * 1e6) for at in stored], "<i8").tofile(recorded.effect_file(folder, 0, 1))
    return judge(folder)


def test_charges_without_orders_fail_the_run_and_are_counted_beyond_the_listed_marks(tmp_path):
    result = compared(tmp_path, EVERY, ACKNOWLEDGED)

    assert result.headline.startswith("210 failed orders were charged, but not stored")
    assert [under.partial for under in result.journeys[0].faults] == [140, 70]
    assert len(result.journeys[0].effects[0].marks) == 200


def test_a_pending_order_is_sound_and_an_acknowledged_one_is_lost(tmp_path):
    charged, stored = compared(tmp_path, ACKNOWLEDGED, [at for at in EVERY if at != 30]).journeys[0].effects
    assert (charged.partial, charged.verdict.value, stored.partial, stored.lost) == (0, "held", None, 1)


@pytest.mark.slow
@pytest.mark.parametrize("state", [{"capped": True}, {"read": False}, {"has_more": True}, {"settled": False}])
def test_an_incomplete_reading_proves_nothing(tmp_path, state):
    charged = compared(tmp_path, EVERY, ACKNOWLEDGED, **state).journeys[0].effects[0]
    assert (charged.partial, charged.verdict.value) == (None, "unknown")
