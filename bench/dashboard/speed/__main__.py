import argparse
import json
import signal
import sys
import tempfile
from contextlib import ExitStack
from itertools import product
from pathlib import Path

from bench.dashboard.speed import _table
from bench.dashboard.speed._boards import DATABASES, SIZES, Boards, check_out, serve_postgres
from engine import ROOT


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.speed")
    parser.add_argument("only", nargs="?", default="", help="a regular expression for the names to time")
    parser.add_argument("--peer", metavar="COMMIT", help="also time this commit")
    parser.add_argument("--database", choices=DATABASES, action="append", help="default: both")
    parser.add_argument("--size", choices=SIZES, action="append", help="default: both")
    parser.add_argument(
        "--rounds", type=int, default=3, help="calls of each request and command after the first"
    )
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the databases here, and reuse them")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write all figures to this file")
    return parser.parse_args()


def main() -> int:
    asked = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that PostgreSQL is stopped
    databases, sizes = asked.database or DATABASES, asked.size or list(SIZES)
    with ExitStack() as stack:
        folder = asked.keep or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chaosboard-")))
        folder.mkdir(parents=True, exist_ok=True)
        server = stack.enter_context(serve_postgres(folder.resolve())) if "postgres" in databases else None
        boards = {_table.OURS: Boards(ROOT, folder.resolve() / _table.OURS, server)}
        if asked.peer:
            of_peer = check_out(asked.peer, folder.resolve())
            boards[_table.PEER] = Boards(of_peer / "code", of_peer, server)
        figures: _table.Figures = {}
        for database, size, who in product(databases, sizes, boards):
            timed = boards[who].time(database, size, asked.only, asked.rounds)
            figures.setdefault(database, {}).setdefault(who, {})[size] = timed
            if asked.json:
                asked.json.write_text(json.dumps(figures, indent=1))
    return int(_table.print_tables(figures) > 0)


if __name__ == "__main__":
    sys.exit(main())
