"""How often pages and lists ask the database: as often for ten services as for two."""

import pytest
from django.db import connection
from django.test import Client
from django.test.utils import CaptureQueriesContext

from apps.dashboard import board_state, latest
from apps.status import contents
from tests.support.dashboard.pages import EXPORT, MAX_OVERVIEW_QUERIES, OVERVIEWS, of_first_rows
from tests.support.rows import large_board
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db

MAX_QUERIES = 15
# Its journeys, findings, assessment and resources, and for its templates the arrows, its neighbors and their journeys,
# and for its score the tests of its runs
MORE = {"targets:detail": 11}
# Whether a node may run on another host, the services to mark as stateless, and the application's name and objectives
MORE["assessments:plan"] = 9
MORE |= {"experiments:detail": 12, "experiments:edit": 9}  # the present names of the services, and its lists
MORE |= {"assessments:detail": 2, "experiments:templates": 1}  # its links, and the names in the environment
MORE["map"] = 4  # the applications on the page, and which of their assessments count
MORE[EXPORT] = 10  # each kind of row in the file
MORE |= {"targets:delete": 11, "targets:edit": 13}  # each kind of row that can depend on a service
WITH_APPLICATION = (
    "targets:detail",
    "experiments:detail",
    "assessments:detail",
    "runs:detail",
    "runs:report",
)
MORE |= {name: MORE.get(name, 0) + 5 for name in WITH_APPLICATION}  # the map, for the application's name
MORE |= dict.fromkeys(OVERVIEWS, MAX_OVERVIEW_QUERIES - MAX_QUERIES)


def queries(client: Client) -> dict[str, int]:
    """The number of queries of every page and every list of the API, by name."""
    counts = {}
    for name, path in of_first_rows().items():
        client.get(path)  # what is asked once and then kept is not counted
        with CaptureQueriesContext(connection) as captured:
            assert client.get(path).status_code == 200, path
        counts[name] = len(captured)
    return counts


@pytest.mark.slow
def test_no_page_and_no_list_asks_more_often_where_there_are_more_rows(
    admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(latest, "KEPT", 3600)
    monkeypatch.setattr(contents, "KEPT", 3600)
    monkeypatch.setattr(board_state.latest, "_values", {})  # what an earlier test left would still expire
    large_board.fill(2, 8, live=1)
    few = queries(admin_client)
    large_board.fill(8, 40, live=6)
    many = queries(admin_client)
    assert {name: (few[name], count) for name, count in many.items() if count > few[name]} == {}
    assert {name: count for name, count in many.items() if count > MAX_QUERIES + MORE.get(name, 0)} == {}
