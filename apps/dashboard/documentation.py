"""The pages of docs/, which Sphinx has turned into HTML (`make docs`), in the frame of all pages."""

import json
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from django.contrib.auth.decorators import login_not_required
from django.http import FileResponse, Http404, HttpRequest, HttpResponse
from django.shortcuts import render
from django.views.decorators.http import require_safe

from apps.dashboard import _manual
from engine.formats.json_object import Json
from engine.runtime.installation import FILES

BUILT = FILES / "docs" / "_build"
FIRST = "index"


class Title(NamedTuple):
    name: str
    text: str


@login_not_required
@require_safe
def page(request: HttpRequest, name: str = FIRST) -> HttpResponse:
    if instead := _manual.notice_unless_built(request, (BUILT / f"{FIRST}.fjson").exists):
        return instead
    content = _read(BUILT / f"{name}.fjson")
    # Markdown has no table without headers, and an empty header confuses screen readers.
    body = content["body"].replace('<th class="head"><p></p></th>', "<td></td>")
    context = {"name": name, "title": content["title"], "body": body}
    context |= {"part": content.get("part", ""), "parts": parts()}
    return render(request, "dashboard/docs.html", context)


@login_not_required
@require_safe
def picture(request: HttpRequest, name: str) -> FileResponse:
    if name not in {path.name for path in (BUILT / "_images").glob("*.png")}:
        raise Http404
    return FileResponse((BUILT / "_images" / name).open("rb"), content_type="image/png")


def parts() -> dict[str, list[Title]]:
    """The pages by the part that lists them in index.md. The first page belongs to the first part."""
    first = BUILT / f"{FIRST}.fjson"
    return _parts(first.stat().st_mtime_ns) if first.exists() else {}


@lru_cache(maxsize=1)
def _parts(built_at: int) -> dict[str, list[Title]]:
    """Each page names the next one."""
    found: dict[str, list[Title]] = {}
    name = FIRST
    while name:
        content = _read(BUILT / f"{name}.fjson")
        found.setdefault(content.get("part", ""), []).append(Title(name, content["title"]))
        name = Path((content["next"] or {}).get("link", "")).name
    return found


def _read(file: Path) -> Json:
    try:
        content: Json = json.loads(file.read_text(encoding="utf-8"))
    except OSError:  # also for a name that is too long for a file
        raise Http404 from None
    if "body" not in content:  # a file of Sphinx's own
        raise Http404
    return content
