"""Compare and Changes name a setting that changed, unless it is another team's."""

import pytest

from apps.assessments import _private
from tests.apps.runs.test_changes import result, told
from tests.apps.runs.test_listed_fields import by_api, by_link, read
from tests.apps.runs.test_veil import as_blue, scene
from tests.support.records.results import setting

__all__ = ["as_blue", "scene"]
pytestmark = pytest.mark.django_db


@pytest.fixture
def runs(scene):
    before = [setting("ttl", "20"), setting("fsync", "on"), setting("save", "scarlet", service="shop")]
    after = [setting("ttl", "90"), setting("quorum", "2"), setting("save", "crimson", service="shop")]
    return [
        scene.run(result=result(took, settings=rows), impact="errors")
        for took, rows in ((1.2, before), (11, after))
    ]


def test_a_change_names_the_setting_of_the_target_that_changed_with_it(runs):
    assert told() == [(True, "recovery time rose from 1.20 s to 11.0 s, after ttl changed from 20 to 90")]


def test_compare_lists_the_settings_that_both_runs_have_read(runs, admin_client):
    page = read(admin_client, f"/runs/compare/?runs={runs[0].pk},{runs[1].pk}")
    assert [name for name in ("ttl", "fsync", "quorum", "save") if f"<code>{name}<" in page] == [
        "ttl",
        "save",
    ]


@pytest.mark.slow
def test_the_settings_of_another_team_are_hidden(runs, as_blue):
    pages = read(as_blue, f"/runs/compare/?runs={runs[0].pk},{runs[1].pk}", runs[1].get_absolute_url(), "/")
    for shown in (pages, by_api(as_blue, runs[1]), by_link(runs[1])):
        assert "ttl" in shown
        assert "crimson" not in shown


def test_a_fix_quotes_settings_only_to_those_who_see_the_store():
    stored = {"kind": "lost-writes", "service": "db", "dependency": "db", "text": "", "fix": "now `off`"}
    assert _private.redact_finding(stored, {"shop", "db"}, sees_all=True)["fix"] == stored["fix"]
    assert _private.redact_finding(stored, {"shop"}, sees_all=False)["fix"].startswith("Check that db")
