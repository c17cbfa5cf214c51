"""What people can do with a report. Pages and the API call these and nothing else."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from pathlib import Path, PurePath

from django.conf import settings
from django.db import transaction
from django.utils import timezone

from apps import uploads
from apps.reports.models import Attachment, Link, Note, Share
from apps.runs.models import Run
from engine.errors import BadInput, Problem, Refused
from engine.state import save_upload, upload_name

DAYS = (1, 90)  # how long a link may last
LETTERS = 20_000  # of a note
FILES = 20  # of a run
ENDINGS = {
    ".csv", ".gif", ".gz", ".jpeg", ".jpg", ".json", ".jsonl", ".log", ".md", ".pcap", ".pdf", ".png", ".txt", ".webp",
    ".xz", ".yaml", ".yml", ".zip", ".zst",
}  # fmt: skip


def share(run: Run, days: object, by: str) -> Share:
    """A new link; raises BadInput."""
    ends_at = expiry(days)
    _over(run)
    return Share.objects.create(run=run, made_by=by, ends_at=ends_at)


def expiry(days: object) -> datetime:
    """Returns the end of a link that lasts so many days. Raises BadInput."""
    try:
        lasting = int(str(days))
    except ValueError:
        lasting = 0
    if not DAYS[0] <= lasting <= DAYS[1]:
        raise BadInput([Problem("days", f"Enter a whole number from {DAYS[0]} to {DAYS[1]}.")])
    return timezone.now() + timedelta(days=lasting)


def take_back(link: Link, by: str) -> bool:
    """False where it was taken back already."""
    open_ = type(link)._default_manager.filter(pk=link.pk, revoked_at=None)
    return bool(open_.update(revoked_at=timezone.now(), revoked_by=by))


def note(run: Run, text: object, kind: object, by: str) -> Note:
    problems = []
    if not isinstance(text, str) or not text.strip():
        problems.append(Problem("text", "is empty"))
    elif len(text) > LETTERS:
        problems.append(Problem("text", f"Use at most {LETTERS:,} characters."))
    if kind not in Note.Kind.values:
        problems.append(Problem("kind", f"must be one of {', '.join(Note.Kind.values)}"))
    if problems:
        raise BadInput(problems)
    return Note.objects.create(run=run, text=str(text).strip(), kind=kind, by=by)


def attach(run: Run, chunks: Iterable[bytes], filename: str, by: str) -> Attachment:
    """Keeps a file beside the report; raises BadInput or Refused, and then nothing is stored."""
    name = upload_name(filename)
    if PurePath(name).suffix.lower() not in ENDINGS:
        raise BadInput(
            [
                Problem(
                    "file",
                    f"File type of {name or 'this file'} not allowed. Use {' '.join(sorted(ENDINGS))}",
                )
            ]
        )
    if run.attachments.count() >= FILES:
        raise Refused(f"This report already has {FILES} files, which is the limit.", "Remove one first.")
    with transaction.atomic():
        row = Attachment.objects.create(run=run, filename=name, size=0, by=by, site=settings.CHAOSBOARD_SITE)
        row.file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        try:
            row.size = _write(row.file, chunks)
            row.save(update_fields=["size"])
        except BaseException:
            row.file.unlink(missing_ok=True)
            raise
    return row


def _write(file: Path, chunks: Iterable[bytes]) -> int:
    return save_upload(
        file,
        chunks,
        most=settings.CHAOSBOARD_ATTACHMENT_LIMIT,
        free=settings.CHAOSBOARD_FREE_DISK,
        remedy="Remove files you don't need.",
    )


def detach(row: Attachment) -> None:
    file = row.file
    row.delete()
    uploads.delete(row.site, file)


def _over(run: Run) -> None:
    if not run.done:
        raise Refused(f"Run {run.pk} is still active.", "Share it after it ends.")
