"""A broken plug-in of another package is named and skipped, and the others work."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine.errors import BadInput
from engine.experiment import plugins as installed
from engine.experiment import templates
from engine.faults import Fault
from engine.probes import Probe
from engine.registry import Registry
from engine.runtime import plugins
from tests.support.harness.plugins import package

PROBE = """
from dataclasses import dataclass
from engine.parameters import param
from engine.probes import Probe
print("a greeting that must not reach standard output")

@dataclass(frozen=True)
class Good(Probe):
    def session(self, node): ...

class Abstract(Probe): ...

class Undecorated(Good):
    depth: int = param(1, help="Depth.")
"""
TEMPLATE = (
    "title: Short pause\nfaults: [{at: 0s, for: 1s, %s: {}}]\ngood: [{text: It recovers., expect: {%s: 5s}}]"
)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.syspath_prepend(tmp_path)
    plugins.look_again()
    yield tmp_path
    plugins.look_again()
    for name in ("acme", "rival"):
        sys.modules.pop(name, None)


@pytest.fixture
def probes(site: Path) -> Registry[Probe]:
    return Registry("engine.probes", Probe, "probe", family="probes")


@pytest.mark.parametrize(
    ("entry", "rival", "why"),
    [
        (
            "bad = rival:Good",
            "import missing_library",
            "ModuleNotFoundError: No module named 'missing_library'",
        ),
        ("bad = rival:Good", "def (", "SyntaxError: "),
        ("bad = rival:Good", "raise SystemExit('no license')", "SystemExit: no license"),
        ("bad = rival:Good", "", "AttributeError: module 'rival' has no attribute 'Good'"),
        ("bad = rival:Good", "Good = 1", "it is not a subclass of engine.probes.Probe"),
        ("bad = acme:Abstract", "", "Abstract lacks session"),
        ("bad = acme:Undecorated", "", "Undecorated lacks @dataclass(frozen=True)"),
        ("bad = engine.probes.tcp:Tcp", "", "Tcp is the probe tcp already"),
        ("Bad/Name = acme:Good", "", "a name has at most 30 lowercase letters, digits and hyphens"),
    ],
)
def test_a_broken_one_is_named_once_and_skipped(site, probes, caplog, capsys, entry, rival, why):
    package(site, "acme", PROBE, probes="good = acme:Good")
    package(site, "rival", rival, probes=entry)
    name = entry.split()[0]

    assert {"good", "http"} <= set(probes.names())
    assert name not in probes
    assert probes.name_of(probes.get("good")) == "good"
    (warning,) = caplog.messages
    assert warning.startswith(f"Skipped the plug-in {name} (chaosboard.probes) of rival 1.0: {why}")
    with pytest.raises(BadInput) as refused:
        probes.get(name)
    assert str(refused.value) == warning
    assert capsys.readouterr().out == ""


def test_none_replaces_a_built_in_one(site, probes):
    package(site, "acme", PROBE, probes="http = acme:Good")
    assert dict(probes)["http"].__module__ == "engine.probes.http"
    assert [skipped.why for skipped in probes.foreign.skipped()] == [
        "chaosboard has a built-in plug-in with that name"
    ]


def test_of_two_with_one_name_neither_is_chosen(site, probes):
    package(site, "acme", PROBE, probes="good = acme:Good")
    package(site, "rival", PROBE, probes="good = rival:Good")
    assert "good" not in probes
    assert len(probes.foreign.skipped()) == 2


def test_broken_metadata_hides_no_other_package(site, probes, caplog):
    package(site, "acme", PROBE, probes="good = acme:Good")
    package(site, "rival", "", probes="a line without an equals sign")
    assert "good" in probes
    assert "its metadata is broken" in caplog.text


def test_a_built_in_fault_needs_no_code_of_another_package(site):
    package(site, "acme", "", faults="other = acme:Other")
    faults = Registry("engine.faults", Fault, "fault", family="faults")
    assert "kill" in faults
    assert faults.entry_point("kill") is None
    assert faults.name_of(faults.get("kill")) == "kill"
    assert "acme" not in sys.modules


def test_a_fault_says_what_it_needs(site):
    code = (
        "from engine.faults import Fault\nclass Vague(Fault):\n    line = inject = heal = read_back = print"
    )
    package(site, "acme", code, faults="vague = acme")
    faults = Registry("engine.faults", Fault, "fault", family="faults")
    assert [skipped.why for skipped in faults.foreign.skipped()] == ["Vague lacks needs"]


def test_a_misspelled_group_is_named(site):
    package(site, "acme", PROBE, probe="good = acme:Good")
    (skipped,) = installed.skipped_plugins()
    assert "did you mean 'probes'?" in str(skipped)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (TEMPLATE % ("pause", "recover_within"), ""),
        (TEMPLATE % ("pauze", "recover_within"), "pauze"),
        (TEMPLATE % ("pause", "recover_in"), "recover_in"),
        ("title: [", "BadInput"),
        (None, "FileNotFoundError"),
    ],
)
def test_a_template_is_checked_when_it_is_loaded(site, text, why):
    folder = package(site, "acme", "", templates="short-pause = acme")
    if text:
        (folder / "short_pause.yaml").write_text(text)
    family = plugins.Family("templates", templates._load_plugin_template, templates._files)
    assert [template.title for template in family.all().values()] == ([] if why else ["Short pause"])
    assert [why in skipped.why for skipped in family.skipped()] == ([True] if why else [])


@pytest.mark.parametrize(("name", "file"), templates._files().items())
def test_that_check_accepts_the_built_in_templates(site, name, file):
    folder = package(site, "acme", "", templates=f"copy-{name} = acme")
    (folder / f"copy_{file.name}").write_text(file.read_text())
    assert plugins.Family("templates", templates._load_plugin_template, templates._files).skipped() == []
