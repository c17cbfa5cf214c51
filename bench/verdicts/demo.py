"""The verdicts of the demo on a busy machine: `python -m bench.demo [--times 20] [--parallel 3] [WORD …]`.

Each time, a system of the demo is started afresh and has its experiment. So many run at once that they keep the
machine busy. Printed are the verdicts, and how often the leader changed, by system. WORDs select systems.
"""

import argparse
import os
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from engine import ROOT
from engine.errors import EngineError
from engine.experiment import Experiment, load
from engine.lab import CannotRun
from engine.lab.cluster import Cluster
from engine.lab.systems import REGISTRY
from engine.run import runner
from engine.target import Target

EXPERIMENTS = {f"{path.stem} demo": path for path in sorted((ROOT / "chaosboard" / "demo").glob("*.yaml"))}


def attempt(name: str, directory: Path) -> tuple[str, int]:
    """The verdict after one start, and how often the leader changed."""
    cluster = Cluster(REGISTRY.get(name.removesuffix(" demo"))(), directory / "lab", directory, name=name)
    try:
        cluster.start()
        experiment = Experiment.from_dict(*load(EXPERIMENTS[name].read_text()))
        services = {document["name"]: Target.from_dict(document) for document in cluster.documents()}
        result = runner.run(
            experiment,
            services[experiment.target],
            directory=directory / "run",
            state=directory,
            emit=lambda events: None,
            stop=lambda: "",
            run_id=directory.name,
            watched=[services[watched] for watched in experiment.watched],
        )
    except (CannotRun, EngineError) as error:
        return f"no run ({error})", 0
    finally:
        cluster.stop()
    changes = len(result.leader_changes)
    print(
        f"  {name}: {result.verdict.value}: {result.headline}; the leader changed {changes} times", flush=True
    )
    return result.verdict.value, changes


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--times", type=int, default=20, help="starts of each system")
    parser.add_argument("--parallel", type=int, default=3, help="systems that run at once")
    parser.add_argument("words", nargs="*", help="only systems whose name has one of them")
    options = parser.parse_args()
    names = [name for name in EXPERIMENTS if not options.words or any(word in name for word in options.words)]
    folder = Path(tempfile.mkdtemp(prefix="chaosboard-demo-"))
    folder.chmod(0o711)  # PostgreSQL runs as nobody there
    os.environ["CHAOSBOARD_STATE"] = str(folder)
    tasks = [
        (name, folder / "labs" / f"{name.split()[0]}-{i}") for i in range(options.times) for name in names
    ]
    for _, directory in tasks:
        directory.mkdir(parents=True)
    with ProcessPoolExecutor(options.parallel) as pool:  # as on a board, each run has a process
        outcomes = list(pool.map(attempt, *zip(*tasks, strict=True)))
    same = True
    for name in names:
        own = [outcome for (of, _), outcome in zip(tasks, outcomes, strict=True) if of == name]
        verdicts, changes = (Counter(values) for values in zip(*own, strict=True))
        same &= len(verdicts) == 1
        (verdict, times), *_ = verdicts.most_common()
        leaders = ", ".join(f"{number} times in {starts}" for number, starts in sorted(changes.items()))
        print(f"demo: {name}: {verdict} in {times} of {len(own)} starts; the leader changed {leaders}")
    print(f"demo: load {os.getloadavg()[0]:.1f} on {os.cpu_count()} processors; the runs are in {folder}")
    return 0 if same else 1


if __name__ == "__main__":
    sys.exit(main())
