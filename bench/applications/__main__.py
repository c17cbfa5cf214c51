"""The command line: measures the chosen applications and prints the table."""

import argparse
import shutil
import signal
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from bench import applications
from bench.applications._application import Application
from bench.applications._keycloak import KEYCLOAK
from bench.applications._measure import Outcome, assess, measure
from bench.applications._mediawiki import MEDIAWIKI
from bench.applications._parse import PARSE
from bench.applications._pretix import PRETIX
from bench.applications._recording import record
from bench.applications._redmine import REDMINE
from bench.applications._registry import REGISTRY
from bench.applications._stack import Stack
from bench.applications._synapse import SYNAPSE
from bench.applications._unleash import UNLEASH
from bench.recall._build import SetupError
from engine.errors import EngineError
from engine.lab import CannotRun
from tests.support.runs.wardens import end_warden

APPLICATIONS = {
    each.name: each for each in (MEDIAWIKI, REDMINE, PRETIX, PARSE, REGISTRY, SYNAPSE, UNLEASH, KEYCLOAK)
}
interrupted = threading.Event()


def run(application: Application, args: argparse.Namespace) -> Outcome:
    outcome = Outcome()
    if interrupted.is_set():
        return Outcome(problems=["stopped"])
    with tempfile.TemporaryDirectory(prefix=f"{application.name}-") as temporary:
        folder = Path(temporary).resolve()
        try:
            with closing(Stack(folder)) as stack:
                outcome.version = application.up(stack)
                measure(application, stack, record(application, stack), outcome)
                if args.assess and not outcome.problems and not interrupted.is_set():
                    assess(stack, args.options, outcome)
                report(application, outcome)
                if args.stay:
                    print(f"{application.name} runs in {folder}: nsenter --net={stack.namespace}", flush=True)
                    interrupted.wait()
        except (SetupError, CannotRun, EngineError, OSError) as error:
            outcome.problems.append(str(error))
            report(application, outcome)
        end_warden(folder / "state")
        if args.keep:
            (args.keep / application.name).mkdir(parents=True, exist_ok=True)
            for file in filter(Path.is_file, folder.iterdir()):
                shutil.copy(file, args.keep / application.name)
            if (journal := folder / "state/assessments").exists():
                shutil.copytree(journal, args.keep / application.name / "assessments", dirs_exist_ok=True)
    return outcome


def report(application: Application, outcome: Outcome) -> None:
    lines = [
        *outcome.problems,
        *(f"{each['class']} {each['kind']}: {each['text']}" for each in outcome.findings),
    ]
    print(f"{application.name}: {'failed' if outcome.problems else 'passed'}", *lines, sep="\n  ", flush=True)


def table(outcomes: dict[str, Outcome]) -> str:
    rows = [
        [
            "application",
            "version",
            "result",
            "minutes to the file",
            "minutes to assess",
            "seconds to a defect",
            "findings",
        ],
        ["---"] * 7,
    ]
    for name, outcome in outcomes.items():
        minutes = [
            "–" if m is None else f"{m:.1f}" for m in (outcome.minutes_to_file, outcome.minutes_to_assess)
        ]
        findings = "–" if outcome.minutes_to_assess is None else str(len(outcome.findings))
        first = "–" if outcome.seconds_to_defect is None else f"{outcome.seconds_to_defect:.0f}"
        result = "failed" if outcome.problems else "passed"
        rows.append([name, outcome.version, result, *minutes, first, findings])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python -m bench.applications",
        description=applications.__doc__,
        formatter_class=argparse.RawTextHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(APPLICATIONS)}; default: all")
    parser.add_argument(
        "--assess", action="store_true", help="then assess each file, with the options after --"
    )
    parser.add_argument("--side-by-side", action="store_true", help="run all applications at once")
    parser.add_argument(
        "--keep", type=Path, metavar="DIR", help="keep recordings, files, results and logs here"
    )
    parser.add_argument(
        "--stay", action="store_true", help="leave them running until Ctrl-C, to check findings"
    )
    end = words.index("--") if "--" in words else len(words)
    args = parser.parse_intermixed_args(words[:end], argparse.Namespace(options=words[end + 1 :]))
    if unknown := set(args.names) - set(APPLICATIONS):
        parser.error(f"No application is called {min(unknown)}. Choose from {', '.join(APPLICATIONS)}.")
    if args.options and not args.assess:
        parser.error("The options after -- are those of the assessment. Add --assess.")
    return args


def main(words: list[str]) -> int:
    args = parse(words)
    names = list(dict.fromkeys(args.names or APPLICATIONS))
    signal.signal(signal.SIGINT, lambda *_: interrupted.set())
    with ThreadPoolExecutor(len(names) if args.side_by_side or args.stay else 1) as pool:
        jobs = {name: pool.submit(run, APPLICATIONS[name], args) for name in names}
    outcomes = {name: job.result() for name, job in jobs.items()}
    print(f"\n{table(outcomes)}")
    return int(any(outcome.problems for outcome in outcomes.values()))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
