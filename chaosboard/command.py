"""The command `chaosboard`. It passes OF_BOARD and all work on stored services to the board, and the rest to the engine."""

import os
import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Any

from engine import VERSION
from engine.runtime import crash, garbage, terminal

OF_BOARD = {
    "up": "start the dashboard",
    "demo": "start the dashboard, and test three sample systems",
    "test": "run all tests of an application, as a pipeline does",
    "manage": "run a dashboard command; `manage help` lists them",
    "mcp": "serve MCP on standard input and output, for assistants",
    "export": "print an application's services, tests and schedule as YAML",
    "apply": "make the dashboard match an application's file",
}
FILE_ENDINGS = (".yaml", ".yml", ".json")
# A shell that is set up for another Django project may have these, and they would override chaosboard's settings.
OF_OTHER_PROJECTS = (
    "DJANGO_SETTINGS_MODULE",
    "CELERY_BROKER_URL",
    "CELERY_BROKER_READ_URL",
    "CELERY_BROKER_WRITE_URL",
    "CELERY_RESULT_BACKEND",
    "CELERY_CONFIG_MODULE",
    "CELERY_LOADER",
)


def main() -> int:
    name, *arguments = sys.argv[1:] or ["--help"]
    if name == "--version":
        print(f"chaosboard {VERSION}")
        return 0
    if name == "exec":  # before the environment is changed, and without the board's settings
        from engine.proxy.exec.wrapper import main as execute

        return execute(arguments)
    terminal.protect()
    if entries := os.environ.get("PYTHONPATH"):  # child processes start in another directory
        os.environ["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, entries.split(os.pathsep)))
    if name == "assess" and (for_service := _arguments_for_stored_service(arguments)):
        return _run_dashboard_command("manage", [name, *for_service])
    if name == "run" and (for_experiment := _arguments_for_exported_experiment(arguments)):
        return _run_dashboard_command("manage", ["run_experiment", *for_experiment])
    asks_for_mcp_help = name == "mcp" and arguments in (["-h"], ["--help"])  # it has no parser of its own
    if name in OF_BOARD and not asks_for_mcp_help:
        return _run_dashboard_command(name, arguments)
    crash.exit_inconclusive()
    os.environ["CHAOSBOARD_STATE"] = str(_state_of_board())
    mostly_imports = name == "list" or (name == "run" and "--dry-run" in arguments)
    with garbage.never_searched() if mostly_imports else nullcontext():
        from engine.__main__ import main as engine

        return engine([name, *arguments], prog="chaosboard", others=OF_BOARD, render_pdf=_render_pdf)


def _render_pdf(*parts: Any) -> bytes:
    """Renders a terminal assessment's PDF with Django, without a database or files in the state directory."""
    from tempfile import TemporaryDirectory

    import django

    from chaosboard import paths

    _forget_other_projects()
    os.environ["DJANGO_SETTINGS_MODULE"] = "chaosboard.settings"
    of_board, of_command = paths.STATE, os.environ["CHAOSBOARD_STATE"]
    with TemporaryDirectory() as unused:
        paths.STATE = Path(unused)  # the settings create their files there
        django.setup()
    paths.STATE, os.environ["CHAOSBOARD_STATE"] = of_board, of_command
    from apps.assessments.page_parts import terminal_paper

    return terminal_paper.render_pdf(*parts)


def _arguments_for_stored_service(arguments: list[str]) -> list[str]:
    """Returns the arguments for `manage assess`, or [] if they name a file or a URL, or ask for help."""
    from argparse import ArgumentParser

    from engine.run.commands.assess_arguments import add_arguments
    from engine.target import urls

    if {"-h", "--help"} & set(arguments):
        return []
    of_state = ArgumentParser(prog="chaosboard assess", add_help=False)
    of_state.add_argument("--state")
    parser = ArgumentParser(prog=of_state.prog, parents=[of_state])
    parser.add_argument("--confirm")
    add_arguments(parser)
    with crash.usage_as_bad_input():
        asked, _ = parser.parse_known_args(arguments)
    if _is_path(asked.file) or urls.is_argument(asked.file):
        return []
    if asked.state:
        os.environ["CHAOSBOARD_STATE"] = os.path.abspath(asked.state)
    return of_state.parse_known_args(arguments)[1]


def _is_path(text: str) -> bool:
    """Returns whether the argument is a file. ENVIRONMENT/NAME is one only if such a folder exists here."""
    is_in_folder = "/" in text and os.path.isdir(text.partition("/")[0] or "/")
    return is_in_folder or text.lower().endswith(FILE_ENDINGS) or os.path.isfile(text)


def _arguments_for_exported_experiment(arguments: list[str]) -> list[str]:
    """Returns the arguments for `run_experiment`, if they name a file without services on a dashboard's host."""
    from argparse import ArgumentParser

    from chaosboard.paths import STATE
    from engine import state
    from engine.errors import EngineError
    from engine.formats import document

    parser = ArgumentParser(prog="chaosboard run", add_help=False)
    for option in ("--state", "--services", "--json", "--confirm"):
        parser.add_argument(option)
    parser.add_argument("file", nargs="?", default="")
    with crash.usage_as_bad_input():
        asked, _ = parser.parse_known_args(arguments)
    asks_for_help = {"-h", "--help"} & set(arguments)
    if asked.services or asked.state or asks_for_help or not os.path.isfile(asked.file):
        return []
    if not state.has_dashboard(STATE):
        return []
    try:
        with open(asked.file, "rb") as file:
            data, _ = document.load(document.read_text(file, asked.file))
    except (EngineError, OSError):  # the engine says what is wrong
        return []
    is_export = isinstance(data, dict) and "target" in data and "targets" not in data
    return [*arguments, "--no-save", "--wait"] if is_export else []


def _state_of_board() -> Path:
    """Returns the dashboard's state directory. A wrong line in `.env` only warns, so that `halt` still works."""
    from chaosboard.paths import STATE, UNREAD

    for problem in UNREAD:
        print(f"warning: {problem}", file=sys.stderr)
    return STATE


def _forget_other_projects() -> None:
    for variable in OF_OTHER_PROJECTS:
        os.environ.pop(variable, None)


def _run_dashboard_command(name: str, arguments: list[str]) -> int:
    _forget_other_projects()
    from chaosboard.paths import STATE

    os.environ["CHAOSBOARD_STATE"] = str(STATE)
    if name == "manage":
        from chaosboard.manage import main as manage

        manage(["chaosboard manage", *arguments])
        return 0
    if name == "test":
        crash.exit_inconclusive()
        from chaosboard.management.pipeline.command import main as run_tests

        return terminal.exit_status(run_tests(arguments))
    if name == "mcp":
        from chaosboard.mcp.__main__ import main as serve

        return serve()
    if name in ("export", "apply"):
        crash.exit_inconclusive()
        from chaosboard.management import application_files

        return terminal.exit_status(application_files.main(name, arguments))
    from chaosboard.supervisor.__main__ import main as supervise

    sys.argv = [f"chaosboard {name}", *arguments, *(["--demo"] if name == "demo" else [])]
    return supervise()
