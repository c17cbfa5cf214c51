"""Makes the dashboard match a file, through the functions that the pages use.

A first pass is rolled back. It finds all errors and changes without touching a node, and is the whole of a dry run.
The changed nodes are then checked outside a transaction, and a second pass stores everything at once.
"""

from collections.abc import Mapping
from contextlib import ExitStack

from django.db import transaction

from apps.accounts.visibility import forget
from apps.applications.files import applying_list
from apps.applications.files.applying_services import Services
from apps.applications.files.changes import Changes
from apps.rights import By
from apps.targets import hidden, uses
from apps.targets.node_checks.check import release, start
from engine.assessment.lists import file
from engine.formats.text import join

APPLIED = ("name", "target", "targets", "journeys", "connection", *file.NEW_KEYS, *file.SETTINGS)


def apply(
    text: str,
    environ: Mapping[str, str],
    by: By,
    *,
    environment: str = "",
    dry_run: bool = False,
    prune: bool = False,
    allow_unreachable: bool = False,
    force: bool = False,
) -> Changes:
    """Makes the dashboard match the application file `text`, wholly or not at all. `environ` has the values of the file's
    variables. Raises EngineError.

    `prune` also removes what the file lacks. `force` allows changes that break other experiments or schedules.
    """
    described = file.load(text, environ, environment.strip())
    with transaction.atomic():
        tried = _store_file(trial := Changes(described, text, by, prune), force)
        transaction.set_rollback(True)
    forget(hidden.Known)
    tried.refuse_nodes_of_other_environments()
    if dry_run or not trial.made:
        return trial
    with ExitStack() as examined, ExitStack() as started:
        for where, nodes in tried.node_changes:
            with trial.locate_errors(where):
                examined.enter_context(nodes.examined(force=allow_unreachable))
        with transaction.atomic():
            _store_file(changes := Changes(described, text, by, prune), force)
            for where, nodes in tried.node_changes:
                with trial.locate_errors(where):
                    started.callback(release, start(nodes.described, nodes.known))
        started.pop_all()
    return changes


def _store_file(changes: Changes, force: bool) -> Services:
    """Saves the file's services, journeys and tests. Deletes services last, after their tests."""
    if ignored := [f"`{key}`" for key in changes.file.data if key not in APPLIED]:
        changes.notes.append(f"The dashboard does not store {join(ignored)}.")
    services = Services(changes)
    with ExitStack() as unbroken:
        for row in () if force else services.rows.values():
            unbroken.enter_context(uses.refusing_breaks(row))
        services.save()
        forget(hidden.Known)  # which lacks the new services
        services.save_journeys()
        applying_list.save_test_list(changes, services.entry, [*services.rows.values(), *services.lacking])
    services.remove_lacking()
    return services
