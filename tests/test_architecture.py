"""Who may import whom, read from the imports themselves: see docs/architecture.md."""

import ast
import re
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from engine import ROOT

GROUND = "the ground floor"
STORES = "stores"
FLOORS = (  # the rooms of engine/, lowest first; a room imports lower floors only, and a floor's rooms not one another
    {GROUND},
    {"secrets", "runtime.venv"},
    {"history", "kinds", "wire", "formats.stack_traces", "runtime.terminal"},
    {"target", "workloads", "runtime.extras", "alerts"},
    {"host", "checkers"},
    {"clients", "proxy", "managers"},
    {"lab"},
    {"drivers"},
    {"faults", "probes", "journeys"},
    {"collectors"},
    {"inspection", "experiment", "undo"},
    {"journeys.recording"},
    {"judge", "exchange", "_upgrade"},
    {"assessment"},
    {"run", STORES},
    {"__main__"},
)
GROUND_FOLDERS = {"formats", "records", "runtime"}  # they import one another, as the files of engine/ do
FLOOR = {room: number for number, rooms in enumerate(FLOORS) for room in rooms}
# these files of engine/exchange/ belong to the room journeys.recording
RECORDING = ("engine.exchange.journeys", "engine.exchange.browser", "engine.exchange._browser_log")
# Released migrations import the first, and applications that run under `chaosboard exec` load files from the second.
FOLDERS_WITH_UNDERSCORE = {"engine/_upgrade", "engine/proxy/exec/_preloads"}
SHELVES = {
    "drivers",
    "faults",
    "probes",
    "workloads",
    "clients",
    "checkers",
    "kinds",
    "collectors",
    "managers",
}
MAX_ENTRIES, MAX_ENGINE_ENTRIES = 30, 40
FLAT_FOLDERS = {  # each file in them is one member of a family
    *(f"engine/{shelf}" for shelf in SHELVES),
    *("engine/assessment/questions", "engine/assessment/rules", "engine/experiment/templates"),
    "bench/recall/cases",
    "docs",  # the name of a page is its address
}
# rooms that run on remote hosts, which have only psutil
BARE = {"kinds", "target", "host", "managers", "drivers", "faults", "undo"}
APPS = {  # what each app may import of the other apps
    "dashboard": {
        "assessments",
        "journeys",
        "targets",
        "runs",
        "experiments",
        "schedules",
        "monitors",
        "reports",
        "status",
        "live",
    },
    "reports": {"runs", "histories", "targets"},
    "histories": {"experiments", "live", "runs"},
    "schedules": {"assessments", "runs", "experiments", "targets", "monitors", "notifications"},
    "runs": {"experiments", "journeys", "targets", "live", "notifications"},
    "monitors": {"experiments", "runs", "journeys", "targets", "live", "notifications", "reports"},
    "status": {"experiments", "monitors", "schedules", "targets"},
    "notifications": set(),
    "experiments": {"journeys", "targets"},
    "journeys": {"targets"},
    "targets": set(),
    "accounts": set(),
    "audit": set(),
    "searches": {"experiments", "runs", "targets", "notifications"},
    "assessments": {"experiments", "journeys", "monitors", "runs", "targets", "notifications", "reports"},
    "applications": {
        "assessments",
        "dashboard",
        "experiments",
        "journeys",
        "reports",
        "runs",
        "schedules",
        "targets",
    },
    "weekly": {"dashboard", "runs", "targets"},
    "live": set(),
    "parameters": set(),
    "rights": set(),
    "deletions": set(),
    "axis": set(),
    "paging": set(),
    "hours": set(),
    "links": set(),
    "rows": set(),
    "sites": {"live"},
    "uploads": set(),
    "spreadsheet": set(),
}
# modules that every app may use
SHARED = {
    "parameters",
    "axis",
    "deletions",
    "hours",
    "links",
    "paging",
    "rights",
    "rows",
    "sites",
    "spreadsheet",
    "uploads",
}
FRAMEWORKS = {"django", "celery", "channels", "channels_redis", "ninja", "apps", "chaosboard"}


@cache
def sources(folder: str) -> list[Path]:
    return [path for path in sorted((ROOT / folder).rglob("*.py")) if "migrations" not in path.parts]


def name(path: Path) -> str:
    return str(path.relative_to(ROOT))


