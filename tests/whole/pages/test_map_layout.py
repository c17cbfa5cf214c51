"""Each arrow of a service map can be followed: none runs behind a box, or on top of another arrow."""

import math
import random
import re
from itertools import combinations, pairwise, permutations, product
from urllib.parse import urlsplit

import pytest

from engine import ROOT

pytestmark = [pytest.mark.browser, pytest.mark.slow]
ARRANGE = """async ([boxes, arrows, width]) => {
  const { arrange } = await import('/js/maps/graph-layout.js')
  return [arrange(boxes, arrows, width, 26), boxes, arrows]
}"""
BOUTIQUE = {
    "frontend": "ad cart checkout currency productcatalog recommendation shipping",
    "checkout": "cart currency email payment productcatalog shipping",
    "recommendation": "productcatalog",
    "cart": "redis",
}
VOTING = {"nginx": "vote result", "vote": "redis", "result": "db", "worker": "redis db"}
MESH = dict.fromkeys(("web", "admin", "worker"), "db cache queue")


@pytest.fixture
def blank(page):
    """A page that can import the scripts."""
    page.route("**/*", lambda route: route.fulfill(body="<p>", content_type="text/html"))
    page.route(
        "**/*.js", lambda route: route.fulfill(path=f"{ROOT}/static{urlsplit(route.request.url).path}")
    )
    page.goto("http://localhost/")
    return page


def overlaps(box, one, other):
    """Any curve between two points of an arrow stays within the rectangle that they span."""
    return all(
        min(one[axis], other[axis]) < box[axis] + box[side] / 2 - 0.01
        and max(one[axis], other[axis]) > box[axis] - box[side] / 2 + 0.01
        for axis, side in (("x", "width"), ("y", "height"))
    )


@pytest.mark.parametrize("width", [1300, 320])
def test_arrows_run_around_boxes_of_any_size_also_in_cycles(blank, width):
    for dice in map(random.Random, range(20)):
        boxes = [
            {"id": id, "width": dice.randint(90, 300), "height": dice.randint(50, 150)} for id in "abcdefgh"
        ]
        arrows = [{"from": a, "to": b} for a, b in dice.sample(list(permutations("abcdefgh", 2)), 10)]
        size, boxes, arrows = blank.evaluate(ARRANGE, [boxes, arrows, width])
        for arrow in arrows:
            assert not [box for box in boxes for ends in pairwise(arrow["points"]) if overlaps(box, *ends)]
            assert all(
                0 <= p["x"] <= size["width"] and 0 <= p["y"] <= size["height"] for p in arrow["points"]
            )


def look_like_one(piece, other):
    """Whether two straight pieces run side by side, less than 4 pixels apart."""
    for along, across in ("xy", "yx"):
        levels = [point[across] for point in (*piece, *other)]
        (start, end), (other_start, other_end) = (sorted(p[along] for p in ends) for ends in (piece, other))
        if max(levels) - min(levels) < 4 and min(end, other_end) > max(start, other_start):
            return True
    return False


def test_arrows_that_share_a_gap_stay_apart_and_so_do_their_buttons(blank):
    for calls, width in product((BOUTIQUE, VOTING, MESH), (1300, 800, 320)):
        arrows = [{"from": caller, "to": one} for caller, called in calls.items() for one in called.split()]
        names = dict.fromkeys(name for arrow in arrows for name in arrow.values())
        boxes = [{"id": name, "width": 70 + 7 * len(name), "height": 52} for name in names]
        _, _, arrows = blank.evaluate(ARRANGE, [boxes, arrows, width])
        for one, other in combinations(arrows, 2):
            pieces = product(pairwise(one["points"]), pairwise(other["points"]))
            assert not any(look_like_one(*pair) for pair in pieces), (width, one, other)
            assert math.dist(*((a["handle"]["x"], a["handle"]["y"]) for a in (one, other))) >= 24


COVERED_LABELS = """async ([services, width]) => {
  document.body.innerHTML = `<div id="world" style="width: ${width}px"></div><div id="world-told"><i></i></div>`
  document.querySelector('i').dataset.world = JSON.stringify({ services })
  await import(`/js/maps/service-map.js?${width}`)
  const { cy } = document.getElementById('world')._cyreg
  const boxes = cy.nodes('.service').map((box) => box.boundingBox({ includeOverlays: false }))
  return cy.edges('.wrong').map((arrow) => {
    const label = arrow.boundingBox({ includeEdges: false, includeOverlays: false })
    const covers = (box) => box.x1 < label.x2 && label.x1 < box.x2 && box.y1 < label.y2 && label.y1 < box.y2
    return label.w > 0 ? boxes.filter(covers).length : 'no label'
  })
}"""


def test_no_service_covers_the_label_of_an_arrow(blank):
    blank.route(
        re.compile(r"\.mjs$|\.js\?"),
        lambda route: route.fulfill(path=f"{ROOT}/static{urlsplit(route.request.url).path}"),
    )
    needs = {"shop": ["api"], "api": ["cache", "ratings"], "cache": [], "ratings": []}
    strengths = dict.fromkeys(needs["api"], "hard, marked optional")
    shared = {"strengths": strengths, "calls": {}, "cuts": [], "answered": {}, "state": "ok"}
    services = [
        {"id": name, "name": name, "needs": called, "nodes": [{"name": f"{name}1", "up": True}], **shared}
        for name, called in needs.items()
    ]
    for width in (1300, 640, 560, 320):
        assert blank.evaluate(COVERED_LABELS, [services, width]) == [0, 0], width
