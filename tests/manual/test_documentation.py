"""What the documentation shows is read as it stands."""

import re
import tomllib
from pathlib import Path

import pytest
import yaml

from engine import ROOT, VERSION, drivers, faults
from engine.experiment import Experiment, load
from engine.faults.links.link_faults import LinkFault
from engine.inspection import catalogue
from engine.inspection.checks import faults_for
from engine.parameters import build, dump
from engine.target import Node, Target
from engine.target.connection import Connection
from tests import reference
from tests.promises.releases import COMMITS

WITH_EXPERIMENTS = (
    "experiments",
    "databases",
    "locks",
    "power-failures",
    "stores",
    "drivers",
    "node-faults",
    "network-faults",
    "call-faults",
    "store-faults",
    "link-proxy",
    "agents",
    "managed",
    "kubernetes",
    "probes",
    "clients",
    "journeys",
    "workloads",
)
BLOCKS = [
    block
    for page in WITH_EXPERIMENTS
    for block in re.findall(r"```yaml\n(.*?)```", (ROOT / "docs" / f"{page}.md").read_text(), re.DOTALL)
]
CONNECTIONS = re.findall(r"^\|.*?`(\{.*?\})`", (ROOT / "docs" / "connections.md").read_text(), re.MULTILINE)
FILES = [*sorted((ROOT / "examples").glob("*.yaml")), *sorted((ROOT / "chaosboard" / "demo").glob("*.yaml"))]


@pytest.mark.parametrize("text", BLOCKS, ids=range(len(BLOCKS)))
def test_a_block_of_the_documentation_is_an_experiment(text: str) -> None:
    around = {"name": "around it", "steady_state": [{"probe": "http"}]}
    around |= {} if "targets:" in text else {"target": "shop"}
    assert Experiment.from_dict(around | yaml.safe_load(text)).name


@pytest.mark.parametrize("text", CONNECTIONS)
def test_the_documented_connections_are_read(text: str) -> None:
    assert dump(build(Connection, yaml.safe_load(text)))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_a_file_that_is_shipped_is_an_experiment(path: Path) -> None:
    assert Experiment.from_dict(*load(path.read_text())).faults


@pytest.mark.parametrize("page", reference.PAGES)
def test_the_reference_is_as_the_code_has_it(page: str) -> None:
    assert reference.file_of(page).read_text() == reference.current(page), "run `python -m tests.reference`"


@pytest.mark.parametrize(
    ("driver", "params"),
    [("toxiproxy", {"proxy": "p"}), ("linked", {"pid": 2, "doors": ["127.0.0.1:2 -> 127.0.0.1:3"]})],
)
def test_a_link_fault_is_listed_for_the_drivers_that_accept_it(
    driver: str, params: dict[str, object]
) -> None:
    node = Node("n1", "127.0.0.1:1", control=driver, control_params=params)
    listed = {entry.name for entry in catalogue.entries("faults") if driver in entry.carried_by}
    offered = {
        name: cls()
        for name, cls in faults.REGISTRY
        if issubclass(cls, LinkFault) and driver in drivers.drivers_offering(cls.needs)
    }
    refused = {n for n, fault in offered.items() if drivers.control(node).why_not_disturb(node, fault.how())}
    assert "duplicate" in refused
    assert listed & set(offered) == set(offered) - refused
    on_pages = faults_for(Target(name="shop", kind="tcp", nodes=(node,)))
    assert {name for name in offered if on_pages[name]} == refused


def test_the_messages_that_troubleshooting_explains_are_in_the_code() -> None:
    source = "".join(path.read_text() for top in ("engine", "apps") for path in (ROOT / top).rglob("*.py"))
    first_cells = re.findall(
        r"^\| (.*?) \|", (ROOT / "docs" / "troubleshooting.md").read_text(), re.MULTILINE
    )
    messages = [message for cell in first_cells for message in re.findall(r"`(.*?)`", cell)]
    assert len(messages) > 50
    assert [m for m in messages if not all(part.strip() in source for part in m.split("…"))] == []


