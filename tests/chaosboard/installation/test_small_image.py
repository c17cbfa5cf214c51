"""What deploy/trim.py leaves out of the small image, and what chaosboard says of it there."""

import importlib.util
import re
import runpy
from itertools import pairwise

import pytest
import yaml

from apps.reports.files import pdf
from engine import ROOT
from engine.errors import Refused
from engine.inspection import doctor_command
from engine.runtime import extras, venv
from tests.support.hosts import laptop


def test_no_package_that_stays_needs_one_that_is_left_out() -> None:
    trim = runpy.run_path(str(ROOT / "deploy/trim.py"))
    gone = {*trim["BROWSER_DRIVER"], *trim["PDF"]}
    indirect = (ROOT / "requirements.txt").read_text().partition("# Indirect")[2]
    users = dict(re.findall(r"(?m)^([\w-]+)==.*# (.*)$", indirect))
    assert gone - users.keys() == {"playwright", "weasyprint"}
    assert {user for name in gone & users.keys() for user in users[name].split(", ")} <= gone


def test_each_missing_part_names_the_full_image(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(venv, "is_small_image", lambda: True)
    for module in (extras, pdf):
        monkeypatch.setattr(
            module,
            "find_spec",
            lambda name: name not in ("playwright", "weasyprint") and importlib.util.find_spec(name),
        )
    with pytest.raises(Refused, match=r"Playwright client is not installed.*small image.*ends in -full"):
        extras.require("record")
    with pytest.raises(Refused, match=r"Can't create PDF.*small image.*ends in -full"):
        pdf.as_pdf({})
    assert doctor_command._missing_parts()["extra record"] == venv.FULL_IMAGE


def test_the_compose_file_of_a_laptop_grants_what_the_documented_command_does() -> None:
    service = yaml.safe_load((ROOT / "deploy/laptop.yaml").read_text())["services"]["chaosboard"]
    words = laptop.documented()
    keys = {
        "--name": "container_name",
        "-p": "ports",
        "--user": "user",
        "-v": "volumes",
        "--pid": "pid",
        "--cap-add": "cap_add",
        "--security-opt": "security_opt",
        "--cgroupns": "cgroup",
    }
    assert {word for word in words if word.startswith("-")} == {*keys, "--rm", "--stop-timeout"}
    for flag, key in keys.items():
        given = [value for word, value in pairwise(words) if word == flag]
        assert service[key] in (given, *given), flag
    assert [service["image"], *service["command"]] == words[-2:]
