"""One case on one target. A forked process injects the fault and is killed with SIGKILL, so only the warden rolls back.

A whole `chaosboard run` for each case would take the guest ten times as long.
"""

import contextlib
import ctypes
import multiprocessing
import os
import pwd
import random
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path

import yaml

from bench.guest import _system
from bench.guest._cases import Case
from bench.guest._client import comes_true, get
from bench.guest._targets import Target, environment, shell
from engine import drivers, state, undo
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.undo import warden

LEASE = 1.5  # seconds
_SET_DUMPABLE = 4


@contextlib.contextmanager
def forked(user: str, work: Callable[[Connection], None]) -> Iterator[Connection]:
    """Runs `work` as the user, and kills its process at the end."""
    here, there = multiprocessing.Pipe()

    def become() -> None:
        account = pwd.getpwnam(user)
        os.setgroups([])
        os.setgid(account.pw_gid)
        os.setuid(account.pw_uid)
        ctypes.CDLL(None).prctl(_SET_DUMPABLE, 1)  # else its own files in /proc would be root's
        os.environ.clear()
        os.environ.update(environment(user))
        os.chdir(account.pw_dir)
        work(there)

    child = multiprocessing.get_context("fork").Process(target=become)
    child.start()
    there.close()
    try:
        yield here
    finally:
        child.kill()
        child.join()


def _inject(case: Case, target: Target, bench: Connection) -> None:
    """Sends the record or the error. Then renews the lease, and answers each message with the effect."""
    node = {"name": "target", "address": "{}:{}".format(*target.address), "driver": target.driver}
    fault = yaml.safe_load(case.fault.replace("DATA", str(target.data)))
    document = {
        "name": "trial",
        "targets": [{"name": "target", "kind": "http", "nodes": [node]}],
        "steady_state": [{"probe": "http"}],
        "faults": [{"for": "120s", **fault}],
    }
    try:
        experiment = Experiment.from_dict(document)
        step, service = experiment.faults[0], drivers.find(experiment.targets[0])
        [piece] = step.fault.aim(service, None, random.Random(0)).pieces
        record = undo.prepare(state.root(), "trial", "f0", step.kind, piece.fault, piece.node, 120, lease=20)
        warden.ensure(state.root())
        record = undo.inject(state.root(), record)
    except EngineError as error:
        bench.send(str(error))
        return
    bench.send(record)
    while True:
        undo.renew(state.root(), record, LEASE)
        if bench.poll(LEASE / 5) and bench.recv():
            undo.renew(state.root(), record, 10)
            effect = undo.effect(record)
            undo.renew(state.root(), record, LEASE)
            bench.send(effect)


def attempt(case: Case, target: Target, available: set[str]) -> str:
    """Returns the figures, or raises AssertionError. `available` are the faults that `doctor` lists for the injector."""
    if case.before:
        shell(f"nsenter -n -t {target.pid} {case.before}")
    try:
        return _attempt(case, target, available)
    finally:
        if case.after:
            shell(f"nsenter -n -t {target.pid} {case.after}", check=False)


def _attempt(case: Case, target: Target, available: set[str]) -> str:
    before = {} if case.is_refused(target) else _system.state(target)
    life = get(target.address).body
    get(target.address, "open")  # a connection for the faults that hit only open ones
    record = None
    try:
        with forked(target.injector, lambda bench: _inject(case, target, bench)) as injector:
            if isinstance(answer := injector.recv(), str):
                assert case.is_refused(target), f"refused: {answer}"
                assert "root" in answer, f"refused without naming root: {answer}"
                return "refused: needs root"
            record = answer
            assert not case.is_refused(target), "injected, although it needs root"
            assert case.kind in available, "injected, although doctor does not list it"
            figures = case.check(target, life)
            injector.send("effect")
            mechanism = getattr(injector.recv(), "mechanism", "")
            assert case.mechanism in mechanism, f"{figures}, but by {mechanism or 'no named mechanism'}"
    finally:
        killed = time.monotonic()
        if record:
            _await_rollback(target, record)
    took = time.monotonic() - killed
    assert comes_true(lambda: get(target.address, "call").body == b"200 8", 10), "it does not work again"
    after = _system.state(target)
    changed = {key: (before.get(key), after[key]) for key in after if before.get(key) != after[key]}
    assert not changed, f"differs after the rollback: {changed}"
    return f"{figures}{f', by {mechanism}' if mechanism else ''}; rolled back {took:.1f} s after kill -9"


def _await_rollback(target: Target, record: undo.UndoRecord) -> None:
    folder = undo.folder(Path(environment(target.injector)["CHAOSBOARD_STATE"]))
    file = folder / f"{record.id}.json"
    if not comes_true(lambda: not file.exists(), 45):
        left = state.read(file) or {}
        file.unlink()  # so that the next case is not refused
        raise AssertionError(f"not rolled back: {left.get('state')}, {left.get('text')}")
