"""Effects in HTML, on the page of each pass, by an id, and with the paging habits of frameworks."""

from collections.abc import Callable
from typing import Any

import pytest

from engine.errors import BadInput
from engine.experiment import journeys
from engine.journeys.effects import EffectReader
from engine.journeys.passes import effect_requirements
from engine.journeys.player import Player
from engine.journeys.sending import Failure
from engine.journeys.trial import perform
from tests.engine.journeys.application import JOURNEY, ORDER, Answer, Application, Asked
from tests.engine.journeys.effects.test_effect_search import query_of
from tests.engine.journeys.effects.test_effects import FOUND, MARKS, ROWS, read

ROW_FORMS = {
    "table": ("table", '<tr class="{odd}"><td><a href="/{0}" title="{0}">{1}</a><td>{0}<td>{0}</tr>'),
    "list": ("ul", '<li><a href="/{0}">{1}</a> <a href="/{0}/edit">Edit</a>'),
    "cards": ("div", '<div class="card {odd}"><h2>{1}</h2><p>{0}</p><p>{0}</p></div>'),
    "definitions": ("dl", "<dt>{1}<dd>{0}"),
    "lines": ("pre", "{0} {1}\n"),
}


def html_list(form: str, numbers: list[int], more: str = "") -> Answer:
    """The title, a message, a sidebar and a script repeat the marks of passes 2 and 3."""
    tag, row = ROW_FORMS[form]
    marks = list(map(MARKS.mark, numbers))
    rows = "".join(row.format(mark, mark.title(), odd=("odd", "even")[i % 2]) for i, mark in enumerate(marks))
    two, three = MARKS.mark(2), MARKS.mark(3)
    page = f"""<!doctype html><title>{three}</title><script>seen = ["{two}", "{three}"]</script>
        <div class="flash"><h2>Saved {three}</h2></div>
        <ul class="recent"><li><a href="/{two}">{two}</a><li><a href="/{three}">{three}</a></ul>
        <{tag}>{rows}</{tag}>{more}"""
    return Answer(200, page.encode())


@pytest.mark.parametrize("numbers", [[2, 3], [1, 2, 3], [1, 2, 2, 3]])
@pytest.mark.parametrize("form", ROW_FORMS)
async def test_only_a_second_row_is_a_duplicate(app: Application, form: str, numbers: list[int]) -> None:
    app.routes["GET /list"] = lambda asked: html_list(form, numbers)
    assert await read(app, get="/list") == numbers


@pytest.mark.parametrize(
    "link",
    [
        '<a rel="prev" href="?page=0">Back</a><a rel="next nofollow" href="?page={}&amp;a=b">More</a>',
        '<li class="next page"><a href="http://public.example.test/list?page={}">More</a>',
        '<a class="next" href="/article/7">Next article</a><a href="/list?page={}">Further</a>',
    ],
)
async def test_html_pages_are_followed_and_their_sidebar_counts_once(app: Application, link: str) -> None:
    pages = [[1, 2, 3], [4, 5, 6], [6, 7]]

    def page(asked: Asked) -> Answer:
        number = int(query_of(asked).get("page", 1))
        return html_list("table", pages[number - 1], link.format(number + 1) * (number < len(pages)))

    app.routes["GET /list"] = page
    assert await read(app, get="/list") == [1, 2, 3, 4, 5, 6, 6, 7]


@pytest.mark.parametrize("first", [0, 1])
async def test_pages_that_have_only_numbers_are_followed(app: Application, first: int) -> None:
    def page(asked: Asked) -> Answer:
        shown = int(query_of(asked).get("p", first)) - first + 1
        links = "".join(f'<a href="?p={n - 1 + first}">{n}</a> ' for n in (1, 2, 3) if n != shown)
        return html_list(
            "table", [2 * shown - 1, 2 * shown], f'<a href="?p=2">A post</a><a href="?o=2">2</a>{links}'
        )

    app.routes["GET /list"] = page
    assert await read(app, get="/list") == [1, 2, 3, 4, 5, 6]


