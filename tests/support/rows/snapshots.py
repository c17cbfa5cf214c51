"""A dashboard that several cases begin with, where making it anew would take longer than the case."""

import shutil
from pathlib import Path

from django.apps import apps
from django.conf import settings
from django.core.management.color import no_style
from django.db import connection, transaction

MARKERS = "restore-marker*"  # these files stay as they are: a copy of them would count as a restored backup


class Snapshot:
    """All rows, and the state directory, which it copies to `folder`. The test needs transactions of its own."""

    def __init__(self, folder: Path) -> None:
        models = [one for one in apps.get_models(include_auto_created=True) if not one._meta.proxy]
        self._rows = {model: list(model._base_manager.all()) for model in models if model._meta.managed}
        self._files = shutil.copytree(
            settings.CHAOSBOARD_STATE, folder / "state", ignore=shutil.ignore_patterns(MARKERS)
        )

    def restore(self) -> None:
        self._restore_rows()
        self._restore_files()

    def _restore_rows(self) -> None:
        tables = [model._meta.db_table for model in self._rows]
        with transaction.atomic():
            connection.ops.execute_sql_flush(connection.ops.sql_flush(no_style(), tables))
            for model, rows in self._rows.items():
                if rows:  # as `bulk_create`, but `raw`: times of creation and change stay as they are
                    fields = [field for field in model._meta.local_concrete_fields if not field.generated]
                    model._base_manager._insert(rows, fields, raw=True)

    def _restore_files(self) -> None:
        for path in list(settings.CHAOSBOARD_STATE.iterdir()):
            if path.is_dir():
                shutil.rmtree(path)
            elif not path.match(MARKERS):
                path.unlink()
        shutil.copytree(self._files, settings.CHAOSBOARD_STATE, dirs_exist_ok=True)
