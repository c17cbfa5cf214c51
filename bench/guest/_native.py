"""Runs the cases on this host, which needs root, systemd, control groups v2, Docker and Podman."""

import importlib
from collections.abc import Callable, Sequence
from functools import cache, partial
from multiprocessing.connection import Connection

from bench.guest import _deployment, _system, _targets
from bench.guest._cases import FEW, GROUPS, Case
from bench.guest._targets import Target
from bench.guest._trial import attempt, forked
from engine import drivers, faults
from engine.inspection import doctor

WHOLE = {"deployment": _deployment.units, "assessment": _deployment.assessment}
NAMES = (*GROUPS, *WHOLE)


def run(groups: Sequence[str], names: Sequence[str], kinds: Sequence[str]) -> int:
    """Prints a row for each case, and returns how many failed. `names` and `kinds` choose targets and faults."""
    _load()
    failed = 0
    with _targets.bystander():
        for group in groups:
            if group in WHOLE:
                failed += not _row(group, "", "", WHOLE[group])
                continue
            kernel, cases = (GROUPS | FEW)[group]
            chosen = [case for case in cases if not kinds or case.kind in kinds]
            with _system.without(_system.KERNELS[kernel]):
                _available.cache_clear()
                for target in _targets.targets():
                    if not names or target.name in names:
                        failed += _try(group, target, [case for case in chosen if target.name in case.on])
    return failed


def _load() -> None:
    """Imports once what each forked injector would import."""
    list(faults.REGISTRY), list(drivers.REGISTRY)
    for name in ("docker", "pyroute2"):
        importlib.import_module(name)


def _try(group: str, target: Target, cases: Sequence[Case]) -> int:
    failed = 0
    with _targets.running([target] if cases else []):
        for case in cases:
            fault = f"{case.fault} beside fq" if case.before else case.fault
            if not _row(
                group, target.name, fault, partial(attempt, case, target, _available(target.injector))
            ):
                failed += 1
                _targets.remove(target)  # the next case gets a sound one
                _targets.start(target)
    return failed


@cache
def _available(user: str) -> set[str]:
    """The faults that `doctor` lists for this user."""

    def examine(bench: Connection) -> None:
        bench.send({finding.fault for finding in doctor.examine() if finding.drivers})

    with forked(user, examine) as examiner:
        return set(examiner.recv())


def _row(group: str, target: str, fault: str, work: Callable[[], str]) -> bool:
    try:
        result, text = "passed", work()
    except (AssertionError, EOFError, OSError, RuntimeError) as error:
        result, text = "FAILED", str(error) or repr(error)
    print(f"| {group} | {target} | {fault} | {result} | {' '.join(text.split())} |", flush=True)
    return result == "passed"
