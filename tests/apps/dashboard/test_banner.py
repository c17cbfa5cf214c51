"""Active faults take one banner, which names the most urgent of them."""

import pytest
from selectolax.lexbor import LexborHTMLParser

from tests.support.rows import factories

pytestmark = pytest.mark.django_db


def banner(client, *runs: list[str]) -> str:
    """Each run is given as the states of its faults."""
    for number, states in enumerate(runs):
        run = factories.run(
            factories.experiment(factories.target(f"s{number}"), name=f"e{number}"), state="running"
        )
        for step, state in enumerate(states):
            run.injections.create(step=f"f{step}", node="n1", line=f"fault {number}.{step}", state=state)
    page = LexborHTMLParser(client.get("/services/").text)
    assert "Halt all" in page.css_first(".top").text()
    (only,) = page.css(".banner.hurt")
    return " ".join(only.text().split())


def test_the_faults_of_one_run_share_a_banner_and_its_button(admin_client):
    said = banner(admin_client, ["healing", "active", "active"])
    assert said.startswith("Fault active s0: fault 0.1")
    assert said.endswith("2 more active faults Open run Roll back now")


def test_a_failed_rollback_comes_first_and_the_others_are_counted(admin_client):
    said = banner(admin_client, ["active", "unverified"], ["stuck"])
    assert said.startswith("Rollback failed s1: fault 1.0")
    assert said.endswith("2 more active faults, 1 with a failed or unverified rollback Open active faults")


def test_a_run_with_a_failed_rollback_can_still_roll_back_its_other_faults(admin_client):
    assert banner(admin_client, ["active", "stuck"]).endswith("Roll back now")