@cache
def module_of(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


def statements_in(node: ast.AST) -> Iterator[ast.AST]:
    """As `ast.walk`, without the expressions, which are nine tenths of the nodes."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for inner in getattr(node, field, ()):
            yield inner
            yield from statements_in(inner)


@cache
def imports(path: Path) -> tuple[tuple[int, str, str], ...]:
    """All that a file imports, also in functions and for annotations alone: line, module, and a name in it or ""."""
    statements: list[tuple[int, str, str]] = []
    for node in statements_in(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            statements += [(node.lineno, alias.name, "") for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            assert node.level == 0, f"{name(path)}:{node.lineno} imports relatively"
            statements += [(node.lineno, node.module, alias.name) for alias in node.names]
    return tuple(statements)


def imported(path: Path) -> set[str]:
    """Dotted names; `from a import b` gives both a and a.b."""
    return {module for _, module, _ in imports(path)} | {
        f"{m}.{part}" for _, m, part in imports(path) if part
    }


def importing(paths: list[Path], what: Callable[[str], bool]) -> list[str]:
    """The imports that are so, in words."""
    return [
        f"{name(path)} imports {module}"
        for path in paths
        for module in sorted(imported(path))
        if what(module)
    ]


def room_of(module: str) -> str:
    """The room of a module of engine/; a flat module without a floor of its own is on the ground floor."""
    if module.startswith(RECORDING):
        return "journeys.recording"
    steps = module.split(".")[1:]
    if steps[:1] == [STORES] and not (steps[1:] and ROOT.joinpath("engine", *steps[:2]).is_dir()):
        return GROUND  # the file that finds the stores
    return next((room for room in (".".join(steps[:2]), *steps[:1]) if room in FLOOR), GROUND)


def test_every_room_of_the_engine_has_a_floor() -> None:
    rooms = {path.parent.name for path in (ROOT / "engine").glob("*/__init__.py")}
    assert rooms <= set(FLOOR) | GROUND_FOLDERS


def test_no_folder_outside_the_plug_in_families_is_crowded() -> None:
    tracked = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True).stdout
    files = [Path(file) for file in tracked.split("\0") if file] or [Path(name(p)) for p in sources("engine")]
    entries = Counter(str(path.parent) for path in {p for file in files for p in (file, *file.parents[:-1])})
    limits = dict.fromkeys(("engine", "tests/engine"), MAX_ENGINE_ENTRIES)
    crowded = {
        folder: count
        for folder, count in entries.items()
        if count > limits.get(folder, MAX_ENTRIES) and folder not in FLAT_FOLDERS
    }
    assert not crowded, "Group the files of these folders by subject."


def test_a_room_imports_only_rooms_below_it() -> None:
    offending = []
    for path in sources("engine"):
        here = room_of(module_of(path))
        for line, module, part in imports(path):
            there = room_of(f"{module}.{part}" if part else module)
            if there == STORES:
                continue  # tests/engine/stores/test_folders.py has that rule
            if module.partition(".")[0] == "engine" and there != here and FLOOR[there] >= FLOOR[here]:
                offending.append(f"{name(path)}:{line} imports {module}, and {here} is not above it")
    assert not offending


def test_no_modules_import_one_another_in_a_circle() -> None:
    modules = {
        module_of(path): path for folder in ("engine", "apps", "chaosboard") for path in sources(folder)
    }
    graph = {}
    for module, path in modules.items():
        targets = {f"{m}.{part}" if f"{m}.{part}" in modules else m for _, m, part in imports(path)}
        graph[module] = sorted(targets & modules.keys() - {module})
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        pytest.fail(f"Modules import one another in a circle: {' <- '.join(error.args[1])}")


def is_within(module: str, package: str) -> bool:
    return f"{module}.".startswith(f"{package}.")


def test_no_folder_begins_with_an_underscore() -> None:
    packages = ("engine", "apps", "chaosboard", "bench")
    folders = {name(path.parent) for package in packages for path in sources(package)}
    assert {folder for folder in folders if "/_" in folder} == FOLDERS_WITH_UNDERSCORE


def reaches_into(importer: str, module: str, part: str) -> bool:
    """Whether the import takes a file that begins with an underscore from outside that file's folder."""
    for dotted in (module, f"{module}.{part}"):
        folder, _, file = dotted.rpartition(".")
        if re.match("_[a-z]", file) and ROOT.joinpath(*dotted.split(".")).with_suffix(".py").is_file():
            return not is_within(importer, folder)
    return False


def test_no_other_package_imports_a_private_file() -> None:
    assert not [
        f"{name(path)}:{line} imports {module}.{part}"
        for folder in ("engine", "apps", "chaosboard")
        for path in sources(folder)
        for line, module, part in imports(path)
        if reaches_into(module_of(path), module, part)
    ]


@pytest.mark.parametrize(
    ("importer", "module", "part", "is_refused"),
    [
        ("engine.run.runner", "engine.host.storage", "_programs", True),
        ("engine.run.runner", "engine.host.storage._programs", "run", True),
        ("engine.host.storage.disks", "engine.host.storage", "_programs", False),
        ("engine.run.runner", "engine.drivers.shared.base", "Driver", False),
    ],
)
def test_the_rule_of_private_imports(importer, module, part, is_refused) -> None:
    assert reaches_into(importer, module, part) is is_refused


def is_module(dotted: str) -> bool:
    path = ROOT.joinpath(*dotted.split("."))
    return path.is_dir() or path.with_suffix(".py").is_file()


def foreign_private_names(path: Path) -> Iterator[tuple[str, str]]:
    """Yields the module and the name for each `from module import _name` and each `module._name` in a file."""
    taken = {(module, part) for _, module, part in imports(path)}
    source = path.read_text(encoding="utf-8")
    if re.search(r"(?<!self)\._[A-Za-z]", re.sub(r"(?m)^ *from .*", "", source)):  # else parsing is in vain
        nodes = list(ast.walk(ast.parse(source)))
        modules = {
            alias.asname or alias.name: f"{node.module}.{alias.name}"
            for node in nodes
            if isinstance(node, ast.ImportFrom)
            for alias in node.names
        }
        for node in nodes:
            if (
                isinstance(node, ast.Attribute)
                and isinstance(node.value, ast.Name)
                and node.value.id in modules
            ):
                taken.add((modules[node.value.id], node.attr))
    for module, part in sorted(taken):
        if re.match("_[A-Za-z]", part) and is_module(module) and not is_module(f"{module}.{part}"):
            yield module, part


def extends_own_client(path: Path, module: str, part: str) -> bool:
    """A store's application.py builds on the classes of its client.py, where a registry allows one public class."""
    is_own = module.startswith(module_of(path.parent / "__init__.py")) and module.endswith(".client")
    return path.name == "application.py" and is_own and part[1].isupper()


def test_no_module_uses_a_private_name_of_another_module() -> None:
    assert not [
        f"{name(path)} uses {module}.{part}"
        for folder in ("engine", "apps", "chaosboard")
        for path in sources(folder)
        for module, part in foreign_private_names(path)
        if not extends_own_client(path, module, part)
    ], "Name it without the underscore."


def test_the_engine_knows_no_framework_and_no_app() -> None:
    assert not importing(sources("engine"), lambda module: module.partition(".")[0] in FRAMEWORKS)


def test_what_runs_on_remote_hosts_needs_no_numpy() -> None:
    bare = [path for path in sources("engine") if room_of(module_of(path)) in {*BARE, STORES}]
    assert not importing(bare, lambda module: module.partition(".")[0] == "numpy")


def test_no_module_outside_a_shelf_names_a_plug_in() -> None:
    plug_ins = {
        f"engine.{shelf}.{plug_in.stem}"
        for shelf in SHELVES
        for plug_in in (ROOT / "engine" / shelf).glob("*.py")
        if not plug_in.stem.startswith("_")
    } | {f"engine.drivers.{driver}.driver" for driver in ("docker", "kubernetes", "ssh")}
    others = [
        p for p in sources("engine") if p.relative_to(ROOT / "engine").parts[0] not in {*SHELVES, STORES}
    ]
    assert not importing(others, plug_ins.__contains__)


def test_apps_import_only_the_apps_they_may() -> None:
    for app, may in APPS.items():
        own = [path for path in sources("apps") if is_within(module_of(path), f"apps.{app}")]
        assert own, app
        allowed = may | SHARED | {app, "accounts", "audit"}  # these know who sees, and who changed, what
        assert not importing(
            own, lambda m, allowed=allowed: m.startswith("apps.") and m.split(".")[1] not in allowed
        )
        assert not importing(own, lambda module: module.partition(".")[0] == "chaosboard")
    live = sources("apps/live")
    assert not importing(live, lambda module: module.partition(".")[0] == "engine")


def test_only_the_audit_log_uses_signals() -> None:
    watching = ROOT / "apps" / "audit" / "watched.py"
    for path in {*sources("apps"), *sources("chaosboard")} - {watching}:
        signals = {
            module
            for module in imported(path)
            if module.startswith("django.dispatch") or module.endswith("db.models.signals")
        }
        assert not signals, name(path)


def test_the_dashboard_looks_for_its_files_where_a_wheel_has_them() -> None:
    beside_the_code = re.compile(r'ROOT / "(templates|static|docs|examples)\b')
    paths = (*sources("apps"), *sources("chaosboard"))
    assert [name(path) for path in paths if beside_the_code.search(path.read_text())] == []


def test_every_app_is_known() -> None:
    folders = {path.parent.name for path in (ROOT / "apps").glob("*/__init__.py")}
    assert folders - SHARED == set(APPS) - SHARED
