"""The engine alone: `python -m engine COMMAND`, such as run, check, discover, heal, lab, proxy or exec.

Each command imports what it needs: `halt` must not wait for the analysis of runs to load.
"""

import sys

from engine.formats import trace_links
from engine.runtime import terminal, utf8_mode
from engine.runtime.crash import BAD_INPUT, CRASHED, exit_inconclusive, usage_as_bad_input
from engine.runtime.garbage import collect_seldom

if __name__ == "__main__" and sys.argv[1:2] == ["exec"]:  # it lives as long as the command, and stays small
    from engine.proxy.exec.wrapper import main as execute

    sys.exit(execute(sys.argv[2:]))

if __name__ == "__main__":
    utf8_mode.ensure()
    terminal.protect()
    exit_inconclusive()
    collect_seldom()  # before the imports, which then take a quarter less time

import argparse
import getpass
import json
import os
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from engine import VERSION, state
from engine.errors import BadInput, EngineError, Problem
from engine.formats import text as words
from engine.run.commands import assess_arguments, kubernetes_choice
from engine.runtime import extras
from engine.runtime.installation import ENGINE
from engine.runtime.terminal import help_text, init_options, kubernetes_options, ssh_option


def main(
    argv: Sequence[str] | None = None,
    *,
    prog: str = ENGINE,
    others: Mapping[str, str] | None = None,
    render_pdf: Callable[..., bytes] | None = None,
) -> int:
    """Runs a command, and returns its exit status.

    `others` maps the commands that the caller handles itself to their help, so that `--help` lists them too.
    `render_pdf` makes the file of `assess --pdf`, for which the engine has no renderer.
    """
    with usage_as_bad_input():
        parser = _parser(prog, others, sys.argv[1:] if argv is None else argv)
        if any("@" in word or "password=" in word for word in parser.parse_known_args(argv)[1]):
            parser.error("Too many arguments. Put quotes around a URL that has spaces.")  # shows no password
        arguments = parser.parse_args(argv, argparse.Namespace(render_pdf=render_pdf))
    os.environ["CHAOSBOARD_STATE"] = str(arguments.state.absolute())  # where passwords are unsealed, too
    try:
        state.keep_private(arguments.state.absolute())
        if arguments.do in (_run, assess):  # a wrong link must never stop `halt` or `heal`
            trace_links.check()
        return terminal.exit_status(_perform(arguments))
    except BadInput as error:
        for problem in error.problems:
            is_of_argument = problem.where in ("text", "url") and not problem.line  # fields of the dashboard
            print(f"error: {problem.message if is_of_argument else problem}", file=sys.stderr)
    except EngineError as error:
        print(f"error: {error}", file=sys.stderr)
    except OSError as error:
        file = "" if error.filename is None else f"{error.filename}: "
        print(f"error: {file}{error.strerror or str(error) or type(error).__name__}", file=sys.stderr)
    except MemoryError:
        print("error: Out of memory. Use a smaller input, or allow more memory.", file=sys.stderr)
        return CRASHED
    except Exception:
        traceback.print_exc()
        print("error: chaosboard crashed. Report this with the lines above.", file=sys.stderr)
        return CRASHED
    return BAD_INPUT


def _perform(arguments: Any) -> int:
    """Calls the chosen command. It may install the extras that it needs, unless it only validates."""
    do: Callable[[Any], int] = arguments.do
    kubernetes_choice.apply_options(arguments)
    if getattr(arguments, "dry_run", False):
        return _dry_run(do, arguments)
    if do in (_doctor, import_):
        return do(arguments)
    with extras.on_first_use():
        return do(arguments)


def _dry_run(do: Callable[[Any], int], arguments: Any) -> int:
    """Calls the command without installing extras, and prints which ones a real run would install."""
    began = time.monotonic()
    try:
        status = do(arguments)
    except extras.Missing as error:
        if not error.is_installable:
            raise
        print("No plan is shown, because the nodes can't be listed yet.")
        status = 0
    for label in extras.missed_since(began).values():
        print(
            f"The run will install {label}. Until then, this plan can't check the parts that need that package."
        )
    return status


