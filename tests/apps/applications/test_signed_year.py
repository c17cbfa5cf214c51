"""A signed report stays identical through a generated year of renames, new objectives, runs and deletions."""

from datetime import date, timedelta
from random import Random

import pytest

from apps.applications.recovery.files import FILES
from apps.applications.recovery.report import Report
from apps.applications.recovery.services import sign_report
from apps.hours.periods import Period
from apps.runs.models import Run
from apps.targets.models import Target
from apps.targets.services import save_target
from tests.apps.applications.test_recovery_report import text_of_pdf
from tests.support.rows import year
from tests.support.rows.clock import moved_clock

pytestmark = pytest.mark.slow
FIRST_HALF = Period(date(2025, 1, 1), date(2025, 6, 30))
SIGNED_AT = year.START + timedelta(days=100, hours=20)  # within the period, whose figures still change


def contents(report):
    files = {form: file.write(report, False) for form, file in FILES.items()}
    return files | {"csv": b"".join(files["csv"]), "pdf": text_of_pdf(files["pdf"])}


@pytest.mark.systems
def test_a_signed_report_is_identical_at_the_end_of_the_year(shop):
    with moved_clock(year.START) as clock:
        team = year.Team(shop, clock, Random(0))
        plan, signed = team.plan_year(6), None
        for moment, act in plan:
            if signed is None and moment > SIGNED_AT:
                report = Report.from_present_figures(shop, FIRST_HALF)
                signed = sign_report(report, report.checksum, "Reviewed", "cy")  # who is deleted later
                before = contents(Report.from_signed(signed))
                stored = set(Run.objects.filter(pk__in=signed.runs).values_list("pk", flat=True))
            with clock.at(moment):
                team.now = moment
                act()
    entry = Target.objects.get(pk=shop.pk)
    save_target(entry.to_engine().to_dict() | {"name": "store"}, by="ada", instance=entry)
    signed.refresh_from_db()
    assert contents(Report.from_signed(signed)) == before
    assert Report.from_present_figures(entry, FIRST_HALF).checksum != signed.checksum
    assert "cy signed this report" in before["pdf"]
    assert "Recovery time of each run" in before["pdf"]
    assert stored
    assert stored <= set(Run.objects.values_list("pk", flat=True))
    assert Run.objects.count() < sum(note["what"] == "run" for note in team.diary)
