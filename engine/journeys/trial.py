"""One pass of a journey with each request and answer, for people who set it up. Secrets are masked."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Annotated

from engine.formats.json_object import JsonObject
from engine.journeys import Journey, keeping
from engine.journeys.effects import EffectReader
from engine.journeys.marks import Marks
from engine.journeys.masking import mask_text, masked_header
from engine.journeys.passes.trails import header_secrets
from engine.journeys.player import Player
from engine.journeys.sending import Failure, Sent, User
from engine.records.causes import with_same_cause
from engine.runtime.clock import NS, now_ns
from engine.target import Target
from engine.wire.http_content import text_of
from engine.wire.words import MAX_READ

MAX_SHOWN = 8000  # characters of a body
MAX_WAIT = 10.0  # seconds for the effects
POLL_INTERVAL = 0.25  # seconds


@dataclass(frozen=True)
class Exchange(JsonObject):
    """A request and its answer. Each redirect is one of its own."""

    part: Annotated[str, "setup, steps or effects; of a data check, the first page of its latest reading"]
    number: Annotated[int, "of the request within its part, from 0"]
    line: Annotated[str, "the request as the journey has it, as in `GET /orders/{id}`"]
    method: str
    url: str
    request_headers: tuple[tuple[str, str], ...]
    request_body: str
    status: Annotated[int | None, "null without an answer"] = None
    headers: tuple[tuple[str, str], ...] = ()
    body: str = ""
    took: Annotated[float | None, "seconds"] = None
    kept: Annotated[tuple[str, ...], "names of the values that were kept"] = ()
    error: Annotated[str, "why the pass ended here"] = ""


@dataclass(frozen=True)
class EffectTrial(JsonObject):
    """What one effect showed of the pass."""

    name: str
    line: Annotated[str, "what was read"]
    found: Annotated[int, "entries with the test ID of the pass"] = 0
    error: Annotated[str, "empty if the data check passed"] = ""


@dataclass(frozen=True)
class Trial(JsonObject):
    """One pass. Its effects are read only if all requests succeeded."""

    mark: str
    took: Annotated[float, "seconds, with the setup and without the data checks"]
    exchanges: tuple[Exchange, ...]
    effects: tuple[EffectTrial, ...] = ()
    error: Annotated[str, "the first error, with its request or data check; empty if all went well"] = ""
    passes: Annotated[int, "2 where a second one showed whether passes overwrite each other"] = 1
    log_errors: Annotated[tuple[str, ...], "new errors and warnings in the logs, as `service: line`"] = ()

    @property
    def ok(self) -> bool:
        return not self.error


def try_once(
    journey: Journey, services: Sequence[Target], *, effects: bool = True, wait: float = MAX_WAIT
) -> Trial:
    """Plays one pass as `perform` does, for callers without an event loop."""
    return asyncio.run(perform(journey, services, effects=effects, wait=wait))


async def perform(
    journey: Journey,
    services: Sequence[Target],
    *,
    effects: bool = True,
    wait: float = MAX_WAIT,
    listener: Callable[[Sent], None] | None = None,
    user: User | None = None,
    again: bool = False,
) -> Trial:
    """Plays one pass and reads its data checks. Raises Refused as `Player` does.

    It takes at most `Journey.longest_pass`, and `wait` seconds for the effects.

    `listener` is told of each request of the pass, with its secrets. A `user` who is logged in skips the setup.
    With `again`, the same user makes a second pass, which the effects must list beside the first. That takes as long again.
    """
    sent: list[Sent] = []
    pages: dict[int, Sent] = {}  # by the id of an effect's request

    def note(one: Sent) -> None:
        if any(one.request is request for request in journey.requests):
            sent.append(one)
            if listener:
                listener(one)
        elif one.values["page"] == 1 and (one.answer or id(one.request) not in pages):
            pages[id(one.request)] = one

    player, marks = Player(journey, services, note), Marks.new()
    player.users[0] = user or player.users[0]
    try:
        readers = [EffectReader(effect, player, marks) for effect in journey.effects if effects]
        began = now_ns()
        number = marks.number(began)
        outcome = await player.play(marks.mark(number), player.users[0])
        took, of_pass = (now_ns() - began) / NS, len(sent)
        seen = await asyncio.gather(
            *(_wait_for_mark(number, reader, wait) for reader in readers if outcome.ok)
        )
        if is_repeated := again and bool(seen) and not any(effect.error for effect in seen):
            listener, second = None, marks.number(now_ns())
            if (await player.play(marks.mark(second), player.users[0])).ok:
                looks = (
                    _check_second_pass(number, second, *pair, wait)
                    for pair in zip(readers, seen, strict=True)
                )
                seen = await asyncio.gather(*looks)
    finally:
        await player.close()
    places = {
        id(request): (part, i)
        for part, requests in (
            ("setup", journey.setup),
            ("steps", journey.steps),
            ("effects", [reader.sender and reader.sender.request for reader in readers]),
        )
        for i, request in enumerate(requests)
    }
    secrets = _secrets(player, [*sent, *pages.values()])
    exchanges = [
        _exchange(one, *places[id(one.request)], secrets) for one in (*sent[:of_pass], *pages.values())
    ]
    if outcome.error and exchanges and sent[-1].request is journey.requests[outcome.request]:
        last = exchanges[-1]
        why = with_same_cause(outcome.error, outcome.error.removeprefix(f"{last.line}: "))
        exchanges[-1] = replace(last, kept=(), error=why)
    error = outcome.error or next((f"Data check {e.name}: {e.error}" for e in seen if e.error), "")
    return Trial(marks.mark(number), round(took, 6), tuple(exchanges), tuple(seen), error, 1 + is_repeated)


async def _wait_for_mark(number: int, reader: EffectReader, wait: float) -> EffectTrial:
    effect, reader.awaited = reader.effect, [number]
    wait = min(wait, effect.patience)
    found, error = 0, f"not read within {wait:g} s"
    try:
        async with asyncio.timeout(wait):
            while not (found := (await reader.read()).count(number)):
                error = f"the test ID did not arrive within {wait:g} s"
                await asyncio.sleep(POLL_INTERVAL)  # nothing announces the effect
        error = f"the test ID arrived {found} times" if found > 1 and not effect.may_repeat else ""
    except Failure as failure:
        error = str(failure)
    except TimeoutError:
        with suppress(TimeoutError):
            if await asyncio.wait_for(reader.turn_to_ids([number]), wait):
                return await _wait_for_mark(number, reader, wait)
    return EffectTrial(effect.name, effect.line, found, error)


async def _check_second_pass(
    first: int, second: int, reader: EffectReader, seen: EffectTrial, wait: float
) -> EffectTrial:
    """Checks that a user's second pass is listed beside the first. A run would count an overwritten one as lost."""
    if reader.effect.may_be_lost:
        return seen
    later = await _wait_for_mark(second, reader, wait)
    if not later.found:
        return replace(seen, error=f"a second pass of the same user was not listed: {later.error}")
    reader.awaited = [first]
    with suppress(Failure):
        if first not in await reader.read():
            return replace(
                seen, error="a second pass of the same user overwrote the first; put {mark} into its key"
            )
    return seen


