"""Finds tests that fail by chance: `python -m bench.flakes [--times 5] [--busy 1] [--phase timing] [TEST …]`, as root.

Runs a phase of `make test-systems`, or the given tests, again and again beside processes that each keep a core busy.
It installs nothing, so run `make test-systems` once before. Exits with 1 if a test failed.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from xml.etree import ElementTree

from engine import ROOT

BURNER = "import os, sys\nparent = int(sys.argv[1])\nwhile os.getppid() == parent: sum(range(100_000))"


@contextmanager
def busy_cores(count: int) -> Iterator[None]:
    """The processes also end when this one is killed."""
    with ExitStack() as stack:
        for _ in range(count):
            burner = stack.enter_context(subprocess.Popen([sys.executable, "-c", BURNER, str(os.getpid())]))
            stack.callback(burner.kill)
        yield


def failures(phase: str, tests: list[str]) -> dict[str, str]:
    """Runs the tests once. Returns those that failed, each with the first line of its error."""
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "junit.xml")
        settings = {
            "BIN": str(Path(sys.executable).parent),
            "PHASE": phase,
            "PYTEST_ADDOPTS": f"{os.environ.get('PYTEST_ADDOPTS', '')} --junitxml={report}",
        }
        status = subprocess.call([".ci/test", "systems", *tests], cwd=ROOT, env=os.environ | settings)
        cases = ElementTree.parse(report).iter("testcase") if report.exists() else ()
        failed = {
            f"{case.get('classname')}::{case.get('name')}": problem.get("message", "").partition("\n")[0]
            for case in cases
            for problem in (*case.findall("failure"), *case.findall("error"))
        }
    if status and not failed:
        sys.exit(f"The tests ended with status {status}, but none failed. See the messages above.")
    return failed


def main(times: int, busy: int, phase: str, tests: list[str]) -> int:
    errors: dict[str, list[str]] = defaultdict(list)
    with busy_cores(busy):
        for number in range(1, times + 1):
            print(f"Round {number} of {times}", flush=True)
            for test, error in failures(phase, tests).items():
                errors[test].append(f"round {number}: {error[:200]}")
    print(f"\nRounds: {times}. Busy processes: {busy}. Tests that failed: {len(errors)}.")
    for test, lines in sorted(errors.items()):
        print(test, *lines, sep="\n  ")
    return 1 if errors else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--times", type=int, default=5, help="rounds")
    parser.add_argument("--busy", type=int, default=1, help="processes that keep a core busy")
    parser.add_argument("--phase", choices=("others", "timing", "whole"), default="timing")
    parser.add_argument("tests", nargs="*", metavar="TEST", help="files or tests, in place of the phase")
    sys.exit(main(**vars(parser.parse_args())))
