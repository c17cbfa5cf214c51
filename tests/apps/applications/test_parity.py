"""The terminal, `manage assess`, the API and the page have the same options and exports."""

import inspect
import json
import os
import re
import subprocess
import sys
import time
from argparse import ArgumentParser
from contextlib import closing
from dataclasses import fields
from pathlib import Path

import pytest
from django.core.management import load_command_class
from django.urls import reverse

from apps.assessments import services, views
from apps.assessments.models import Assessment
from apps.assessments.page_parts.files import FILES
from chaosboard.api import assessments as api
from engine import ROOT
from engine import state as files
from engine.assessment import Options, Plan, Try
from engine.assessment.commands.handover import Origin
from engine.judge import judge
from engine.run.commands import assess_arguments
from engine.run.commands.assess_file import Journal
from tests.apps.applications.test_terminal import ABOUT, write_run
from tests.apps.assessments.test_doors import status_of as status_of
from tests.support.rows.stored_assessments import CACHE_DOWN, perform

# For these, the dashboard has an operation of the API and an address of its pages.
OPERATIONS = {
    "dry_run": ("get", "/services/{pk}/assess", "assessments:plan"),
    "resume": ("post", "/assessments/{pk}/resume", "assessments:resume"),
    "continue": ("post", "/assessments/{pk}/continue", "assessments:continue"),
    "verify": ("post", "/findings/{pk}/again", "assessments:again"),
    "baseline": ("post", "/assessments/{pk}/report/{form}", "assessments:detail"),
    "stateless": ("put", "/services/{pk}", "assessments:mark_stateless"),
    "ssh": ("put", "/services/{pk}", "targets:access"),
    "context": ("put", "/services/{pk}", "targets:edit"),
    "image": ("put", "/services/{pk}", "targets:edit"),
}
OF_THE_PROCESS = {"verbose", "yes", "wait"}  # what the command prints, asks, and how long it stays


def options_of(add_arguments):
    add_arguments(parser := ArgumentParser(add_help=False))
    return {flag[2:].replace("-", "_") for action in parser._actions for flag in action.option_strings}


def text_of(pdf):
    return " ".join(subprocess.check_output(["pdftotext", pdf, "-"], text=True).split())


def test_each_option_and_export_is_in_the_terminal_and_in_the_dashboard(admin_client):
    terminal = options_of(assess_arguments.add_arguments)
    of_manage = options_of(load_command_class("chaosboard", "assess").add_arguments)
    assert of_manage == terminal | {"confirm", "ask_password"}
    paths = admin_client.get("/api/v1/openapi.json").json()["paths"]
    body = paths["/api/v1/services/{pk}/assess"]["post"]["requestBody"]["content"]["application/json"]
    of_api = set(body["schema"]["properties"]) - {"confirm"}
    assert terminal == {*of_api, *FILES, *OPERATIONS, *OF_THE_PROCESS}
    assert set(api.Previewed.model_fields) == of_api - {"version"}
    of_page = set(re.findall(r'name="(\w+)"', Path(ROOT, "templates/assessments/plan.html").read_text()))
    assert of_page - {"confirm"} == of_api - {"changed"}  # a budget selects it
    assert all(f'"{name}"' in inspect.getsource(views.plan) for name in of_page)
    for method, path, page in OPERATIONS.values():
        assert method in paths[f"/api/v1{path}"]
        assert reverse(page, args=[1])
    assert of_api - {"changed", "version"} <= {field.name for field in fields(Options)}


def test_the_api_and_the_page_take_a_version_and_test_only_what_has_changed(shop, admin_client):
    def post(**body):
        return admin_client.post(f"/api/v1/services/{shop.pk}/assess", body, "application/json")

    page = reverse("assessments:plan", args=[shop.pk])
    assert "Test all calls first" in post(changed=True).json()["error"]
    assert "Test all calls first" in admin_client.post(page, {"budget": "0s"}).text
    for wrong in ({"budget": "2m"}, {"changed": "yes"}, {"version": 2}, {"version": "a\nb"}):
        assert post(**wrong).json()["problems"][0]["where"] in wrong
    assert post(version=" 1.0 ").json()["target_version"] == "1.0"
    full = perform(Assessment.objects.get())
    assert post(changed=True, budget="2").json()["problems"][0]["where"] == "budget"
    assert post(changed=True).json()["steps"] < full.steps
    perform(Assessment.objects.first())
    admin_client.post(page, {"budget": "2m", "version": "1.1"})
    latest = Assessment.objects.first()
    assert (latest.plan["budget"], latest.target_version) == (120, "1.1")
    assert '<property name="version" value="1.1" />' in FILES["junit"].content(latest)


@pytest.mark.systems
def test_the_command_continues_a_stored_assessment_and_writes_its_pdf(shop, status_of, tmp_path, capsys):
    partial = perform(services.begin(shop, CACHE_DOWN, by="ada"))
    assert status_of({}, "default/shop", "--continue", "--pdf", tmp_path / "shop.pdf") == 0
    assert Assessment.objects.get().steps_done > partial.steps_done
    assert f"Assessment {partial.pk} · default" in text_of(tmp_path / "shop.pdf")
    assert status_of({}, "shop", "--context", "other") == 3
    assert f"/services/{shop.pk}/edit/" in capsys.readouterr().err


@pytest.mark.systems
def test_the_terminal_writes_the_pdf_without_a_dashboard(tmp_path):
    state, file, pdf = tmp_path / "state", tmp_path / "app.yaml", tmp_path / "shop.pdf"
    node = {"address": "127.0.0.1:1", "driver": {"memory": {}}}
    file.write_text(json.dumps({"targets": [{"name": "shop", "kind": "memory", "nodes": [node]}]}))
    state.mkdir(mode=0o700)
    with closing(Journal(state, file)) as journal:
        journal.begin(Plan.from_dict(ABOUT["plan"]), Origin(time.time(), "ada", Options(), "1.4.2"))
        for name, step in ABOUT["steps"].items():
            write_run(state, name)
            journal.add(Try(step, name, judge(state / "runs" / name)))
    code = "import sys; from chaosboard.command import main; sys.exit(main())"
    command = [sys.executable, "-c", code, "assess", file, "--resume", "--pdf", pdf]
    environ = os.environ | {"CHAOSBOARD_STATE": str(state), "DATABASE_URL": "postgres://127.0.0.1:1/none"}
    done = subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, text=True)
    assert done.returncode == 1, done.stderr
    for part in ("version 1.4.2", "by ada", "Single point of failure", "Journey "):  # the last is in a chart
        assert part in text_of(pdf)
    assert not files.has_dashboard(state)
