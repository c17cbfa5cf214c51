"""No arrow of a service map runs behind a box."""

import random
from itertools import pairwise, permutations
from urllib.parse import urlsplit

import pytest

from engine import ROOT

pytestmark = pytest.mark.browser
ARRANGE = """async ([boxes, arrows, width]) => {
  const { arrange } = await import('/js/graph-layout.js')
  return [arrange(boxes, arrows, width), boxes, arrows]
}"""


def overlaps(box, one, other):
    """Any curve between two points of an arrow stays within the rectangle that they span."""
    return all(
        min(one[axis], other[axis]) < box[axis] + box[side] / 2 - 0.01
        and max(one[axis], other[axis]) > box[axis] - box[side] / 2 + 0.01
        for axis, side in (("x", "width"), ("y", "height"))
    )


@pytest.mark.parametrize("width", [1300, 320])
def test_arrows_run_around_boxes_of_any_size_also_in_cycles(page, width):
    page.route("**/*", lambda route: route.fulfill(body="<p>", content_type="text/html"))
    page.route(
        "**/*.js", lambda route: route.fulfill(path=f"{ROOT}/static{urlsplit(route.request.url).path}")
    )
    page.goto("http://localhost/")
    for dice in map(random.Random, range(20)):
        boxes = [
            {"id": id, "width": dice.randint(90, 300), "height": dice.randint(50, 150)} for id in "abcdefgh"
        ]
        arrows = [{"from": a, "to": b} for a, b in dice.sample(list(permutations("abcdefgh", 2)), 10)]
        size, boxes, arrows = page.evaluate(ARRANGE, [boxes, arrows, width])
        for arrow in arrows:
            assert not [box for box in boxes for ends in pairwise(arrow["points"]) if overlaps(box, *ends)]
            assert all(
                0 <= p["x"] <= size["width"] and 0 <= p["y"] <= size["height"] for p in arrow["points"]
            )
