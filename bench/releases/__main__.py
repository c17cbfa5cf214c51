"""The command line: proves or assesses both releases of the chosen cases, and prints the table."""

import argparse
import json
import shutil
import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import asdict
from pathlib import Path

from bench import releases
from bench.applications._stack import Stack
from bench.recall.__main__ import interrupted, not_kept
from bench.recall._build import SetupError
from bench.recall._cases import FORMS
from bench.releases._cases import Case, load
from bench.releases._install import install
from bench.releases._running import assess, prove, start
from bench.releases._table import CLOSED, FOUND, Outcome, Row, table
from engine.lab import CannotRun
from tests.support.runs.wardens import end_warden

STOPPED = Outcome(problem="stopped")


def measure(case: Case, form: str, args: argparse.Namespace) -> Outcome:
    options = [*(f"--only={name}" for name in case.only if not args.all_questions), *args.options]
    kept = args.keep / f"{case.name}-{form}{'-proof' * args.proof}" if args.keep else None
    if kept and (kept / "outcome.json").exists():
        saved = json.loads((kept / "outcome.json").read_text())
        if saved.pop("options") == options:
            return Outcome(**saved)
    if interrupted.is_set():
        return STOPPED
    with tempfile.TemporaryDirectory(prefix=f"{case.name}-") as temporary:
        folder = Path(temporary).resolve()
        try:
            install(case, form)
            with closing(Stack(folder)) as stack:
                start(case, form, stack)
                if interrupted.is_set():
                    return STOPPED
                outcome = prove(case, form, stack) if args.proof else assess(case, form, stack, options)
        except (SetupError, CannotRun, OSError) as error:
            print(f"{case.name} {form}: {error}", file=sys.stderr)
            outcome = Outcome(problem="errored")
        end_warden(folder / "state")
        if interrupted.is_set():
            outcome = STOPPED
        if kept:
            shutil.rmtree(kept, ignore_errors=True)
            shutil.copytree(folder, kept, symlinks=True, ignore=not_kept)
            if not outcome.problem and not args.proof:
                (kept / "outcome.json").write_text(json.dumps({**asdict(outcome), "options": options}))
    print(f"{case.name} {form}: {outcome.problem or 'done'}", flush=True)
    return outcome


def parse(words: list[str], cases: dict[str, Case]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python -m bench.releases",
        description=releases.__doc__,
        formatter_class=argparse.RawTextHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(cases)}; default: all")
    parser.add_argument("--proof", action="store_true", help="show each bug without chaosboard")
    parser.add_argument("--all-questions", action="store_true", help="make whole assessments")
    parser.add_argument(
        "--side-by-side", type=int, default=4, metavar="N", help="releases at once; default: 4"
    )
    parser.add_argument(
        "--keep",
        type=Path,
        metavar="DIR",
        help="keep runs and logs here, and reuse assessments with the same options",
    )
    end = words.index("--") if "--" in words else len(words)
    args = parser.parse_intermixed_args(words[:end], argparse.Namespace(options=words[end + 1 :]))
    if unknown := set(args.names) - set(cases):
        parser.error(f"No case is called {min(unknown)}. Choose from {', '.join(cases)}.")
    if args.side_by_side < 1:
        parser.error("--side-by-side must be at least 1.")
    if args.proof and (args.options or args.all_questions):
        parser.error("--proof makes no assessment. Leave out --all-questions and the options after --.")
    return args


def main(words: list[str]) -> int:
    cases = load()
    args = parse(words, cases)
    chosen = [cases[name] for name in dict.fromkeys(args.names or cases)]
    signal.signal(signal.SIGINT, lambda *_: interrupted.set())
    with ThreadPoolExecutor(args.side_by_side) as pool:
        jobs = {
            case.name: {form: pool.submit(measure, case, form, args) for form in FORMS} for case in chosen
        }
    rows = [Row(case, {form: job.result() for form, job in jobs[case.name].items()}) for case in chosen]
    if args.proof:
        print(f"\n{table([row.proof_cells() for row in rows])}")
        return int(not all(row.is_proved for row in rows))
    found, closed = sum(row.weak == FOUND for row in rows), sum(row.fixed == CLOSED for row in rows)
    print(f"\n{table([row.result_cells() for row in rows])}\n")
    print(f"{found} of {len(rows)} found, and {closed} of these closed.")
    return int(closed < len(rows))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
