"""What one pass shows by comparison with the undisturbed ones."""

import json
import secrets
from unittest import mock

import pytest

from engine.run.child_processes.journey_track import Track
from engine.run.injection.call_sweep import tracing
from engine.run.injection.call_sweep.trying import Trier
from engine.run.injection.call_sweep.visitor import Visitor
from tests.engine.journeys.application import Answer
from tests.engine.journeys.test_player import player_of

CSV = b"id\n1\n2\n3\n"


async def last_loss(app, folder, steps):
    journey = player_of([app.service()], *steps, rate="100/s").journey
    visitor = Visitor(Track(0, journey, [app.service()], folder), is_slowed=False)
    for _ in range(3):
        visitor.learn(await visitor.send(visitor.new()))
    reply = visitor.reply(await visitor.send(visitor.new()))
    await visitor.track.player.close()
    return reply["loss"]


@pytest.mark.parametrize(
    ("bodies", "expected"),
    [
        ([CSV, CSV, CSV, CSV[:-2]], "entries"),
        ([*[{"rows": [1, 2, 3]}] * 3, {"rows": [1, 2]}], "entries"),
        ([*[{"rows": [1, 2, 3]}] * 3, {"rows": [1, 2], "partial": True}], ""),
        ([*[[1, 2, 3]] * 3, [4, 5, 6]], ""),
        ([[1, 2], [1, 2, 3], [1, 2, 3], [1]], ""),
        ([*[b"<p>a\nb\nc</p>"] * 3, b"<p>a b c</p>"], ""),
    ],
)
async def test_a_part_of_an_answer_counts_if_its_length_is_constant(app, tmp_path, bodies, expected):
    answers = iter(bodies)
    app.routes["GET /export"] = lambda _: Answer(200, next(answers))
    assert await last_loss(app, tmp_path, [{"get": "/export"}]) == expected


@pytest.mark.parametrize(
    ("last", "expected"),
    [
        (Answer(200, {"text": "old"}), "own-write"),
        (Answer(200, {"text": "old", "stale": True}), ""),
        (Answer(503, {"text": "old"}), ""),
        (Answer(200, {"error": "no database"}), ""),
    ],
)
async def test_a_user_must_see_their_own_change_or_an_error(app, tmp_path, last, expected):
    texts = []
    app.routes["PUT /note"] = lambda asked: texts.append(json.loads(asked.body)) or Answer()
    app.routes["GET /note"] = lambda _: Answer(200, texts[-1]) if len(texts) <= 3 else last
    steps = [{"put": "/note", "json": {"text": "{mark}"}}, {"get": "/note", "contains": "{mark}"}]
    assert await last_loss(app, tmp_path, steps) == expected


@pytest.mark.parametrize(
    ("is_stored", "has_unique_token", "copies"), [(True, True, 1), (True, False, 2), (False, True, 1)]
)
async def test_a_form_whose_token_works_once_is_no_duplicate(
    app, tmp_path, is_stored, has_unique_token, copies
):
    used = []

    def save(asked):
        form = json.loads(asked.body)
        if has_unique_token and form["token"] in used:
            return Answer(409)
        used.append(form["token"])
        app.orders += [form["ref"]] * (is_stored or len(used) > 1)
        return Answer(502 if len(used) == 1 else 201)

    app.routes["GET /form"] = lambda _: Answer(200, {"token": secrets.token_hex()})
    app.routes["POST /form"] = save
    app.routes["GET /saved"] = lambda _: Answer(200, app.orders)
    steps = [
        {"get": "/form", "keep": {"token": "token"}},
        {"post": "/form", "json": {"token": "{token}", "ref": "{mark}"}},
    ]
    journey = player_of(
        [app.service()], *steps, rate="100/s", effects=[{"name": "saved", "get": "/saved"}]
    ).journey
    visitor = Visitor(Track(0, journey, [app.service()], tmp_path), is_slowed=False)
    arrow = mock.AsyncMock(**{"since.return_value": [{"hit": True}]})
    traced = tracing.Traced({"id": 1, "at": 0, "took": 0, "pass_took": 1}, arrow, visitor, "POST /form")
    trier = Trier([arrow], mock.Mock())
    await trier.try_in_pass(traced, tried := trier.new_try(traced, "response-lost"), isolated=False)
    await visitor.track.player.close()
    assert app.orders.count(tried["mark"]) == copies


@pytest.mark.parametrize(
    ("afterwards", "loss"), [("Previous 1 of 26 Next", "shortened"), ("Previous Next", "")]
)
async def test_a_text_that_is_as_short_without_a_fault_was_not_cut(app, tmp_path, afterwards, loss):
    """Redmine no longer counts the issues on such a page once it has more than 500."""
    texts = iter([*["Previous 1 of 26 Next"] * 3, "Previous Next", afterwards])
    app.routes["GET /issue"] = lambda _: Answer(200, {"text": next(texts)})
    journey = player_of([app.service()], {"get": "/issue"}, rate="100/s").journey
    visitor = Visitor(Track(0, journey, [app.service()], tmp_path), is_slowed=False)
    for _ in range(3):
        visitor.learn(await visitor.send(visitor.new()))
    arrow = mock.AsyncMock(**{"since.return_value": [{"hit": True, "name": "SELECT", "cut": "half"}]})
    traced = tracing.Traced({"id": 1, "at": 0, "took": 0, "pass_took": 1}, arrow, visitor, "SELECT")
    trier = Trier([arrow], mock.Mock())
    await trier.try_in_pass(traced, tried := trier.new_try(traced, "response-cut"), isolated=False)
    await visitor.track.player.close()
    assert (tried["first"]["loss"], bool(tried["first"]["request"])) == (loss, bool(loss))


async def test_the_answer_that_invites_a_mail_is_never_cut(app, tmp_path):
    journey = player_of([app.service()], {"get": "/"}).journey
    visitor = Visitor(Track(0, journey, [app.service()], tmp_path), is_slowed=False)
    arrow = mock.Mock(state={"id": "f0"})
    arrow.spec = {"hides_names": True}
    exchange = {
        "protocol": "smtp",
        "writes": False,
        "refusable": True,
        "marked": False,
        "began": 1,
        "ended": 2,
    }
    trace = (visitor.new(), [(arrow, exchange | {"name": name}) for name in ("DATA (start)", "DATA")])
    calls = tracing._calls_in_every_pass(visitor, [trace] * 3)
    assert ["response-cut" in each.call["faults"] for each in calls] == [False, True]


async def test_a_call_that_ends_before_another_in_each_pass_does_so_in_the_medians(app, tmp_path):
    """The first call begins late in one pass, is slow in another, and both in the third."""
    journey = player_of([app.service()], {"get": "/"}).journey
    visitor = Visitor(Track(0, journey, [app.service()], tmp_path), is_slowed=False)
    arrow = mock.Mock(state={"id": "f0"})
    arrow.spec = {"hides_names": False}
    exchange = {"protocol": "http", "writes": True, "refusable": True, "marked": True}
    traces = []
    for began, ended in ((50, 60), (10, 50), (50, 90)):
        times = {"POST /charges": (began, ended), "POST /parcels": (ended + 1, ended + 2)}
        visit = visitor.new()
        own = [
            (arrow, exchange | {"name": name, "began": visit.began + first, "ended": visit.began + last})
            for name, (first, last) in times.items()
        ]
        traces.append((visit, own))
    charge, parcel = (each.call for each in tracing._calls_in_every_pass(visitor, traces))
    assert charge["at"] < charge["at"] + charge["took"] < parcel["at"]
