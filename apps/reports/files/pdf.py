"""A report as one HTML file that needs no other, and as PDF: the same parts as the page, the same style sheets."""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from django.conf import settings
from django.template.loader import render_to_string
from django.utils.safestring import mark_safe

from apps.reports.files.rendering.process import MissingLibrary, Renderer, use_renderer
from engine.errors import Refused
from engine.lab import fetching, programs
from engine.lab.fetching import apt
from engine.runtime import venv

STATIC = settings.BASE_DIR / "static"
SHEETS = (
    "css/tokens.css",
    "css/app.css",
    "css/tabs.css",
    "css/run.css",
    "css/story.css",
    "css/report.css",
    "css/evidence.css",
    "css/calls.css",
)
DRAWINGS = ("css/story.css", "css/report.css")
FACE = re.compile(r"@font-face\s*{[^}]*}\s*|@import[^;]*;\s*")
LIGHT = re.compile(r"light-dark\(\s*((?:[^(),]|\([^()]*\))+),\s*(?:[^()]|\([^()]*\))+\)")
MIX = re.compile(r"color-mix\(in srgb, (var\([^)]*\)) [^()]*(?:var\([^)]*\))?[^()]*\)")
# Grids within grids are laid out again and again: on paper one thing follows the other.
LAID_OUT = """
:root { font-size: 10.5px; }
.paper { font-size: 1rem; }
.stack, .halves, .told, .lanes .lane { display: block; }
.stack > *, .halves > * { margin: 0 0 10px; }
.impacts, .impacts > div { display: block; }
.impacts > div { position: relative; padding: 3px 0 3px 8.3em; min-height: 1.8em; margin: 3px 0; break-inside: avoid; }
.impacts .pill { position: absolute; left: 0; top: 0; }
tr:has(.impacts > div + div + div + div) { break-inside: auto; }
dl.facts { grid-template-columns: 2fr 3fr; }
.lanes .who { display: block; text-align: left; padding: 6px 0 0; }
.pill { display: inline-block; }
.pill::before { display: inline-block; margin-right: 5px; }
.run-page .page-head { display: block; }
.paper-head svg { display: none; }
.timeline { --before: 100px; --after: 100px; }
.track-name, .track-note { width: 92px; }
.drawn-card, .every { break-inside: auto; }
table.grid tbody th { min-width: 0; }
.every table { table-layout: fixed; }
.every td.num { white-space: normal; overflow-wrap: anywhere; }
.every td { padding-top: 2px !important; padding-bottom: 2px !important; }
"""
_CUT_SHORT = """
.paper .card { break-inside: auto; }
@page { @bottom-right { content: counter(page); } }
@page :nth(%d) { @bottom-right { content: "The export “PDF (full evidence)” has everything else."; } }
"""
WITHOUT = "Can't create PDF: Pango is missing. Install libpango."
REMEDY = "Install libpango-1.0-0 and libpangoft2-1.0-0 (Debian), pango (Fedora, Homebrew), or print the page."
PENDING = {
    venv.IN_PROGRESS: "",
    venv.SIGN_IN: "Ask a signed-in user to export a PDF first, or print the page.",
}  # remedies


def as_html(context: dict[str, object]) -> str:
    """In the reader's colours, light or dark."""
    return render_to_string(
        "reports/standalone.html", {**context, "paper": True, "style": mark_safe(style())}
    )


def as_pdf(context: dict[str, object]) -> bytes:
    """A4, light; raises Refused where the machine lacks the libraries that lay text out."""
    return render_pdf("reports/standalone.html", context)


def render_pdf(template: str, context: dict[str, object], more_style: str = "") -> bytes:
    """Raises Refused as `as_pdf` does, and if the renderer fails. Raises Busy if too many PDFs are waiting."""
    with _open_renderer() as renderer:
        _lay_out(renderer, template, context, more_style)
        return renderer.write_pdf()


def first_pages(template: str, context: dict[str, object], most: int) -> bytes:
    """A PDF of at most so many pages. If there would be more, the last one says that."""
    with _open_renderer() as renderer:
        if _lay_out(renderer, template, context) > most:
            _lay_out(renderer, template, context, _CUT_SHORT % most)
        return renderer.write_pdf(most)


def render_first_that_fits(
    template: str, contexts: Iterable[dict[str, object]], more_style: str, most: int
) -> bytes:
    """Returns the PDF of the first context that needs at most so many pages before its appendix, or of the last."""
    with _open_renderer() as renderer:
        for context in contexts:
            if _lay_out(renderer, template, context, more_style) <= most:
                break
        return renderer.write_pdf()