@pytest.mark.parametrize(("awaited", "found", "pages"), [([1], [1], 11), ([1, 2], [1, 2], 30)])
async def test_a_list_in_any_order_is_read_until_it_has_shown_each_awaited_pass(
    app: Application, awaited: list[int], found: list[int], pages: int
) -> None:
    def page(asked: Asked) -> Answer:
        number = int(query_of(asked).get("page", 1))
        entry = {1: MARKS.mark(1), 20: MARKS.mark(2)}.get(number, f"old {number}")
        return Answer(200, f'<html><ul><li>{entry}</ul><a rel="next" href="?page={number + 1}">'.encode())

    app.routes["GET /list"] = page
    journey = journeys.read({**JOURNEY, "steps": [ORDER], "effects": [{"name": "seen", "get": "/list"}]})
    player = Player(journey, [app.service()])
    reader = EffectReader(journey.effects[0], player, MARKS)
    reader.awaited = awaited

    assert sorted(await reader.read()) == found
    await player.close()
    assert sum(line.startswith("GET /list") for line in app.lines) == pages


@pytest.mark.parametrize(
    "page",
    [
        pytest.param(lambda at: Answer(200, {"items": ROWS[2 * at : 2 * at + 2]}), id="from 0"),
        pytest.param(lambda at: Answer(200, {"items": ROWS[9 * at :]}), id="only page 0"),
        pytest.param(
            lambda at: Answer(200 if 0 < at < 4 else 400, {"items": ROWS[2 * at - 2 : 2 * at]}), id="400"
        ),
        pytest.param(
            lambda at: Answer(200, {"at": at, "items": ROWS[2 * at - 2 : 2 * at] or None}), id="null"
        ),
        pytest.param(lambda at: Answer(200, {"items": ROWS[2 * at - 2 :][:2]}), id="0 counts from the end"),
    ],
)
@pytest.mark.parametrize("find", ["", "items[].ref"])
async def test_page_numbers_begin_and_end_as_the_server_has_them(
    app: Application, page: Callable[[int], Answer], find: str
) -> None:
    app.routes["GET /list"] = lambda asked: page(int(query_of(asked)["at"]))
    assert await read(app, get="/list?at={page}", find=find) == FOUND


async def readings(app: Application, *changes: Callable[[], object], **effect: Any) -> list[list[int]]:
    """Plays the passes 11, 12 and 13, and reads the effect after each of the `changes`."""
    journey = journeys.read({**JOURNEY, "steps": [ORDER], "effects": [{"name": "seen", **effect}]})
    player = Player(journey, [app.service()])
    reader, found = EffectReader(journey.effects[0], player, MARKS), []
    try:
        for number in (11, 12, 13):
            assert (await player.play(MARKS.mark(number))).ok
        for change in changes or [list]:
            change()
            found.append(sorted(await reader.read()))
    finally:
        await player.close()
    return found


async def test_a_short_id_is_the_whole_value_of_the_selected_field(app: Application) -> None:
    charges = [{"order": order, "cents": 3} for order in (1, "2", 2, 13, "x-3")]
    app.routes["GET /charges"] = lambda asked: Answer(200, charges)
    assert await readings(app, get="/charges", find="[].order", by="id") == [[11, 12, 12]]
    with pytest.raises(Failure, match=r"select only the field with \{id}"):
        await readings(app, get="/charges", by="id")


async def test_a_long_id_is_found_within_an_entry(app: Application) -> None:
    ids = iter(f"0b5e7a10-aa11-4000-8000-00000000000{i}" for i in range(3))
    app.routes["POST /orders"] = lambda asked: Answer(201, {"id": next(ids)})
    charges = [{"for": f"Order 0B5E7A10-AA11-4000-8000-00000000000{i}", "n": 1} for i in (0, 0, 2, 11)]
    app.routes["GET /charges"] = lambda asked: Answer(200, charges)
    assert await readings(app, get="/charges", by="id") == [[11, 11, 13]]


@pytest.mark.parametrize(("charges", "found"), [([1, 2, 2], [11, 12, 13]), ([1, 2], [11, 13])])
async def test_an_id_that_the_server_gives_twice_is_no_duplicate(
    app: Application, charges: list[int], found: list[int]
) -> None:
    ids = iter([1, 2, 2])
    app.routes["POST /orders"] = lambda asked: Answer(201, {"id": next(ids)})
    app.routes["GET /charges"] = lambda asked: Answer(200, charges)
    assert await readings(app, get="/charges", by="id") == [found]


@pytest.mark.parametrize(("find", "is_found"), [("[].order", True), ("[].id", False), ("[].cents", False)])
async def test_an_effect_without_marks_turns_to_the_kept_id(
    app: Application, find: str, is_found: bool
) -> None:
    app.routes["GET /charges"] = lambda asked: Answer(
        200, [{"id": i, "order": i, "cents": 900} for i in range(1, len(app.orders) + 1)]
    )
    effect = {"name": "charged", "get": "/charges", "find": find, "within": "1s"}
    journey = journeys.read({**JOURNEY, "steps": [ORDER], "effects": [effect]})

    assert (await perform(journey, [app.service()])).ok == is_found


