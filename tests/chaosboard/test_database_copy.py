"""A board moves from SQLite to a real PostgreSQL with all its rows."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from engine import state
from tests.support.dashboard.board import tables
from tests.support.dashboard.deployment import Deployment
from tests.support.databases.postgres import empty_database

pytestmark = pytest.mark.systems


@pytest.fixture
def laptop(tmp_path: Path) -> Deployment:
    shutil.copy(tables(), tmp_path / "db.sqlite3")
    return Deployment(tmp_path, f"sqlite:///{tmp_path}/db.sqlite3", "")


def rows(board: Deployment) -> Any:
    return json.loads(board.manage("dumpdata", "--all", "--skip-checks").stdout)


def test_every_row_is_copied_and_new_ones_can_follow(laptop: Deployment) -> None:
    laptop.run("from tests.support.rows.large_board import fill; fill(3, 20)")
    laptop.manage("user", "anna")
    before = rows(laptop)
    with empty_database() as url:
        copied = laptop.manage("copy_database", url)
        assert copied.returncode == 0, copied.stderr
        moved = Deployment(laptop.logs, url, "")
        assert rows(moved) == before == rows(laptop)
        assert moved.manage("user", "berta").returncode == 0, "numbers go on after the last row"

        again = laptop.manage("copy_database", url)
        assert again.returncode == 1
        assert "The database board is not empty" in again.stderr


def test_what_postgresql_refuses_leaves_its_database_empty(laptop: Deployment) -> None:
    laptop.manage("user", "anna")
    laptop.run("from apps.targets.models import Environment as E; E.objects.create(name='x' * 1000)")
    with empty_database() as url:
        refused = laptop.manage("copy_database", url)
        assert refused.stderr.startswith("CommandError: Nothing was copied: value too long")
        assert not [row for row in rows(Deployment(laptop.logs, url, "")) if row["model"] == "auth.user"]


def test_a_running_board_is_not_copied(laptop: Deployment) -> None:
    with state.lock(laptop.state / state.BOARD_LOCK, "web", shared=True):
        refused = laptop.manage("copy_database", "postgres://127.0.0.1/board")
    assert "chaosboard is running. Stop it first" in refused.stderr
