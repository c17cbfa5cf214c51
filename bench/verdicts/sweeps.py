"""The long tests over the registries, of which CI runs a few cases each: `python -m bench.sweeps`, as root.

Each template runs on its weak and its sound twin, each client against a server that refuses its writes, and each
fault with an empty injection. The labs that start slowly have their links cut. Each job of Add test runs in a browser,
and so does a schedule whose service gets worse.
"""

import subprocess
import sys

from engine import ROOT

if __name__ == "__main__":
    tests = "-m sweep -n 2 --dist loadfile"
    sys.exit(subprocess.run(["make", "test-systems", f"TESTS={tests}"], cwd=ROOT).returncode)