async def test_each_pass_can_have_its_own_page(app: Application) -> None:
    pages = {1: Answer(200, MARKS.mark(11)), 2: Answer(404), 3: Answer(200, MARKS.mark(11))}
    for number in pages:
        app.routes[f"GET /orders/{number}"] = lambda asked: pages[int(asked.path[-1])]
    effect = {"get": "/orders/{id}", "times": "at-least-once"}

    assert await readings(app, list, lambda: pages.update({2: Answer(200, MARKS.mark(12))}), **effect) == [
        [11],
        [11, 12],
    ]
    app.orders.clear()
    pages[3] = Answer(503)
    with pytest.raises(Failure, match="status 503"):
        await readings(app, **effect)


async def test_a_pass_without_its_id_is_neither_acknowledged_nor_partial(app: Application) -> None:
    steps = [{**ORDER, "keep": {}}, {"get": "/missing", "keep": {"id": "id"}}]
    stored = {"name": "stored", "get": "/orders", "find": "[].id", "by": "id"}
    journey = journeys.read(
        {
            **JOURNEY,
            "steps": steps,
            "effects": [stored, {"name": "charged", "get": "http://pay.example.test/"}],
        }
    )
    player = Player(journey, [app.service()])
    outcome = await player.play(MARKS.mark(1))
    await player.close()

    assert (app.orders, outcome.acknowledged) == ([MARKS.mark(1)], False)
    assert effect_requirements.required_effects(journey, "shop", player.sites) == [[], []]


@pytest.mark.parametrize(
    ("effects", "message"),
    [
        ([{"by": "token"}], "No step keeps “token”"),
        ([{"get": "/orders/{id}"}], "can't reveal duplicates"),
        ([{"by": "id"}, {"requires": "e0"}], "failed request does not return"),
    ],
)
def test_an_effect_that_would_mislead_is_refused(effects: list[dict[str, str]], message: str) -> None:
    documents = [{"name": f"e{i}", "get": "/orders", **effect} for i, effect in enumerate(effects)]
    with pytest.raises(BadInput, match=message):
        journeys.read({**JOURNEY, "effects": documents})


@pytest.mark.parametrize(
    ("second", "pages"), [(2, [12, 3]), (3, [13, 13])], ids=["newest first", "any order"]
)
async def test_a_list_that_began_with_all_marks_is_then_read_only_one_page_beyond_them(
    app: Application, second: int, pages: list[int]
) -> None:
    def page(asked: Asked) -> Answer:
        number = int(query_of(asked).get("page", 1))
        entry = {1: MARKS.mark(1), second: MARKS.mark(2)}.get(number, f"old {number}")
        return Answer(200, f'<html><ul><li>{entry}</ul><a rel="next" href="?page={number + 1}">'.encode())

    app.routes["GET /list"] = page
    journey = journeys.read({**JOURNEY, "steps": [ORDER], "effects": [{"name": "seen", "get": "/list"}]})
    player = Player(journey, [app.service()])
    reader, asked = EffectReader(journey.effects[0], player, MARKS), []
    for _ in pages:
        app.asked.clear()
        assert sorted(await reader.read()) == [1, 2]
        asked.append(sum(line.startswith("GET /list") for line in app.lines))
    await player.close()

    assert asked == pages


async def test_a_reading_for_one_pass_asks_for_no_other_page_that_it_has_found(app: Application) -> None:
    effect = {"name": "seen", "get": "/orders/{id}", "times": "at-least-once"}
    journey = journeys.read({**JOURNEY, "steps": [ORDER], "effects": [effect]})
    player = Player(journey, [app.service()])
    reader = EffectReader(journey.effects[0], player, MARKS)
    app.routes |= {f"GET /orders/{id}": lambda _: Answer(200, app.orders) for id in (1, 2, 3)}
    for number in (11, 12, 13):
        await player.play(MARKS.mark(number))
        assert sorted(await reader.read([number])) == [*range(11, number + 1)]
    await reader.read()
    await player.close()

    assert [line[-1] for line in app.lines if line.startswith("GET /orders/")][:3] == ["1", "2", "3"]
    assert sum(line.startswith("GET /orders/") for line in app.lines) == 6
