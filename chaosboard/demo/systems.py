"""The demo's processes: systems started in the background, then the experiments."""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

import psutil

from apps.dashboard.demo import progress
from chaosboard import processes
from chaosboard.demo._shop_code import EditableShop
from engine.errors import EngineError
from engine.formats.text import join
from engine.lab import CannotRun, fetching, programs
from engine.lab.cluster import Cluster
from engine.lab.programs import Program
from engine.lab.systems import REGISTRY
from engine.state import PART

PORTS = {
    "etcd": (23791, 23792, 23793, 23801, 23802, 23803),
    "valkey": (23611, 23612, 23613, 23621, 23622, 23623),
    "shop": tuple(range(23811, 23829)),
}
# The demo's tests find the first three. The proposed tests find the others.
WEAK = ("duplicate-effect", "hard-dependency", "retry-storm", "no-timeout", "lost-writes", "lost-effect")


class Demo:
    def __init__(self, state: Path, home: Path, url: str, say: Callable[[str], None]) -> None:
        self.state = state
        self.home = home
        self.url = url
        self.say = say
        self.systems = [_system(name, state) for name in PORTS]
        self.began = time.time()
        self._starting: dict[Future[None], Cluster] = {}
        self._started: list[Cluster] = []
        self._listed: list[Cluster] = []
        self._experiments: subprocess.Popen[bytes] | None = None
        self._stopping = threading.Event()

    def start_systems(self) -> None:
        """Starts them in the background, each as soon as its programs are there."""
        pool = ThreadPoolExecutor(len(self.systems) + 1, "demo")
        missing = {system: system.system.missing() for system in self.systems}
        wanted = [program for lacks in missing.values() for program in lacks]
        fetched = pool.submit(fetching.fetch, wanted, programs.folder(), self.say, self._stopping)
        for system, lacks in missing.items():
            self._starting[pool.submit(self._start, system, lacks, fetched)] = system
        pool.shutdown(wait=False)

    def _start(self, system: Cluster, lacks: list[Program], fetched: Future[dict[Program, str]]) -> None:
        if lacks:
            names = join([program.name for program in lacks])
            self._report(system, progress.Stage.FETCHING, f"Downloading {names}. This happens only once.")
        if reasons := [fetched.result()[program] for program in lacks if program in fetched.result()]:
            raise CannotRun(f"{system.name}: {' '.join(reasons).removesuffix('.')}")
        if not self._stopping.is_set():
            self._report(system, progress.Stage.STARTING)
            system.start()

    def _report(self, system: Cluster, stage: progress.Stage, text: str = "") -> None:
        progress.report(self.state, system.name, stage, text)

    def has_failed(self) -> bool:
        return all(system.stage == progress.Stage.ERRORED for system in progress.read(self.state))

    def systems_started(self) -> bool:
        return not self._starting

    def check(self) -> None:
        """Reports the systems that started or failed since the last call."""
        laid_out = [system for system in self.systems if system.servers]
        if self._starting and laid_out != self._listed:
            with suppress(OSError):
                self._list(laid_out)  # after kill -9, the next start closes the links in this list
        self._check_experiments()
        for future in [f for f in self._starting if f.done()]:
            system = self._starting.pop(future)
            try:
                future.result()
            except (EngineError, OSError) as error:
                self.say(f"  {error}. Continuing without it.")
                self._report(system, progress.Stage.ERRORED, f"{error}.".removeprefix(f"{system.name}: "))
                system.stop()
            else:
                self._started.append(system)
                self._report(system, progress.Stage.WAITING, "The servers are up.")
                self.say(f"  {system.name:<16}up: {', '.join(server.name for server in system.servers)}")

    def _check_experiments(self) -> None:
        if not self._experiments or self._experiments.poll() is None:
            return
        self._experiments = None
        for system in progress.read(self.state):
            if not system.has_ended:
                why = "The demo stopped before this test ended. See its terminal for the cause."
                progress.report(self.state, system.system, progress.Stage.ERRORED, why)

    def _list(self, systems: list[Cluster]) -> Path:
        file = progress.systems_file(self.state)
        documents = {system.name: system.documents() for system in systems}
        file.write_text(json.dumps(documents, indent=1), encoding="utf-8")
        self._listed = systems
        return file

    def start_experiments(self) -> None:
        if not self._started:
            self.say("No demo system can run on this machine. chaosboard is running.")
            return
        file = self._list([system for system in self.systems if system in self._started])
        self._experiments = processes.launch(
            [sys.executable, "-m", "chaosboard.demo", str(file), self.url, str(self.began)],
            state=self.state,
            log=None,
            cwd=self.home,
            extra={PART: "demo", "CHAOSBOARD_STATE": str(self.state), "PYTHONUNBUFFERED": "1"},
        )

    def stop_experiments(self) -> None:
        if self._experiments and self._experiments.poll() is None:
            with suppress(psutil.NoSuchProcess):
                processes.stop([psutil.Process(self._experiments.pid)], grace=1)

    def stop_systems(self) -> None:
        self._stopping.set()
        wait(self._starting, timeout=35)
        for system in self.systems:
            system.stop()


def _system(name: str, state: Path) -> Cluster:
    """Links let the shop's outgoing calls fail and cut Valkey's leader off, both without root."""
    is_shop = name == "shop"
    return Cluster(
        EditableShop(weak=list(WEAK)) if is_shop else REGISTRY.get(name)(),
        progress.folder(state) / name,
        state,
        name=f"{name} demo",
        environment="demo",
        preferred=PORTS[name],
        linked=name != "etcd",
    )
