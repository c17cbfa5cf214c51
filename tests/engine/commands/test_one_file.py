"""A fault or a kind of finding is one file: no shared module lists their names, or branches on one."""

import ast
import re
from collections.abc import Iterator

import pytest

from engine import ROOT, faults
from engine.assessment import kinds, questions, rules
from tests.test_architecture import FLOOR, module_of, name, room_of, sources

FAULTS = set(faults.REGISTRY.built_in())
KINDS = {*rules.REGISTRY.built_in(), kinds.MISSED_LIMIT, kinds.INCONSISTENT_DATA}
CONSTANTS = {kind.upper().replace("-", "_") for kind in KINDS}
SUBJECTS = re.compile(r"\b(name|kind|fault|key)\W*$")  # how code calls what it compares with a name

MAY_NAME_FAULTS = {
    "engine/faults/": "the faults themselves",
    "engine/exchange/": "translates the faults of other tools",
    "engine/stores/redis/kind.py": "the faults that promote a replica",
    "engine/assessment/questions/": "each question chooses its faults",
    "engine/journeys/recording/": "`action` is an attribute of a form",
    "engine/experiment/preflight.py": "`exec` is a kind of fix",
    "apps/experiments/start/": "the three faults of Add test",
    "apps/experiments/editor_page/choices.py": "the faults that the editor offers first",
    "engine/assessment/advice/next_steps.py": "the faults that every service should get",
    "apps/assessments/scores.py": "replaces the outcomes that earlier releases stored",
}
MAY_NAME_KINDS = {
    "engine/assessment/rules/": "the rules themselves",
    "engine/stores/kafka/lost_quorum/": "a rule about one store",
    "engine/assessment/kinds.py": "the released constants",
    "engine/assessment/_old_formats.py": "what earlier releases stored",
    "engine/assessment/advice/": "the keys of a service's advice",
    "engine/assessment/runs/failures.py": "makes the findings that follow from a verdict",
    "engine/assessment/call_question/": "makes the findings of single calls",
    "engine/journeys/call_tries/": "the checks of single calls",
    "engine/judge/calls/call_table/": "the words for those checks",
}


def is_one_of(node: ast.AST | None, names: set[str], constants: set[str]) -> bool:
    if isinstance(node, ast.Constant):
        return node.value in names
    return getattr(node, "attr", getattr(node, "id", "")) in constants


def listed_in(source: str, names: set[str], constants: set[str]) -> Iterator[int]:
    """The lines of tables and branches. `memory` and `reset` have other meanings, so most of a table must be names."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Tuple | ast.List | ast.Set | ast.Dict):
            members = node.keys if isinstance(node, ast.Dict) else node.elts
            named = sum(is_one_of(member, names, constants) for member in members)
            if named > max(1, len(members) / 2):
                yield node.lineno
        elif isinstance(node, ast.Compare):
            sides = [
                part for side in (node.left, *node.comparators) for part in getattr(side, "elts", [side])
            ]
            others = [side for side in sides if not is_one_of(side, names, constants)]
            if len(others) < len(sides) and any(SUBJECTS.search(ast.unparse(side)) for side in others):
                yield node.lineno
        elif isinstance(node, ast.Match) and SUBJECTS.search(ast.unparse(node.subject)):
            patterns = (part for case in node.cases for part in ast.walk(case.pattern))
            yield from (part.lineno for part in patterns if is_one_of(part, names, constants))


def places(names: set[str], constants: set[str], exempt: dict[str, str]) -> list[str]:
    """The floors below the faults know none, and use these words for packets, containers and limits."""
    mention = re.compile("|".join([*(f'"{word}"' for word in names), *constants]))
    above = [path for path in sources("engine") if FLOOR[room_of(module_of(path))] >= FLOOR["faults"]]
    return [
        f"{name(path)}:{line}"
        for path in (*above, *sources("apps"))
        if not name(path).startswith(tuple(exempt)) and mention.search(source := path.read_text())
        for line in listed_in(source, names, constants)
    ]


def test_no_shared_module_lists_a_fault() -> None:
    found = places(FAULTS, set(), MAY_NAME_FAULTS)
    advice = (
        "Let the fault say that in its own file, by `traits` or another attribute of Fault, and read that."
    )
    assert not found, "\n".join([advice, *found])


def test_no_shared_module_lists_a_kind_of_finding() -> None:
    found = places(KINDS, CONSTANTS, MAY_NAME_KINDS)
    advice = "Let the rule say that in its own file, by `about` or a method of Rule, and read that."
    assert not found, "\n".join([advice, *found])


def test_no_template_or_script_names_a_fault_or_a_kind_of_finding() -> None:
    quoted = re.compile("|".join(f"[\"']{word}[\"']" for word in FAULTS | KINDS if "-" in word))
    files = [*(ROOT / "templates").rglob("*.html"), *(ROOT / "static" / "js").rglob("*.js")]
    assert not [name(path) for path in files if quoted.search(path.read_text())]


@pytest.mark.parametrize(
    "source",
    [
        'A = ("kill", "stop")',
        'A = {"leak": 1, "crash": 2}',
        'fault.name == "kill"',
        'row["kind"] in ("leak",)',
        "finding.kind != kinds.NO_TIMEOUT",
        'match kind:\n case "isolate": ...',
    ],
)
def test_a_table_or_a_branch_is_noticed(source: str) -> None:
    assert list(listed_in(source, FAULTS | KINDS, CONSTANTS))


@pytest.mark.parametrize("kind", sorted(FAULTS))
def test_what_a_fault_says_of_itself_can_be_used(kind: str) -> None:
    fault = faults.find_fault_class(kind)
    lacks = sorted(fault.__abstractmethods__) + ([] if hasattr(fault, "needs") else ["needs"])
    assert not lacks, f"The fault {kind} still lacks {', '.join(lacks)}."
    known = ", ".join(questions.REGISTRY.built_in())
    assert fault.asks in ("", *questions.REGISTRY.built_in()), (
        f"`asks` of {kind} must be empty, or one of {known}."
    )
    verbs = ("", "kills", "stops", "restarts", "deletes")
    assert fault.ending_verb in verbs, (
        f"`ending_verb` of {kind} must be empty, kills, stops, restarts or deletes."
    )