MANUAL = [*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").glob("*.md"))]
HASH = re.compile(r"(?<![\w./-])(?=[a-f]*\d)(?=\d*[a-f])(?:[\da-f]{7,12}|[\da-f]{40})\b")


@pytest.mark.parametrize(
    ("page", "files"),
    [
        ("tutorial", ["tutorial/shop.yaml"]),
        ("ci", ["ci/github-test.yml", "ci/github-assess.yml"]),
    ],
)
def test_a_page_shows_the_example_files_as_they_are(page: str, files: list[str]) -> None:
    assert blocks(page, "yaml") == [(ROOT / "examples" / file).read_text() for file in files]


def test_the_github_example_runs_only_after_a_successful_deployment_to_one_environment() -> None:
    """GitHub also sends this event for a pending or failed deployment, and for every environment."""
    workflow = yaml.safe_load((ROOT / "examples" / "ci" / "github.yml").read_text())
    assert workflow["jobs"]["experiment"].get("if", "").split(" && ") == [
        "github.event.deployment_status.state == 'success'",
        "github.event.deployment_status.environment == 'staging'",
    ]


def test_the_tutorial_shows_a_part_of_its_program() -> None:
    (shown,) = blocks("tutorial", "python")
    assert "def product" in shown
    assert shown in (ROOT / "examples" / "tutorial" / "shop.py").read_text()


def blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", (ROOT / "docs" / f"{page}.md").read_text(), re.DOTALL)


def test_no_page_includes_a_file_that_the_web_page_of_a_repository_would_not_show() -> None:
    assert [page.name for page in MANUAL if re.search(r"```\{(literal)?include\}", page.read_text())] == []


def test_the_page_on_drivers_names_each_driver() -> None:
    tables = (ROOT / "docs" / "drivers.md").read_text().partition("\n## ")[0]
    assert [name for name in drivers.REGISTRY.built_in() if f"`{name}`" not in tables] == []


def test_only_the_table_of_releases_has_commit_hashes() -> None:
    found = [(page.name, commit) for page in MANUAL for commit in HASH.findall(page.read_text())]
    assert found == [("upgrade.md", commit[:8]) for commit in reversed(COMMITS.values())]


def test_the_changelog_and_the_upgrade_guide_have_each_release() -> None:
    guide, newest_first = (ROOT / "docs" / "upgrade.md").read_text(), list(reversed(COMMITS))
    headings = re.findall(r"(?m)^## (.*)", (ROOT / "CHANGELOG.md").read_text())
    assert [re.sub(r"\d{4}-\d\d-\d\d", "DATE", heading) for heading in headings] == [
        f"{VERSION} (unreleased)",
        *(f"{version} (DATE)" for version in newest_first),
    ]
    assert re.findall(r"(?m)^## From (.*)", guide) == newest_first
    rows = dict(re.findall(r"(?m)^\| ([\d.]+) \| ?(\w*) \|", guide))
    assert rows == {VERSION: ""} | {version: commit[:8] for version, commit in COMMITS.items()}


def test_the_index_of_the_manual_lists_each_page() -> None:
    table = "".join(re.findall(r"(?m)^\|.*", (ROOT / "docs" / "index.md").read_text()))
    listed = re.findall(r"\(([\w-]+\.md)\)", table)
    assert sorted([*listed, "index.md"]) == sorted(page.name for page in (ROOT / "docs").glob("*.md"))
    assert "(docs/index.md)" in (ROOT / "README.md").read_text()


def test_the_changelog_has_at_most_ten_gains_for_a_release() -> None:
    releases = (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1:]
    gains = [release.partition("### Corrections")[0] for release in releases]
    assert 0 < max(len(re.findall(r"(?m)^(?:-|\d+\.) ", text)) for text in gains) <= 10


def test_the_package_and_the_chart_have_one_description() -> None:
    package = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["description"]
    chart = yaml.safe_load((ROOT / "deploy/helm/chaosboard/Chart.yaml").read_text())["description"]
    assert package == f"{chart}."


def test_each_page_that_a_file_names_exists() -> None:
    """In messages, help texts, comments and the files of a deployment."""
    patterns = ("*.py", "*.yaml", "*.html", "*.env", "*.txt")
    tops = ("apps", "chaosboard", "deploy", "engine", "examples", "templates")
    files = [file for top in tops for pattern in patterns for file in (ROOT / top).rglob(pattern)]
    named = {page for file in files for page in re.findall(r"(?<![\w/])docs/[\w-]+\.md", file.read_text())}
    assert "docs/security.md" in named
    assert [page for page in named if not (ROOT / page).exists()] == []
