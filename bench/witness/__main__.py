"""The command line: plays the scenes, compares the claims, and prints the table."""

import argparse
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench import witness
from bench.witness._bugsink import Bugsink
from bench.witness._gitea import Gitea
from bench.witness._mailman import Mailman
from bench.witness._pretix import Pretix
from bench.witness._scenes import play
from bench.witness._table import report
from bench.witness._voting import Voting
from engine import ROOT

APPLICATIONS = {each.name: each for each in (Pretix, Voting, Gitea, Bugsink, Mailman)}


def in_namespaces(name: str, args: argparse.Namespace) -> int:
    with (
        tempfile.TemporaryDirectory(prefix="cbw") as folder,
        APPLICATIONS[name](Path(folder)).namespaces() as enter,
    ):
        options = ["--inside", folder, "--scenes", args.scenes, "--keep", str(args.keep)]
        return subprocess.run(
            [*enter, sys.executable, "-m", "bench.witness", name, *options], cwd=ROOT
        ).returncode


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.witness", description=witness.__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(APPLICATIONS)}; default: all")
    parser.add_argument("--scenes", default="", metavar="REGEX", help="only these, such as 'kill|cut-vote'")
    parser.add_argument(
        "--keep",
        type=Path,
        metavar="DIR",
        help="keep runs and pictures here; its scenes are not played again",
    )
    parser.add_argument("--side-by-side", action="store_true", help="run all applications at once")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    args = parser.parse_args(words)
    if unknown := set(args.names) - set(APPLICATIONS):
        parser.error(f"No application is called {min(unknown)}. Choose from {', '.join(APPLICATIONS)}.")
    return args


def main(words: list[str]) -> int:
    args = parse(words)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    names = list(dict.fromkeys(args.names or APPLICATIONS))
    if args.inside:
        play(APPLICATIONS[names[0]](args.inside), args.scenes, args.keep)
        return 0
    with tempfile.TemporaryDirectory(prefix="witness-") as temporary:
        args.keep = (args.keep or Path(temporary)).resolve()
        with ThreadPoolExecutor(len(names) if args.side_by_side else 1) as pool:
            codes = list(pool.map(lambda name: in_namespaces(name, args), names))
        return max(*codes, int(not report(args.keep)))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
