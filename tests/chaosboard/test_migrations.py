"""During an upgrade two versions work on the same tables: see “Migrations” in tests/promises/README.md."""

from collections.abc import Iterator

import pytest
from django.db.migrations import AddField, RenameField, RenameModel
from django.db.migrations.loader import MigrationLoader
from django.db.migrations.operations.base import Operation
from django.db.models import NOT_PROVIDED

from engine import ROOT


def operations() -> Iterator[tuple[str, Operation]]:
    """Those of the board's own migrations that change existing tables."""
    for (app, name), migration in MigrationLoader(None).disk_migrations.items():
        if migration.initial is not True and (ROOT / "apps" / app / "migrations").exists():
            yield from ((f"{app}.{name}", operation) for operation in migration.operations)


def breaks_the_version_before(operation: Operation) -> bool:
    """It inserts rows without columns that it does not know, and reads those that it knows."""
    if isinstance(operation, AddField):
        field = operation.field
        return not (field.null or field.many_to_many or field.db_default is not NOT_PROVIDED)
    return isinstance(operation, RenameField | RenameModel)


def test_no_migration_breaks_the_version_before_it() -> None:
    assert [name for name, operation in operations() if breaks_the_version_before(operation)] == []


@pytest.mark.parametrize(
    ("app", "model", "last"), [("runs", "run", "result"), ("assessments", "assessment", "report")]
)
def test_the_largest_column_stays_the_last(app: str, model: str, last: str) -> None:
    """Else SQLite reads it for each row that a list looks at. After a new column, add the operation `StoreLast`."""
    assert [*MigrationLoader(None).project_state().models[app, model].fields][-1] == last
