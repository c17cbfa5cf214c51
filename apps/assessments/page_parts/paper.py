"""An assessment for a manager, as a PDF of two pages or behind a link: what to change first, and what users feel."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from apps.assessments import page, services
from apps.assessments.models import Assessment
from apps.assessments.page_parts import pages, pages_charts, pages_matrix
from apps.reports.files import pdf
from apps.reports.files.rendering.process import take_turn
from engine.assessment import wording
from engine.assessment.result import Report

PAGES = 2
TESTS_PER_PAGE = 20  # the table of a list is never cut, and gets further pages
SHEET = pdf.STATIC / "css" / "assessments.css"
MAX_JOURNEYS = 5  # columns of the matrix
# Findings with a chart, all findings, rows of the matrix and of what was not tested: the first that fits is taken.
SIZES = ((3, 10, 12, 5), (2, 7, 12, 3), (1, 5, 8, 2), (0, 3, 4, 1))
MOST_CHARTS = SIZES[0][0]


def paper_context(assessment: Assessment, charts: int = pages_charts.MAX_CHARTS) -> dict[str, Any]:
    """Returns the context of `paper.html` with all findings and rows."""
    report, cards = services.report_with_resolutions(assessment), pages.finding_cards(assessment, charts)
    return describe_results(assessment, report, cards) | {
        "target": assessment.target,
        "environment": assessment.target.environment.name,
    }


def describe_results(assessment: Assessment, report: Report, cards: Sequence[pages.Card]) -> dict[str, Any]:
    """Returns the part of the PDF's context that also works for an unsaved assessment from a terminal."""
    return {
        **page.failures(assessment, report),
        "assessment": assessment,
        "report": report,
        "summary": report.headline if assessment.finding_id else wording.summary(report),
        "plan": services.plan_of(assessment),
        "severities": Counter(card.finding.severity for card in cards if pages.is_open(card.row)).items(),
        "cards": cards,
        "matrix": pages_matrix.matrix_rows(report, pages.fixed_since(cards)),
    }


@take_turn()
def as_pdf(assessment: Assessment) -> bytes:
    """Returns the assessment as a PDF. Raises Refused if this host can't make one."""
    return fit_into_pdf(paper_context(assessment, MOST_CHARTS))


def fit_into_pdf(shown: dict[str, Any]) -> bytes:
    """Renders the context of `paper.html` as a PDF, leaving out what exceeds the page limit. Raises Refused."""
    report = shown["report"]
    most_pages = PAGES + (round(len(report.tests) / TESTS_PER_PAGE) if report.is_list else 0)
    style = SHEET.read_text(encoding="utf-8")
    return pdf.render_first_that_fits("assessments/paper.html", _shorten_stepwise(shown), style, most_pages)


def _shorten_stepwise(shown: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yields ever shorter versions of the context, one for each entry of `SIZES`."""
    report, cards, matrix = shown["report"], shown["cards"], shown["matrix"]
    worst = sorted(matrix, key=lambda row: -sum(tile.pill == "bad" for tile in row.tiles))
    for charts, findings, rows, untested in SIZES:
        yield shown | {
            "cards": [
                card if i < charts else card._replace(drawing=None) for i, card in enumerate(cards[:findings])
            ],
            "more_cards": len(cards[findings:]),
            "matrix": [row._replace(tiles=row.tiles[:MAX_JOURNEYS]) for row in worst[:rows]],
            "more_rows": len(matrix[rows:]),
            "more_journeys": len(report.journeys[MAX_JOURNEYS:]),
            "most_untested": untested,
            "traced": [call for call in report.calls if call.results],  # an appendix, on pages of its own
        }
