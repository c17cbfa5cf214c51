"""Django's `migrate`, which gives an empty database its final tables in one step.

For each step of a migration, Django builds all related models again. The hundred migrations take five seconds that way.
"""

from collections.abc import Sequence
from typing import Any

from django.core.management.commands import migrate
from django.db import connections
from django.db.migrations import Migration, RunPython, SeparateDatabaseAndState
from django.db.migrations.executor import MigrationExecutor
from django.db.migrations.operations.base import Operation
from django.db.migrations.operations.fields import FieldOperation
from django.db.migrations.operations.models import IndexOperation, ModelOperation
from django.db.migrations.state import ProjectState

from chaosboard.supervisor.database import CHECKS

# With one of these options, the caller wants something else than all tables.
STEP_BY_STEP = ("app_label", "fake", "fake_initial", "plan", "run_syncdb", "check_unapplied", "prune")
# The final models show all that the first three did. With any other operation, Django takes each step.
UNDERSTOOD = (ModelOperation, FieldOperation, IndexOperation, RunPython)


class Command(migrate.Command):
    requires_system_checks = list(CHECKS)

    def handle(self, *args: Any, **options: Any) -> None:
        connection = connections[options["database"]]
        is_empty = set(connection.introspection.table_names()) <= {"django_migrations"}
        if is_empty and not any(options[name] for name in STEP_BY_STEP):
            executor = MigrationExecutor(connection)
            if migrations := _migrations_to_apply_at_once(executor):
                _create_tables(executor, migrations)
                if options["verbosity"]:
                    self.stdout.write(f"Applied {len(migrations)} database migrations.")
        super().handle(*args, **options)


def _migrations_to_apply_at_once(executor: MigrationExecutor) -> list[Migration]:
    """Returns all migrations in their order, or none if they must be applied one by one."""
    loader = executor.loader
    if loader.applied_migrations or loader.detect_conflicts():
        return []
    migrations = [migration for migration, _ in executor.migration_plan(loader.graph.leaf_nodes())]
    operations = (operation for migration in migrations for operation in migration.operations)
    return migrations if all(map(_is_understood, operations)) else []


def _is_understood(operation: Operation) -> bool:
    changes_only_models = (
        isinstance(operation, SeparateDatabaseAndState) and not operation.database_operations
    )
    return changes_only_models or isinstance(operation, UNDERSTOOD)


def _create_tables(executor: MigrationExecutor, migrations: Sequence[Migration]) -> None:
    """Creates the final tables in one transaction, and runs the migrations' code, which may add triggers or rows."""
    state = ProjectState(real_apps=executor.loader.unmigrated_apps)
    for migration in migrations:
        migration.mutate_state(state, preserve=False)
    executor.recorder.ensure_schema()
    with executor.connection.schema_editor() as editor:
        for key in state.models:
            model = state.apps.get_model(*key)
            if model._meta.can_migrate(executor.connection):
                editor.create_model(model)
        for migration in migrations:
            for operation in migration.operations:
                if isinstance(operation, RunPython):
                    operation.database_forwards(migration.app_label, editor, state, state)
            executor.record_migration(migration)  # type: ignore[call-arg, arg-type]  # django-stubs has other arguments
