"""Draws the chart of a recovery report as SVG, since a PDF runs no scripts."""

from collections.abc import Iterator
from itertools import groupby

from django.utils.html import format_html, format_html_join
from django.utils.safestring import SafeString

from engine.formats.json_object import Json

WIDTH, HEIGHT = 760, 210
LEFT, RIGHT, BOTTOM = 86, 230, 22  # the margins, which hold the labels
MAX_LETTERS = 33  # of a test's name
DOT, CROSS = "m-1.2 0a1.2 1.2 0 1 0 2.4 0a1.2 1.2 0 1 0 -2.4 0", "m-3.5 -3.5l7 7m0 -7l-7 7"


def draw_chart(chart: Json) -> SafeString:
    shapes = format_html_join("", "{}", ((shape,) for shape in _draw_shapes(chart)))
    return format_html('<svg class="drawn" viewBox="0 0 {} {}">{}</svg>', WIDTH, HEIGHT, shapes)


def _draw_shapes(chart: Json) -> Iterator[SafeString]:
    def x(days: float) -> float:
        return round(LEFT + (WIDTH - LEFT - RIGHT) * days / float(chart["days"]), 1)

    def y(seconds: float) -> float:
        return round((HEIGHT - BOTTOM) * (1 - seconds / float(chart["top"])), 1)

    for tick in chart["y_ticks"]:
        yield _svg_path("rule", f"M{LEFT} {y(tick['y'])}H{WIDTH - RIGHT}")
        yield _svg_label(LEFT - 6, y(tick["y"]), tick["text"], "end")
    for tick in chart["x_ticks"]:
        yield _svg_path("rule", f"M{x(tick['x'])} {y(0)}v6")
        yield _svg_label(x(tick["x"]), HEIGHT - 9, tick["text"])
    for line in chart["limits"]:
        yield _svg_path("trace red again", f"M{x(line['from'])} {y(line['y'])}H{x(line['to'])}")
    for series in reversed(chart["series"]):
        look, points = f"trace {series['tone']}".removesuffix(" muted"), series["points"]
        for has_recovered, own in groupby(points, lambda point: point["has_recovered"]):
            if has_recovered and series["has_line"]:
                yield _svg_path(look, "M" + "L".join(f"{x(point['x'])} {y(point['y'])}" for point in own))
        signs = (
            f"M{x(point['x'])} {y(point['y'])}{CROSS if point['is_failed'] else DOT}" for point in points
        )
        yield _svg_path(look, "".join(signs))
        name, level = series["name"], y(series["label_y"])
        yield _svg_path(look, f"M{WIDTH - RIGHT + 8} {level}h12")
        yield _svg_label(
            WIDTH - RIGHT + 24, level, name if len(name) <= MAX_LETTERS else f"{name[:MAX_LETTERS]}…"
        )


def _svg_path(look: str, steps: str) -> SafeString:
    return format_html('<path class="{}" d="{}"/>', look, steps)


def _svg_label(x: float, y: float, text: str, anchor: str = "start") -> SafeString:
    return format_html('<text class="tick" x="{}" y="{}" text-anchor="{}">{}</text>', x, y + 4, anchor, text)
