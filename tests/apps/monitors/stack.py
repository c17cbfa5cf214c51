"""A map of services whose checks go through the recorder, on a clock that the test moves."""

from datetime import timedelta

import pytest
from django.utils import timezone

from apps.monitors.recorder import Recorder
from apps.notifications.models import Route, Severity
from apps.runs.models import Injection, Run
from apps.targets.models import Environment, Target
from engine.inspection import Health
from tests.support.rows import factories

PORTS = {"nginx": [11], "shop": [21, 22], "cache": [31], "worker": [None], "wiki": [51]}
NEEDS = {"nginx": "shop", "shop": "cache", "worker": "cache"}
ANSWERS = {
    "up": {"health": Health.UP, "answer": "", "took": 0.01},
    "slow": {"health": Health.UP, "answer": "", "took": 1.5},
    "errors": {"health": Health.FAILING, "answer": "status 502"},
    "timeout": {"health": Health.DOWN, "answer": "no answer within 2 s", "timed_out": True},
    "down": {"health": Health.DOWN, "answer": "connection refused"},
}


class Stack:
    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = timezone.now()
        monkeypatch.setattr(timezone, "now", lambda: self.now)
        monkeypatch.setenv("CHAOSBOARD_MAX_LOAD", "off")
        environment, _ = Environment.objects.get_or_create(name="default")
        self.services = {}
        for name, ports in PORTS.items():
            kind = "worker" if name == "worker" else "http"
            service = Target.objects.create(name=name, kind=kind, environment=environment, look_every=1)
            for i, port in enumerate(ports, 1):
                service.nodes.create(name=f"{name}{i}", address=f"127.0.0.1:{port}" if port else "")
            self.services[name] = service
        for name, needed in NEEDS.items():
            self.services[name].depends_on.add(self.services[needed])
        Route.objects.create(name="on call", severity=Severity.WARNING)
        self.restart()
        self.check(1)

    def restart(self) -> None:
        self.recorder = Recorder()
        self.recorder.exchange()
        self.recorder.write()

    def check(self, times: int = 3, every: float = 1, **answers: str) -> None:
        """Checks all services. A node without one of `ANSWERS` is up."""
        for _ in range(times):
            self.now += timedelta(seconds=every)
            for name, ports in PORTS.items():
                names = [f"{name}{i + 1}" for i in range(len(ports))]
                nodes = [{"name": n, "leads": None, **ANSWERS[answers.get(n, "up")]} for n in names]
                self.recorder.take(self.services[name].pk, {"nodes": nodes}, True)
        self.recorder.exchange()
        self.recorder.write()

    def inject(self, service: str, fault: dict) -> Run:
        """Stores what a run stores of a fault on the service's first node."""
        experiment = factories.experiment(
            self.services[service], name=f"fault on {service}", faults=[{"at": "0s", "for": "9s", **fault}]
        )
        experiment.current.to_engine()  # raises if the fault is invalid
        run = factories.run(experiment, state="running", phase="fault")
        run.injections.create(step="f0", node=f"{service}1", state="active")
        return run

    def finish(self, rollback: str = "clean") -> None:
        Injection.objects.update(state=rollback)
        Run.objects.update(state="done", phase="done")
        self.recorder.write()
