"""Lays out pages with WeasyPrint. Only the renderer's process imports this module."""

import logging
from collections.abc import Callable
from typing import Any

from weasyprint import CSS, HTML
from weasyprint.text.fonts import FontConfiguration
from weasyprint.urls import URLFetcher

from apps.reports.files.rendering import styles
from engine.runtime.installation import FILES

FONTS = FILES / "static" / "vendor" / "inter"
WEIGHTS = (400, 600, 700)  # deriving them from the variable font of the pages takes a third of a second
END = "end-of-document"  # the id of an anchor
APPENDIX = "appendix"  # the id of an element that begins a page
FEW_LINES = 160  # pixels from the top edge of a page
TIGHTER = "@page { margin: 8mm 13mm 10mm; } :root { font-size: 9.6px; }"


class Typesetter(logging.Handler):
    """Keeps the latest layout. It learns from WeasyPrint's log when a page begins, and tells `on_page`."""

    def __init__(self, on_page: Callable[[int], None]) -> None:
        super().__init__()
        self._on_page = on_page
        self._document: Any = None
        self._fonts = _load_fonts()
        steps = logging.getLogger("weasyprint.progress")
        steps.setLevel(logging.INFO)
        steps.addHandler(self)
        steps.propagate = False

    def emit(self, record: logging.LogRecord) -> None:
        match record.funcName, record.args:
            case "make_all_pages", (int(page),):
                self._on_page(page)

    def lay_out(self, html: str, style: str, drawing_style: str) -> int:
        """Lays out the HTML, and returns the number of pages before the appendix."""
        html = html.replace("</body>", f'<div id="{END}"></div></body>')
        self._document = self._render(html, style, drawing_style)
        if _just_overflows(self._document):
            tighter = self._render(html, style + TIGHTER, drawing_style)
            if len(tighter.pages) == 1:
                self._document = tighter
        pages = self._document.pages
        return next((i for i, page in enumerate(pages) if APPENDIX in page.anchors), len(pages))

    def write_pdf(self, most_pages: int | None) -> bytes:
        document, self._document = self._document, None
        return bytes(document.copy(document.pages[:most_pages]).write_pdf())

    def _render(self, html: str, style: str, drawing_style: str) -> Any:
        fetcher = URLFetcher(allowed_protocols=("data",))  # nothing of this machine, nor of another
        parsed = HTML(string=html, url_fetcher=fetcher)
        styles.insert_styles(parsed.etree_element, style, drawing_style)
        return parsed.render(font_config=self._fonts)


def _load_fonts() -> Any:
    fonts = FontConfiguration()
    for weight in WEIGHTS:
        source = (FONTS / f"inter-latin-{weight}.woff").as_uri()
        face = f'@font-face {{ font-family: "Inter"; src: url("{source}"); font-weight: {weight}; }}'
        CSS(string=face, font_config=fonts)
    return fonts


def _just_overflows(document: Any) -> bool:
    """Returns whether a second page has only a few lines. Longer documents take too long to lay out twice."""
    last = document.pages[-1].anchors
    return len(document.pages) == 2 and APPENDIX not in last and END in last and last[END][1] < FEW_LINES
