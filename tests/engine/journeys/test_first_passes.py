"""Before the baseline: logins of earlier runs, refused logins, and pools that chaosboard has reset."""

import asyncio
import base64
import json
import os
import time
from collections.abc import Awaitable, Callable
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from engine import state as files
from engine.errors import EngineError
from engine.experiment import Pace, journeys
from engine.inspection.dependencies import call_traffic
from engine.journeys import keeping, recorded
from engine.journeys.passes import logins
from engine.journeys.player import Player
from engine.journeys.recording import replay
from engine.journeys.recording.effects import search
from engine.run.child_processes import journey_first_passes, journey_generator
from engine.run.preparation import own_resets
from engine.runtime.clock import NS, now_ns
from engine.wire.errors.quoted_bodies import without_bodies
from engine.wire.http_body import Response
from tests.engine.journeys.application import JOURNEY, LOGIN, ORDER, Answer, Application, Asked
from tests.engine.journeys.test_player import play

Start = Callable[..., Awaitable[dict[str, Any]]]
FORM = '<form action="/login"><input name="user"><input type="password" name="password"></form>'


@pytest.fixture
def start(app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Start:
    """Performs the journey's part of a run without a baseline. Returns what it has noted of its own load."""
    monkeypatch.setattr(journey_first_passes, "RETRY_INTERVAL", 0.0)
    monkeypatch.setattr(journey_generator, "keep_pauses_short", lambda: None)
    monkeypatch.setattr(own_resets, "PATIENCE", 600.0)
    numbers = count()

    async def run(*reset: str, secrets_pipe: int | None = None, **more: Any) -> dict[str, Any]:
        (folder := tmp_path / f"run{next(numbers)}").mkdir()
        journey = journeys.read(JOURNEY | {"effects": [], "rate": "200/s"} | more)
        generator = journey_generator.JourneyGenerator(
            [journey], [app.service()], folder, 1.0, Pace(), secrets_pipe, state=tmp_path, reset=reset
        )
        generator.follow({"rolled_back": 0})
        try:
            await generator.run()
        finally:
            await generator._tracks[0].player.close()
        return dict(files.read(folder / recorded.START))

    return run


def logins_at(app: Application) -> int:
    return app.lines.count("POST /login")


async def test_the_next_run_has_the_logins_and_masks_them_and_no_file_shows_them(
    start: Start, app: Application, tmp_path: Path
) -> None:
    reading, writing = os.pipe()
    await start()
    await start(secrets_pipe=writing)
    os.close(writing)
    with open(reading) as pipe:
        assert {json.loads(line)[0] for line in pipe} == app.tokens
    assert logins_at(app) == 4
    stored = b"".join(file.read_bytes() for file in tmp_path.rglob("*") if file.is_file())
    assert b"t0ken" not in stored
    assert [file.stat().st_mode & 0o777 for file in (tmp_path / logins.FOLDER).iterdir()] == [0o600]


@pytest.mark.parametrize("status", [401, 403, 500])
async def test_a_login_that_the_application_has_forgotten_is_replaced(
    start: Start, app: Application, status: int
) -> None:
    await start()
    app.tokens.clear()
    app.routes["POST /orders"] = lambda asked: app.shop(asked) if is_known(asked) else Answer(status)

    def is_known(asked: Asked) -> bool:
        return asked.headers["Authorization"].removeprefix("Bearer ") in app.tokens

    await start()
    await start()
    assert logins_at(app) == 8


async def test_the_checks_of_a_broken_application_log_in_once(start: Start, app: Application) -> None:
    await start()
    app.routes["POST /orders"] = lambda asked: Answer(500)
    for _ in range(3):
        with pytest.raises(EngineError, match="fails at POST /orders: status 500"):
            await start()
    assert logins_at(app) == 5


async def test_no_login_is_kept_for_another_password_or_beyond_its_time(
    start: Start, app: Application, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    await start()
    for file in (tmp_path / logins.FOLDER).iterdir():
        os.utime(file, (0, time.time() - logins.LIFETIME - 1))
    await start()
    assert logins_at(app) == 8
    monkeypatch.setenv("SHOP_PASSWORD", "of another user")
    with pytest.raises(EngineError, match="is refused at POST /login: status 403: wrong password"):
        await start()
    assert logins_at(app) == 10
    assert "wrong password" in files.read(tmp_path / "run2" / recorded.START)["refused_login"]


@pytest.mark.parametrize(("seconds", "expected"), [(30, 2), (3000, 1)])
async def test_a_token_that_would_expire_in_the_run_is_not_kept(
    start: Start, app: Application, seconds: int, expected: int
) -> None:
    claims = base64.urlsafe_b64encode(json.dumps({"exp": time.time() + seconds}).encode()).decode()
    app.tokens.add(token := f"eyJhbGciOiJub25lIn0.{claims.rstrip('=')}.c2ln")
    app.routes["POST /login"] = lambda asked: Answer(200, {"token": token})
    await start(users=1)
    await start(users=1)
    assert logins_at(app) == expected


@pytest.mark.parametrize("refusal", [Answer(403), Answer(429, None, (("Retry-After", "333"),))])
async def test_a_run_goes_on_with_the_users_that_were_let_in(
    start: Start, app: Application, refusal: Answer
) -> None:
    app.routes["POST /login"] = lambda asked: refusal if app.tokens else app.shop(asked)
    assert (await start())["logins_waited"]


async def test_a_plan_and_a_run_use_the_logins_of_the_replay(
    start: Start, app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.setattr(search, "SETTLING", 0)
    document, service = (await replay.prove_document(JOURNEY, app.service())).document, app.service()
    before = logins_at(app)
    assert await asyncio.to_thread(
        call_traffic.send, service, [journeys.read(document)], [service], writes=True
    )
    await start(**document, users=2)
    assert logins_at(app) == before


@pytest.mark.parametrize("status", [403, 500])
async def test_a_plan_replaces_a_login_that_the_application_has_forgotten(
    start: Start, app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, status: int
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    await start()
    app.tokens.clear()
    app.routes["POST /orders"] = lambda asked: app.shop(asked) if app.tokens else Answer(status)
    service, journey = app.service(), journeys.read(JOURNEY)
    assert await asyncio.to_thread(call_traffic.send, service, [journey], [service], writes=True)


async def test_a_login_under_a_fault_does_not_raise_the_timeout_of_the_next_run(app: Application) -> None:
    player = Player(journeys.read(JOURNEY), [app.service()])
    player.sites.is_calm = False
    await player.log_in(player.users[0])
    await player.close()
    assert player.slowest_login == 0


async def test_a_slow_login_gets_the_time_that_it_needs(
    start: Start, app: Application, monkeypatch: pytest.MonkeyPatch
) -> None:
    def slowly(asked: Asked) -> Answer:
        time.sleep(0.6)  # longer than the timeout
        return app.shop(asked)

    app.routes["POST /login"] = slowly
    monkeypatch.setattr(journey_first_passes, "TIMEOUT", 0.5)
    monkeypatch.setattr(journey_first_passes, "TRIES", 100)  # for the steps on a busy machine
    await start(timeout="500ms", users=1)
    assert logins_at(app) == 1


async def test_passes_are_sent_until_a_reset_pool_has_healed(
    start: Start, app: Application, tmp_path: Path
) -> None:
    stale = iter([True] * 12 + [False] * 6 + [True])
    app.routes["POST /orders"] = lambda asked: Answer(500) if next(stale, False) else app.shop(asked)
    load = await start("db")
    assert (load["reset"], load["failed_after_reset"], logins_at(app)) == (["db"], 13, 4)
    assert "reset the connections to db for its link proxy. 13 requests" in own_resets.describe_failed_passes(
        tmp_path / "run0"
    )


@pytest.mark.slow
async def test_an_application_that_never_heals_is_not_called_broken_without_a_fault(
    start: Start, app: Application
) -> None:
    app.routes["POST /orders"] = lambda asked: Answer(500)
    with pytest.raises(
        EngineError, match="After chaosboard reset the connections to db, journey order fails"
    ):
        await start("db")


def test_only_the_next_run_expects_a_stale_pool(app: Application, tmp_path: Path) -> None:
    own_resets.remember(tmp_path, [app.service()], ["db"])
    taken = [own_resets.take_remembered(tmp_path, [app.service(name)]) for name in ("other", "shop", "shop")]
    assert taken == [[], ["db"], []]


@pytest.mark.parametrize(
    ("status", "body"),
    [
        (200, '<html><h1>Sign in</h1><p class="error">Account locked</p>'),
        (200, f'<html><div class="alert alert-warning">Account locked</div>{FORM}'),
        (200, f'<html><p role="alert" hidden>No</p><span id="input-error">Account locked</span>{FORM}'),
        (422, f'<html><title>Sign in</title><div class="flash">Account locked</div>{FORM}'),
        (200, "<html><body>Account locked</body></html>"),
        (200, '{"ok": false, "error": {"message": "Account locked"}}'),
        (200, '{"msg": "Account locked"}'),
        (200, "Account locked"),
    ],
)
async def test_a_refused_login_is_quoted_but_not_in_public(app: Application, status: int, body: str) -> None:
    app.routes["POST /login"] = lambda asked: Answer(status, body.encode())
    error = (await play(app, ORDER, setup=[LOGIN])).error
    assert error.endswith(": Account locked")
    assert "locked" not in without_bodies(error)


async def test_a_refusal_is_quoted_without_secrets_and_not_for_a_service_without_logs(
    app: Application,
) -> None:
    def refuse(asked: Asked) -> Answer:
        return Answer(200, {"message": f"Wrong: {json.loads(asked.body)['password']}"})

    app.routes["POST /login"] = refuse
    assert (await play(app, ORDER, setup=[LOGIN])).error.endswith("says: Wrong: …")
    assert "Wrong" not in (await play(app, ORDER, setup=[LOGIN], services=[app.service(logs=False)])).error


@pytest.mark.parametrize(
    ("fields", "value"),
    [
        ('<input type="checkbox" name="a" value="1">', None),
        ('<input type="checkbox" name="a" checked>', "on"),
        ('<input type="radio" name="a" value="1"><input type="hidden" name="a" value="0">', "0"),
    ],
)
def test_a_box_has_a_value_only_if_it_is_checked(fields: str, value: str | None) -> None:
    assert keeping.keeper("input:a")(Response(200, fields.encode()), "") == value


async def test_the_first_fault_waits_for_a_pass_that_the_reading_before_it_has_delayed(
    app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    generator = journey_generator.JourneyGenerator([journeys.read(JOURNEY)], [app.service()], tmp_path)
    track, is_read, said = generator._tracks[0], asyncio.Event(), []

    async def read_early(*_: object) -> None:
        monkeypatch.setattr(journey_generator, "now_ns", lambda: now_ns() + 60 * NS)
        is_read.set()

    async def delayed() -> None:
        await is_read.wait()
        for _ in range(100):
            await asyncio.sleep(0)  # the reading ends meanwhile
        said.append("passed")

    monkeypatch.setattr(track.effects[0], "read_early", read_early)
    monkeypatch.setattr(journey_generator, "tell_parent", said.append)
    generator._open[delayed_pass := asyncio.create_task(delayed())] = now_ns()
    await generator._read_early()
    await delayed_pass
    await track.player.close()

    assert said == ["passed", "listed"]
