"""Actions on many runs at once: those that were ticked, or all that a filter finds."""

import re
import shutil
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import product
from pathlib import Path

from django.conf import settings
from django.db import transaction
from django.db.models import QuerySet

from apps import sites
from apps.runs import changes
from apps.runs.models import Injection, Label, Run
from apps.runs.scoring import rejudge
from engine.errors import BadInput, Problem, Refused

BATCH_SIZE = 500
MAX_JUDGED = 500  # runs judged again at once; each takes a worker seconds
TAG = re.compile(r"[\w][\w.:/-]{0,49}")
TAG_HELP = "up to 50 letters, digits and . : / -"


@dataclass(frozen=True)
class Kept:
    """A run that is not deleted, and why."""

    run: int
    why: str


def tag_names(text: str) -> list[str]:
    """`weekly, before 2.0` -> the tags in lower case. Raises BadInput."""
    names = sorted({name.lower() for name in re.split(r"[\s,]+", text) if name})
    bad = [name for name in names if not TAG.fullmatch(name)]
    if not names or bad:
        why = f"Invalid tag {bad[0]!r}" if bad else "Enter a tag"
        raise BadInput([Problem("tags", f"{why}: {TAG_HELP}. Separate tags with spaces.")])
    return names


def tag(runs: QuerySet[Run], names: Iterable[str]) -> int:
    """Gives each run these tags; returns the number of runs."""
    names, count = list(names), 0
    for pks in _batches(runs):
        Label.objects.bulk_create(
            [Label(run_id=pk, sort=Label.Sort.TAG, name=name) for pk in pks for name in names],
            ignore_conflicts=True,
        )
        count += len(pks)
    return count


def untag(runs: QuerySet[Run], names: Iterable[str]) -> int:
    names, count = list(names), 0
    for pks in _batches(runs):
        Label.objects.filter(run__in=pks, sort=Label.Sort.TAG, name__in=names).delete()
        count += len(pks)
    return count


def archive(runs: QuerySet[Run], archived: bool = True) -> int:
    count = 0
    for pks in _batches(runs.filter(state=Run.State.DONE)):
        count += Run.objects.filter(pk__in=pks).update(archived=archived)
        changes.reset_comparisons(pks)
    return count


def judge_again(runs: QuerySet[Run], by: str) -> int:
    """Asks workers to judge each run again; returns the number of runs. Raises Refused where there are too many."""
    pks = list(
        runs.filter(state=Run.State.DONE).order_by("pk").values_list("pk", flat=True)[: MAX_JUDGED + 1]
    )
    if len(pks) > MAX_JUDGED:
        raise Refused(f"At most {MAX_JUDGED} runs can be re-analyzed at once.", "Select fewer runs.")
    for pk in pks:
        rejudge.enqueue(pk, by)
    return len(pks)


def delete(runs: QuerySet[Run]) -> tuple[int, list[Kept]]:
    """Deletes the runs that are over, with their rows and files; returns their number, and the runs that stay."""
    kept = [
        Kept(pk, "still active") for pk in runs.exclude(state=Run.State.DONE).values_list("pk", flat=True)
    ]
    unfinished = Injection.objects.filter(run__in=runs, state__in=Injection.UNFINISHED)
    held = set(unfinished.values_list("run_id", flat=True))
    kept += [Kept(pk, "rollback not verified") for pk in sorted(held)]
    gone = 0
    for pks in _batches(runs.filter(state=Run.State.DONE)):
        pks = [pk for pk in pks if pk not in held]
        places = {*Run.objects.filter(pk__in=pks).values_list("site", "attachments__site")}
        with transaction.atomic():
            done = Run.objects.filter(pk__in=pks, state=Run.State.DONE)
            done.prefetch_related("version__experiment", "target").delete()  # the audit log names them
        remove_files(pks)
        for site in sorted({site for pair in places for site in pair} - {None, *sites.here()}):
            sites.tell(site, "runs.remove_files", pks)
        gone += len(pks)
    return gone, kept


def remove_files(pks: Iterable[int]) -> None:
    """Removes the directories of runs from this host; of a symbolic link only the link itself."""
    for folder, pk in product(("runs", "attachments"), pks):
        path = Path(settings.CHAOSBOARD_STATE) / folder / str(int(pk))
        if path.is_symlink():
            path.unlink()
        else:
            shutil.rmtree(path, ignore_errors=True)


def _batches(runs: QuerySet[Run]) -> Iterator[list[int]]:
    """The numbers of the runs, in parts small enough for one statement."""
    pks = list(runs.order_by("pk").values_list("pk", flat=True).distinct())
    for i in range(0, len(pks), BATCH_SIZE):
        yield pks[i : i + BATCH_SIZE]
