"""What the editor tells a newcomer: titles, warnings, and each error once."""

import os
import re
import subprocess

import pytest
from django.test import Client

from apps.experiments.services import save_experiment
from engine.inspection import catalogue
from tests.apps.experiments.conftest import kill_document, make_target
from tests.apps.experiments.test_pages import ADD, DRAW, PREVIEW, drawn, fields_of

pytestmark = pytest.mark.usefixtures("orders")


def test_faults_are_grouped_by_title_and_workloads_are_described(ada: Client) -> None:
    page = ada.get(ADD).text
    assert re.findall('<optgroup label="(.*?)"', page)[:3] == ["Common", "Processes", "Network"]
    titles = re.findall(r'data-title="(.*?)(?: \(outgoing calls only\))?"', page)
    assert titles[:3] == ["Kill", "Latency", "Partition"]
    assert sorted(titles) == sorted({fault.title for fault in catalogue.entries("faults")})
    assert "<dt>Lost writes</dt><dd>Add numbers to a set" in page
    assert "availability ≥ 99% outside faults" in page


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "warning"),
    [
        ({}, ""),
        ({"step-0-for": "10h"}, "Kill lasts 10 h"),
        ({"step-0-for": "3s"}, "whole 3 s fault"),
        ({"expect_users_recover_within": "", "expect_recover_within": "30s"}, "limit of 30 s"),
        ({"step-0-for": "3s", "expect_impact": "slower"}, ""),
        ({"step-0-for": "3s", "expect_alert_within": "2s"}, ""),
        ({"step-0-for": "3s", "expect_impact": "down"}, "limit of 5 s"),
        ({"step-0-for": "3s", "expect_availability_during_faults": "90%"}, ""),
        ({"step-0-for": "3s", "expect_availability": "0%"}, "limit of 5 s"),
        ({"expect_users_recover_within": ""}, "Set a recovery limit"),
        ({"expect_users_recover_within": "", "expect_users_recover_after_rollback": "5s"}, ""),
    ],
)
def test_long_faults_and_lax_limits_get_a_warning(ada: Client, changes: dict[str, str], warning: str) -> None:
    page = ada.post(PREVIEW, drawn(ada) | {"name": "x"} | changes).text
    assert warning in "".join(re.findall('<li class="warning">(.*?)</li>', page))
    assert (">Valid<" in page) == (not warning)


def test_limits_for_users_have_fields_and_are_in_the_plan(ada: Client) -> None:
    times = {"users_recover_within": "3s", "users_recover_after_rollback": "1s"}
    limits = {"impact": "slower", "users_p99": "<= 2s", **times}
    experiment = save_experiment(kill_document(expect=limits), by="ada")
    address = f"/experiments/{experiment.pk}/edit/"
    fields = drawn(ada, address)
    assert {key: fields[f"expect_{key}"] for key in limits} == limits
    assert "Pass if users get no errors" in ada.post(address, fields, follow=True).text
    assert experiment.versions.count() == 1


def test_faults_that_need_root_are_offered_only_to_root(ada: Client) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as node:
        make_target("web", kind="http", control="process", control_params={"pid": node.pid})
        disabled = re.findall('<option value="([^"]+)" disabled', ada.get(f"{ADD}?target=web").text)
    need_root = {"latency", "hang", "full-disk"}
    assert need_root & {*disabled} == (need_root if os.geteuid() else set())


@pytest.mark.slow
def test_a_fault_for_outgoing_calls_begins_with_a_dependency(ada: Client) -> None:
    web = make_target("web", kind="http", control="process", control_params={"match": f"no {os.getpid()}"})
    web.depends_on.add(make_target("cache"))
    page = ada.post(DRAW, drawn(ada, f"{ADD}?target=web") | {"step-0-fault": "http-delay"}).text
    assert ">HTTP delay (outgoing calls only)<" in page
    assert "Delay its calls to:" in page
    assert fields_of(page)["step-0-http-delay-to"] == "cache"


def test_a_refused_fault_has_one_error_and_is_on_the_timeline(ada: Client) -> None:
    make_target("web", kind="http", control="", control_params={})
    page = ada.post(PREVIEW, drawn(ada, f"{ADD}?target=web") | {"step-0-fault": "pause"}).text
    assert "1 to fix" in page
    assert "<title>Pause, 10 s to 20 s</title>" in page