def _parser(
    prog: str = ENGINE, others: Mapping[str, str] | None = None, typed: Sequence[str] = ()
) -> argparse.ArgumentParser:
    """Builds the parser of all commands.

    Some commands need slow imports to declare their arguments. If `typed` has the command line, only the chosen command
    declares them.
    """
    chosen = next((word for word in typed if not word.startswith("-")), "")
    parser = argparse.ArgumentParser(
        prog=prog,
        usage="%(prog)s COMMAND [OPTIONS]",
        epilog="Run `%(prog)s COMMAND --help` for its options and exit codes.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"chaosboard {VERSION}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND", prog=prog, help=argparse.SUPPRESS)
    usual_codes = help_text.exit_codes("done", "", "internal error", "bad input or refused")
    for name, about in (others or {}).items():
        commands.add_parser(name, help=about, description=about)

    def command(
        name: str, do: Callable[[Any], int], help: str, add_arguments: Callable[[Any], None] | None = None
    ) -> argparse.ArgumentParser:
        added = commands.add_parser(name, help=help, description=help, epilog=usual_codes)
        added.add_argument(
            "--state", type=Path, default=state.root(), help="the state directory (CHAOSBOARD_STATE)"
        )
        added.set_defaults(do=do)
        if add_arguments and (name == chosen or not typed):
            add_arguments(added)
        return added

    verdicts = help_text.exit_codes("passed", "failed", "inconclusive", "bad input")
    command("run", _run, "run an experiment file", _arguments_of_run).epilog = verdicts
    sub = command(
        "search", _search, "find the fewest faults that make an experiment fail", _arguments_of_search
    )
    sub.epilog = help_text.exit_codes(
        "all runs passed", "failure found", "inconclusive or internal error", "bad input"
    )
    sub = command("assess", assess, "find where an application or cluster breaks")
    sub.epilog = help_text.exit_codes("no new finding", "new findings", "inconclusive", "bad input")
    assess_arguments.add_arguments(sub)
    sub = command("init", init, "write a file for `assess`, from an address and a recording")
    sub.epilog = help_text.exit_codes(*init_options.STATUSES)
    init_options.add_to_init(sub)
    sub = command("record", record, "record journeys in Chromium or from your tests, for `assess`")
    sub.epilog = help_text.exit_codes(*init_options.STATUSES)
    init_options.add_to_record(sub)
    sub = command("import", import_, "convert a Chaos Toolkit, Chaos Mesh or Litmus experiment")
    sub.add_argument("file", type=Path)
    command("check", _check, "analyze an operation history", _arguments_of_check).epilog = verdicts
    sub = command("discover", discover, "find services on this host, in a file or at an address")
    sub.add_argument(
        "source",
        nargs="?",
        metavar="FILE|FOLDER|URL",
        help=(
            "a URL or host:port finds its whole cluster; env:NAME, file:PATH or - keeps a URL's password out of "
            "the process list; default: what runs here"
        ),
    )
    many: dict[str, Any] = {"action": "append", "default": []}
    sub.add_argument("-f", "--file", type=Path, help="compose file or manifest; repeat to merge", **many)
    sub.add_argument("--env-file", type=Path, metavar="FILE", help="variables in place of .env", **many)
    sub.add_argument("--profile", help="compose profile to enable, or * for all", **many)
    ssh_option.add_ssh(sub)
    kubernetes_options.add_context(sub)
    sub.add_argument("--yes", action="store_true", help="with --ssh: connect without asking")
    sub.add_argument("--json", action="store_true")
    sub = command("heal", heal, "roll back the faults of runs that crashed")
    sub.epilog = help_text.exit_codes("no fault is left", "a fault is left", "internal error", "bad input")
    sub.add_argument("--all", action="store_true", help="also roll back faults of active runs")
    sub.add_argument("--json", action="store_true")
    sub = command("halt", halt, "stop all runs, roll back all faults and block new runs")
    sub.epilog = help_text.exit_codes(
        "halted", "a fault is left or the halt was not stored", "internal error", "bad input"
    )
    sub.add_argument("--reason", required=True, help="reason, shown to everyone")
    sub.add_argument("--by", default=getpass.getuser(), help="your name; default: the system user")
    sub = command("clean-hosts", _clean_hosts, "remove chaosboard's files and processes from SSH hosts")
    sub.epilog = help_text.exit_codes("done", "a host was not cleaned", "internal error", "bad input")
    sub.add_argument("hosts", nargs="+", metavar="HOST", help="as for ssh, or [USER@]HOST[:PORT]")
    sub.add_argument(
        "--ssh", nargs="?", const="", default="", metavar="USER", help="the user; default: from ~/.ssh/config"
    )
    sub.add_argument("--folder", default="~/.chaosboard", help="the ssh driver's folder, if you changed it")
    command("resume", resume, "allow new runs after a halt")
    sub = command(
        "list", list_, "list the available faults, probes, drivers and other plug-ins", _arguments_of_list
    )
    sub.epilog = help_text.exit_codes("done", "a plug-in failed to load", "internal error", "bad input")
    sub = command("doctor", _doctor, "show which faults work on this host, and what is missing")
    sub.add_argument("--json", action="store_true", help="print JSON")
    command(
        "lab",
        lambda arguments: BAD_INPUT,
        "start and stop local test clusters",
        _arguments_of_lab,
    )
    sub = command("links", links, "list the links of the link proxy")
    sub.add_argument("do_what", nargs="?", choices=["close"], metavar="close")
    sub.add_argument("address", nargs="?", help="the link to close, as listed")
    sub.add_argument("--all", action="store_true", help="close all links")
    sub.add_argument("--json", action="store_true")
    sub = command("proxy", proxy, "run the link proxy, with Toxiproxy's HTTP API")
    sub.add_argument(
        "--api",
        metavar="HOST:PORT",
        help="address of the HTTP API, or none; default: 127.0.0.1:8474",
    )
    sub.add_argument("--stay", action="store_true", help="take over when the current proxy ends")
    sub = command("exec", exec_, "run a command so that faults can reach its outgoing calls")
    sub.epilog = "Exit codes: the same as for the command that you run."
    sub.add_argument(
        "--trust", metavar="HOST", help="let faults decrypt its HTTPS calls to this host", **many
    )
    sub.add_argument("words", nargs="+", metavar="-- COMMAND", help="the command and its arguments")
    sub = command("trust", _trust, "let faults decrypt HTTPS calls to chosen hosts for 7 days")
    sub.add_argument("hosts", nargs="*", metavar="HOST", help="host or host:port; without any, list them")
    sub.add_argument("--revoke", action="store_true", help="end the consent, and delete its key")
    sub = command("warden", watch, "roll back expired and orphaned faults")
    sub.add_argument("--stay", action="store_true", help="keep running without active faults")
    command(
        "chaostoolkit",
        lambda arguments: BAD_INPUT,
        "run a step of an experiment exported to Chaos Toolkit",
        _arguments_of_chaos_toolkit,
    ).epilog = "Exit codes: 0 if the step succeeded, and another code if it did not."
    listed = help_text.command_list({name: sub.description or "" for name, sub in commands.choices.items()})
    parser.description = f"Inject faults, measure recovery, verify data.\n{listed}"
    return parser


def _arguments_of_run(parser: argparse.ArgumentParser) -> None:
    from engine.run.commands import run_command

    run_command.arguments(parser)


def _arguments_of_search(parser: argparse.ArgumentParser) -> None:
    from engine.run.commands import search_command

    search_command.arguments(parser)


def _arguments_of_check(parser: argparse.ArgumentParser) -> None:
    from engine.judge.histories import check_command

    check_command.arguments(parser)


def _arguments_of_list(parser: argparse.ArgumentParser) -> None:
    from engine.inspection import catalogue

    parser.add_argument("family", nargs="?", choices=[*sorted(catalogue.FAMILIES), "plugins"])
    parser.add_argument("--markdown", action="store_true", help="print docs/faults.md")


def _arguments_of_lab(parser: argparse.ArgumentParser) -> None:
    from engine.lab import command

    command.arguments(parser)


def _arguments_of_chaos_toolkit(parser: argparse.ArgumentParser) -> None:
    from engine.run.commands import chaos_toolkit

    chaos_toolkit.arguments(parser)


def _run(arguments: Any) -> int:
    from engine.run.commands import run_command

    return run_command.run(arguments)


def _search(arguments: Any) -> int:
    from engine.run.commands import search_command

    return search_command.search(arguments)


def _check(arguments: Any) -> int:
    from engine.judge.histories import check_command

    return check_command.check(arguments)


def _doctor(arguments: Any) -> int:
    from engine.inspection import doctor_command

    return doctor_command.doctor(arguments)


def _clean_hosts(arguments: Any) -> int:
    """Rolls back the expired faults on the hosts, and then removes chaosboard's files, which a rollback needs."""
    from engine import undo
    from engine.drivers.ssh import cleaning, place

    folder, hosts = arguments.state.absolute(), {place.place_at(host).host for host in arguments.hosts}
    for record in undo.records(folder):
        host = record.node["driver"]["ssh"]["host"] if record.driver == "ssh" else None
        if host in hosts and undo.expired(folder, record) and (healed := undo.heal(folder, record.id)):
            print(f"{host}: {record.line}: {words.display_word(healed.state)}, {healed.text}")
    return cleaning.clean_hosts(arguments)


def _trust(arguments: Any) -> int:
    from engine.proxy.trust import command

    return command.trust(arguments)


def assess(arguments: Any) -> int:
    from engine.run.commands import assess_command

    return assess_command.assess(arguments)


def init(arguments: Any) -> int:
    from engine.journeys.recording import commands

    return commands.init(arguments)


def record(arguments: Any) -> int:
    from engine.journeys.recording import commands

    return commands.record(arguments)


def import_(arguments: Any) -> int:
    from engine import exchange
    from engine.run.commands import input_file

    imported = exchange.read(input_file.text_of(arguments.file), environment=os.environ)
    if imported is None:
        raise BadInput(
            [Problem(str(arguments.file), "This is not a Chaos Toolkit, Chaos Mesh or Litmus experiment.")]
        )
    print(imported.to_yaml(), end="")
    return 0


def discover(arguments: Any) -> int:
    from engine.inspection import discover_command

    return discover_command.discover(arguments)


def heal(arguments: Any) -> int:
    from engine import undo
    from engine.undo.leftovers import outcomes

    folder = arguments.state.absolute()
    faults = outcomes(folder, undo.heal_all(folder, expired_only=not arguments.all))
    gone = sum(fault.state == "clean" for fault in faults)
    if arguments.json:
        print(json.dumps([fault._asdict() for fault in faults]))
    elif faults:
        print(*faults, f"{gone} of {words.count(len(faults), 'fault')} rolled back.", sep="\n")
    else:
        print("No active faults.")
    return 0 if gone == len(faults) else 1


def halt(arguments: Any) -> int:
    from engine import undo
    from engine.undo.leftovers import outcomes

    if not arguments.reason.strip():
        raise BadInput([Problem("--reason", "Enter a reason.")])
    folder = arguments.state.absolute()
    why_not = ""
    try:
        state.halt(folder, arguments.by, arguments.reason.strip())
    except OSError as error:
        why_not = f"Can't store the halt in {folder}: {error.strerror}. Runs can still inject faults."
    faults = outcomes(folder, undo.heal_all(folder))
    print(*faults, why_not or f"All experiments halted. Resume with: {ENGINE} resume", sep="\n")
    if why_not:
        return 1
    return 0 if all(fault.state == "clean" for fault in faults) else 1


def resume(arguments: Any) -> int:
    state.resume(arguments.state.absolute())
    print("Resumed. New runs can start.")
    return 0


def list_(arguments: Any) -> int:
    from engine.run.commands import list_command

    return list_command.list_(arguments)


def links(arguments: Any) -> int:
    from engine.run.commands import links_command

    return links_command.links(arguments)


def proxy(arguments: Any) -> int:
    from engine.proxy.server import main as serve

    serve(arguments.state.absolute(), arguments.api, stay=arguments.stay)
    return 0


def exec_(arguments: Any) -> int:
    from engine.proxy.exec import wrapper

    return wrapper.main([*(f"--trust={host}" for host in arguments.trust), "--", *arguments.words])


def watch(arguments: Any) -> int:
    """Runs the warden, which rolls back expired and orphaned faults."""
    from engine.undo import warden

    return warden.main(arguments.state.absolute(), stay=arguments.stay)


if __name__ == "__main__":
    sys.exit(main())
