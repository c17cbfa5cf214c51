"""Uploaded files stay at the site that received them, and are downloaded and deleted from any site."""

import shutil
from collections.abc import Iterator
from pathlib import Path

from celery import shared_task
from django.conf import settings
from django.http import Http404, StreamingHttpResponse
from django.utils.http import content_disposition_header

from apps import sites
from engine.errors import Refused

FOLDERS = ("attachments", "histories")  # of the state directory; its other files never leave the host
CHUNK_SIZE = 2**20  # bytes


def download(
    site: str, file: Path, name: str = "", content_type: str = "application/octet-stream"
) -> StreamingHttpResponse:
    """The file, which a browser saves if it has a `name`. Raises Http404, or Unreachable while its site is off."""
    path = str(file.relative_to(settings.CHAOSBOARD_STATE))
    if (length := sites.ask(site, size, path)) is None:
        raise Http404
    chunks: Iterator[bytes] = (sites.ask(site, read, path, at) for at in range(0, length, CHUNK_SIZE))
    response = StreamingHttpResponse(chunks, content_type=content_type, headers={"Content-Length": length})
    if name:
        response["Content-Disposition"] = content_disposition_header(True, name)
    return response


def delete(site: str, file: Path) -> None:
    """Deletes a file or directory; a site that is off does so when it is back."""
    path = str(file.relative_to(settings.CHAOSBOARD_STATE))
    if site in sites.here():
        remove(path)
    else:
        sites.tell(site, remove.name, path)


@shared_task(name="uploads.size")
def size(path: str) -> int | None:
    file = _file(path)
    return file.stat().st_size if file.is_file() else None


@shared_task(name="uploads.read")
def read(path: str, at: int) -> bytes:
    with _file(path).open("rb") as file:
        file.seek(at)
        return file.read(CHUNK_SIZE)


@shared_task(name="uploads.remove")
def remove(path: str) -> None:
    file = _file(path)
    if file.is_dir():
        shutil.rmtree(file, ignore_errors=True)
    else:
        file.unlink(missing_ok=True)


def _file(path: str) -> Path:
    parts = Path(path).parts
    if len(parts) < 2 or parts[0] not in FOLDERS or ".." in parts:
        raise Refused(f"{path} is not an uploaded file.")
    return Path(settings.CHAOSBOARD_STATE, path)
