import re

import pytest
from django.test import Client


@pytest.mark.parametrize(
    ("address", "current"),
    [
        ("/", ["Overview"]),
        ("/schedules/", ["Experiments", "Schedules"]),
        ("/runs/", ["Runs", "Runs"]),
        ("/assessments/", ["Runs", "Assessments"]),
        ("/consistency/", ["Runs", "Consistency"]),
        ("/findings/", ["Findings", "All", "Open "]),
        ("/services/incidents/", ["Incidents"]),
        ("/runs/retention/", []),
    ],
)
def test_a_page_marks_its_place_and_its_tab(admin_client: Client, address: str, current: list[str]) -> None:
    assert re.findall('aria-current="page">(.*?)<', admin_client.get(address).text) == current


def test_the_list_of_assessments_leads_to_the_address_form(admin_client: Client) -> None:
    (address,) = re.findall('href="([^"]+)">New assessment', admin_client.get("/assessments/").text)
    assert 'id="from-address"' in admin_client.get(address).text