def _secrets(player: Player, sent: Sequence[Sent]) -> set[str]:
    secrets = player.context.secrets(player.users[0], {})
    for one in sent:
        secrets |= player.context.secrets(player.users[0], one.values) | header_secrets(one.data, one.answer)
    return secrets


def _exchange(sent: Sent, part: str, number: int, secrets: set[str]) -> Exchange:
    def masked_headers(head: bytes) -> tuple[tuple[str, str], ...]:
        return tuple((name, masked_header(name, value, secrets)) for name, value in keeping.headers(head))

    def cut(body: bytes, content_type: bytes = b"") -> str:
        text = mask_text(text_of(body[: 4 * MAX_READ], content_type), secrets).replace("\0", "\ufffd")
        return text if len(text) <= MAX_SHOWN else f"{text[:MAX_SHOWN]}…"

    head, _, body = sent.data.partition(b"\r\n\r\n")
    method, path, _ = head.decode(errors="replace").split(" ", 2)
    url = f"{sent.endpoint.origin.scheme}://{sent.endpoint.origin.authority}{mask_text(path, secrets)}"
    exchange = Exchange(part, number, sent.request.line, method, url, masked_headers(head), cut(body))
    if (answer := sent.answer) is None:
        return exchange
    return replace(
        exchange,
        status=answer.status,
        headers=masked_headers(answer.head),
        body=cut(answer.body, answer.content_type),
        took=round(answer.took / NS, 6),
        kept=tuple(name for name in sent.request.keep if sent.values.get(name) is not None),
    )
