"""Signs and shares recovery reports, for the pages and the API."""

import orjson

from apps.applications.models import RecoveryShare, SignedReport
from apps.applications.recovery.report import Report
from apps.reports.services import expiry
from engine.errors import BadInput, Problem, Refused
from engine.formats.text import printable

MAX_COMMENT = 2_000  # characters


def sign_report(report: Report, checksum: object, comment: object, by: str) -> SignedReport:
    """Stores the report if it still has the `checksum` of the one that the user has read. Raises BadInput or Refused."""
    if not isinstance(comment, str) or len(comment := comment.replace("\r\n", "\n").strip()) > MAX_COMMENT:
        raise BadInput([Problem("comment", f"Enter a text of at most {MAX_COMMENT:,} characters.")])
    if not checksum:
        raise BadInput([Problem("checksum", "Send the checksum of the report that you have read.")])
    if checksum != report.checksum:
        raise Refused(
            "Not signed: the figures changed after you opened the report.", "Review it, and sign again."
        )
    signature = {
        "entry_id": report.entry,
        "checksum": checksum,
        "signed_by": by,
        "comment": printable(comment),
    }
    sent_twice = SignedReport.objects.filter(**signature).first()
    signed: SignedReport = sent_twice or SignedReport.objects.create(
        first_day=report.period.first,
        last_day=report.period.last,
        document=orjson.dumps(report.document).decode(),
        runs=report.run_numbers,
        **{key: report.document[key] for key in ("application", "environment", "headline")},
        **signature,
    )
    return signed


def share_report(report: Report, days: object, by: str) -> RecoveryShare:
    """Creates a link that shows the report without a login for `days` days. Raises BadInput."""
    link: RecoveryShare = RecoveryShare.objects.create(
        entry_id=report.entry,
        first_day=report.period.first,
        last_day=report.period.last,
        signed=report.signed,
        made_by=by,
        ends_at=expiry(days),
    )
    return link
