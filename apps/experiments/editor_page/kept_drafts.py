"""Unsaved changes in the editor. Each user has a draft for each address, so no draft replaces what another link opens."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from django.db.models import QuerySet
from django.http import HttpRequest, QueryDict
from django.utils import timezone

from apps.experiments.models import Experiment, KeptDraft
from engine import credentials
from engine.errors import Refused

LIFETIME = timedelta(days=7)
MAX_DRAFTS = 20  # for each user


@dataclass(frozen=True)
class Found:
    address: str
    edited_at: datetime
    fields: QueryDict
    is_elsewhere: bool  # it was written at another address of this editor
    is_outdated: bool  # a newer version of the experiment was saved since

    @property
    def opens_by_itself(self) -> bool:
        return not (self.is_elsewhere or self.is_outdated)


def find_draft(request: HttpRequest, experiment: Experiment | None, address: str) -> Found | None:
    """Returns the user's draft at `address`, or else their latest one under the same path."""
    rows = _drafts_of_user(request).filter(address__startswith=address.partition("?")[0]).exclude(sealed="")
    rows = rows.filter(edited_at__gt=timezone.now() - LIFETIME)
    for row in sorted(rows, key=lambda row: row.address != address):
        with suppress(Refused):  # sealed with an earlier key
            fields = QueryDict(credentials.reveal(row.sealed))
            is_outdated = experiment is not None and fields.get("version") != str(experiment.newest_number)
            if row.address == address or "untouched" not in fields:
                return Found(row.address, row.edited_at, fields, row.address != address, is_outdated)
    return None


def save_draft(request: HttpRequest) -> None:
    """Stores the posted fields. All are sealed, since unfinished YAML may have a secret anywhere."""
    fields, edited_at = request.POST.copy(), timezone.now()
    fields.pop("csrfmiddlewaretoken", None)
    with suppress(ValueError, OverflowError, OSError):
        edited_at = min(edited_at, datetime.fromtimestamp(float(request.POST.get("edited_at", "")), UTC))
    _store_unless_newer(request, credentials.seal(fields.urlencode()), edited_at)


def discard_draft(request: HttpRequest) -> None:
    """Empties the draft. The row stays, so that a change that is still on its way can't bring it back."""
    _store_unless_newer(request, "", timezone.now())


def _store_unless_newer(request: HttpRequest, sealed: str, edited_at: datetime) -> None:
    """Stores the draft unless a later edit has overtaken this request, and deletes old drafts."""
    values = {"sealed": sealed, "edited_at": edited_at}
    address = request.get_full_path()[: KeptDraft.MAX_ADDRESS]
    assert request.user.is_authenticated
    row, is_new = KeptDraft.objects.get_or_create(values, user=request.user, address=address)
    if is_new:
        surplus = list(_drafts_of_user(request).values_list("pk", flat=True)[MAX_DRAFTS:])
        KeptDraft.objects.filter(pk__in=surplus).delete()
        KeptDraft.objects.filter(edited_at__lte=timezone.now() - LIFETIME).delete()
    else:
        KeptDraft.objects.filter(pk=row.pk, edited_at__lt=edited_at).update(**values)


def _drafts_of_user(request: HttpRequest) -> QuerySet[KeptDraft]:
    assert request.user.is_authenticated
    return KeptDraft.objects.filter(user=request.user).order_by("-edited_at")
