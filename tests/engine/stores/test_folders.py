"""All knowledge of a store is in its folder: no other code imports it, or branches on its name."""

import ast
import re
from collections.abc import Iterator

import pytest

from engine import ROOT, kinds, stores
from tests.test_architecture import STORES, imports, module_of, name, room_of, sources

STORE_KINDS = {kind: kinds.facts_of(kind) for kind in stores.find_parts("kind")}
WORDS = {
    word
    for kind, facts in STORE_KINDS.items()
    for word in (kind, *facts.aliases, *facts.schemes, *facts.programs, *facts.images)
}
QUOTED = re.compile(f'"({"|".join(map(re.escape, WORDS))})"')
GENERIC = [
    path
    for package in ("engine", "apps", "chaosboard")
    for path in sources(package)
    if not module_of(path).startswith("engine.stores.")
]
# The demo is an application that is built on particular stores.
DEMO = ("engine/lab/systems/shop.py", "chaosboard/demo/")
OTHER_MEANINGS = {  # where the name of a store means something else than a user's service
    "apps/notifications/markup.py": "the schemes of notifications",
    "chaosboard/": "chaosboard's own Redis and database",
    "engine/drivers/lab.py": "an example in the reference",
    "engine/experiment/journey_reader.py": "the key `redis` of a data check",
    "engine/host/processes.py": "chaosboard's own Redis and database",
    "engine/journeys/__init__.py": "the key `redis` of a data check",
    "engine/journeys/recording/effects/search.py": "the key `redis` of a data check",
    "engine/kinds/tcp.py": "the key `redis` of a data check",
    "engine/lab/fetching/unpacked.py": "the names of Debian's packages",
    "engine/lab/programs.py": "chaosboard's own Redis",
    "engine/lab/systems/shop.py": "the demo",
}
# Code outside engine/stores/ that may have the name of a failover manager
NAMES_A_MANAGER = (
    *(
        "engine/lab/serving/shopping/",
        "engine/lab/systems/shop.py",
        "engine/lab/systems/_shop_queue.py",
    ),  # the demo
    "apps/targets/forms.py",  # labels
)
# `sentinel` is also a documented field of a connection.
NAMES_SENTINEL = (
    *(
        "engine/target/",
        "engine/clients/application/",
        "engine/inspection/",
        "engine/run/commands/_assess_url.py",
    ),
    *("apps/targets/", "apps/dashboard/setup_stores.py"),
)


def test_no_other_package_imports_a_store():
    assert not [
        f"{name(path)}:{line} imports {module}"
        for path in GENERIC
        if not name(path).startswith(DEMO)
        for line, module, part in imports(path)
        if module.startswith("engine.") and room_of(f"{module}.{part}".rstrip(".")) == STORES
    ], "Ask the store's kind, or `engine.stores.load_part`."


def find_store_names(source: str) -> Iterator[tuple[int, str]]:
    """Yields the name of a kind wherever it is a value, and a store's other words where they are listed or compared."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Constant) and node.value in STORE_KINDS:
            yield node.lineno, node.value
        parts = [*getattr(node, "elts", ()), *getattr(node, "keys", ()), *getattr(node, "comparators", ())]
        parts += [node.value] if isinstance(node, ast.MatchValue) else []
        for part in parts:
            if isinstance(part, ast.Constant) and part.value in WORDS - set(STORE_KINDS):
                yield part.lineno, part.value


def test_no_other_package_branches_on_the_name_of_a_store():
    assert not [
        f"{name(path)}:{line} has {word!r}"
        for path in GENERIC
        if not name(path).startswith(tuple(OTHER_MEANINGS)) and QUOTED.search(source := path.read_text())
        for line, word in find_store_names(source)
    ], "Add a fact to engine.kinds.Kind, or a file to the store's folder."


@pytest.mark.parametrize(
    ("source", "words"),
    [
        ('A = ("x", "postgres")', ["postgres"]),
        ('A = {"amqp": 1}', ["amqp"]),
        ('kinds.of("etcd")', ["etcd"]),
        ('match k:\n case "valkey": ...', ["valkey"]),
        ('help = "such as redis://host"  # or "etcd"', []),
    ],
)
def test_the_name_of_a_store_is_noticed(source, words):
    assert [word for _, word in find_store_names(source)] == words


def remove_prose(source: str) -> str:
    """Returns the source without its comments, docstrings and help texts, and without the connection's field."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        if is_docstring or (isinstance(node, ast.keyword) and node.arg == "help"):
            node.value = ast.Constant("")
        elif isinstance(node, ast.AnnAssign):
            node.annotation = ast.Constant("")
    return ast.unparse(tree).replace("connection.sentinel", "")


@pytest.mark.parametrize("manager", stores.find_parts("manager"))
def test_no_other_package_names_a_failover_manager(manager):
    allowed = ("chaosboard/", *NAMES_A_MANAGER, *(NAMES_SENTINEL if manager == "sentinel" else ()))
    offending = []
    for path in GENERIC:
        source = "" if name(path).startswith(allowed) else path.read_text()
        if manager in source.lower() and (line := re.search(f"(?i).*{manager}.*", remove_prose(source))):
            offending.append(f"{name(path)} has `{line[0].strip()}`")
    assert not offending, "Add a fact or a method to engine.managers.Manager, and ask that."


def test_a_nested_store_uses_the_files_that_it_lacks_from_the_outer_one():
    assert stores.load_part("mariadb", "kind").__name__ == "engine.stores.mysql.mariadb.kind"
    assert stores.load_part("mariadb", "data_check").__name__ == "engine.stores.mysql.data_check"
    assert stores.load_part("etcd", "data_check") is stores.load_part("http", "kind") is None


def test_the_guide_explains_each_file_that_several_stores_have():
    guide = (ROOT / "engine" / "stores" / "README.md").read_text()
    parts = {path.stem for path in sources("engine/stores")} - {"__init__"}
    assert not [
        part for part in sorted(parts) if len(stores.find_parts(part)) > 2 and f"`{part}.py`" not in guide
    ]
