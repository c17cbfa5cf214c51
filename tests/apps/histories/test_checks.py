"""The consistency checks of runs, beside uploaded histories."""

import pytest

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.histories.models import History
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Target
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories

LOST = {"name": "set", "verdict": "violated", "headline": "1,169 of 1,200 acknowledged writes lost"}
KEPT = {"name": "set", "verdict": "held", "headline": "no write lost"}


def checked(name: str, *checks: dict) -> Run:
    experiment = factories.experiment(factories.target(name), name=name, workload={"set": {}})
    return factories.run(experiment, state="done", verdict="violated", result={"checks": list(checks)})


def upload() -> History:
    return History.objects.create(name="jepsen", filename="history.edn", size=1)


def test_a_run_has_the_verdict_on_its_data_and_a_link_to_it(admin_client) -> None:
    factories.run(state="done")
    assert '/experiments/start/?action=data">Check a service' in admin_client.get("/consistency/").text
    lost = checked("cache", KEPT, LOST)
    checked("slow", KEPT, LOST | {"counted": False})
    checked("aborted")
    shown = admin_client.get("/consistency/?q=cache").text
    assert all(words in shown for words in (LOST["headline"], "Lost writes", f"/runs/{lost.pk}/report/#data"))
    listed = admin_client.get("/api/v1/histories/checks").json()["checks"]
    assert [(row["service"], row["verdict"]) for row in listed] == [
        ("aborted", "unknown"), ("slow", "held"), ("cache", "violated"),
    ]  # fmt: skip


def test_a_failed_run_of_an_assessment_is_listed_with_what_its_journeys_found(admin_client) -> None:
    experiment, twice = factories.experiment(), LOST | {"headline": "27 of 114 orders were charged twice"}
    for verdict, names in (("violated", ["charged"]), ("held", ["charged"]), ("violated", [])):
        involved = [service | {"effects": names} for service in of_services(["orders"])]
        run = factories.run(
            experiment, state="done", trigger="assessment 1", verdict=verdict, involved=involved
        )
        Run.objects.filter(pk=run.pk).update(result={"journeys": [{"effects": [KEPT, twice]}]})
    (row,) = admin_client.get("/consistency/").context["rows"]
    assert (row.verdict, row.headline) == ("violated", twice["headline"])


@pytest.mark.slow
def test_runs_and_uploads_share_their_pages_in_a_constant_number_of_queries(
    admin_client, django_assert_max_num_queries
) -> None:
    oldest, second = checked("cache", LOST), upload()
    for i in range(25):
        checked(f"cache {i}", LOST)
        upload()
    with django_assert_max_num_queries(13):  # six are the list's, and those of the header are cached at times
        assert len(admin_client.get("/consistency/").context["rows"]) == 50
    history, check = admin_client.get("/consistency/?page=2").context["rows"]
    assert (history, check.run) == (second, oldest)


def test_a_team_sees_only_its_own_checks(db) -> None:
    for name in ("blue", "red"):
        checked(name, LOST)
        Target.objects.filter(name=name).update(team=Team.objects.create(name=name))
    History.objects.filter(pk=upload().pk).update(team=Team.objects.get(name="red"))
    teams.set_role(user := factories.user("bert", None), Role.VIEWER, Team.objects.get(name="blue"))
    page = client_of(user).get("/consistency/").context
    assert ([row.run.target.name for row in page["rows"]], page["listing"].total) == (["blue"], 1)
    assert client_of(user).get("/api/v1/histories/checks").json()["total"] == 1