def _lay_out(renderer: Renderer, template: str, context: dict[str, object], more_style: str = "") -> int:
    """The template gets a blank `style`, so that it links no style sheets."""
    html = render_to_string(template, {**context, "paper": True, "style": " "})
    return renderer.lay_out(html, _style_on_paper(more_style), drawing_style())


@contextmanager
def _open_renderer() -> Iterator[Renderer]:
    """Installs what the renderer needs, if it may."""
    if why := venv.provide("weasyprint", "WeasyPrint for PDF reports", lambda: find_spec("weasyprint")):
        remedy = PENDING.get(why, "Run `make install`, or print the page.")
        if venv.is_small_image():
            remedy = f"{venv.FULL_IMAGE} Or print the page."
        raise Refused(f"Can't create PDF: WeasyPrint is not installed. {why}", remedy)
    why_no_pango = _fetch_pango()
    try:
        with use_renderer(_folder_of_fetched_pango()) as renderer:
            yield renderer
    except MissingLibrary as error:
        if why_no_pango in PENDING:
            raise Refused(
                f"Can't create PDF: Pango is missing. {why_no_pango}", PENDING[why_no_pango]
            ) from None
        raise Refused(f"{WITHOUT} ({why_no_pango or error})", REMEDY) from None


def _fetch_pango() -> str:
    """Returns why that failed, or ""."""
    if programs.PANGO.find() or not apt.available():
        return ""

    def fetch() -> str:
        return fetching.fetch([programs.PANGO], programs.folder(), venv.say).get(programs.PANGO, "")

    return venv.perform(programs.PANGO.package, "Pango for PDF reports", fetch)


def _folder_of_fetched_pango() -> str:
    """Pango that was fetched without root is not where the dynamic linker looks."""
    library = Path(programs.PANGO.find() or "/")
    return next((str(folder) for folder in library.parents if folder.name == programs.PANGO.package), "")


@cache
def style() -> str:
    """All style sheets of the page in one text, without the fonts that lie beside them."""
    return "".join(FACE.sub("", (STATIC / name).read_text(encoding="utf-8")) for name in SHEETS)


def _light(css: str) -> str:
    """The light colours, in words that any renderer of CSS knows."""
    return MIX.sub(r"\1", LIGHT.sub(r"\1", css))


@cache
def _style_on_paper(more_style: str) -> str:
    """The style sheets without what the renderer would work out again for each element."""
    css = _light(style() + LAID_OUT + more_style).replace("*, *::before, *::after", "*")
    css = re.sub(r"::(?:before|after)[^{}]*{", r"\g<0> box-sizing: border-box;", css)
    constants = {name: value for name, value in _tokens().items() if len(re.findall(f"{name}:", css)) == 1}
    return re.sub(r"var\((--[\w-]+)\)", lambda match: constants.get(match[1], match[0]), css)


def _tokens() -> dict[str, str]:
    css = _light((STATIC / "css/tokens.css").read_text(encoding="utf-8"))
    return dict(re.findall(r"(--[\w-]+):\s*([^;]+);", css))


@cache
def drawing_style() -> str:
    """What a drawing wears where it does not see the page's style sheet: within it, and with plain colours."""
    colours = _tokens()
    sheets = [
        re.split(r"@(?:media|page)", (STATIC / name).read_text(encoding="utf-8"))[0] for name in DRAWINGS
    ]
    css = re.sub(r"/\*.*?\*/", "", _light("".join(sheets)), flags=re.S)
    rules = re.findall(r"([^{}]+){([^{}]*(?:fill|stroke|stop-color|font-size)[^{}]*)}", css)
    own = "".join(
        f"{re.sub(r'[.](?:lanes|circle|drawn|status) ', '', selector.strip())} {{{body}}}\n"
        for selector, body in rules
        if ":" not in selector
    )
    return re.sub(r"var\((--[\w-]+)\)", lambda match: colours[match[1]], own) + ON_PAPER


# A pattern of another drawing is not seen either.
ON_PAPER = """
text { font-family: Inter, sans-serif; font-size: 12px; stroke: none !important; }
text.if-wide { display: none; }
text.if-narrow, text.on-bracket { font-size: 10px; }
text.time { font-size: 9px; }
.band rect { fill: #efebff; }
.bar.info rect { fill: #c98500; fill-opacity: 0.5; }
"""
