"""Which faults this host and user can inject, by the checks of the drivers and of the faults themselves."""

import os
from dataclasses import dataclass
from typing import Any

from engine import drivers, faults
from engine.drivers import Driver
from engine.drivers.docker import engine as containers
from engine.drivers.local import calls_in_kernel, systemctl
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.lab import namespaces
from engine.runtime.crash import log_defect
from engine.target.capabilities import Calls, Contained, Kill, Needs, ways_of


def local_drivers() -> dict[str, tuple[str, Json]]:
    """Returns the drivers that act from this host, the simplest first, each with a description of its nodes and sample
    parameters.
    """
    return {
        "process": ("Processes", {"pid": 1}),
        "kernel": ("Network traffic of processes, units and containers", {}),
        "link": ("Clients' traffic to nodes with an upstream address", {}),
        **{
            name: (f"Services of kind {', '.join(cls.kinds)}", {})
            for name, cls in drivers.REGISTRY
            if cls.kinds
        },
        "lab": ("Nodes of a lab", {"lab": "any", "pid": 1}),
        "systemd": ("Units of systemd", {"unit": "any.service", "user_manager": os.geteuid() != 0}),
        "docker": ("Containers", {"container": "any"}),
        "kubernetes": ("Pods", {}),
        "chaostoolkit": ("Actions of Chaos Toolkit", {}),
    }


@dataclass(frozen=True)
class Finding:
    """Whether a fault is possible here. `reasons` has each driver that offers it, with why that can't inject it here, or
    "".
    """

    fault: str
    reasons: dict[str, str]

    @property
    def drivers(self) -> list[str]:
        """Returns the drivers that can inject the fault on this host."""
        return [name for name, why in self.reasons.items() if not why]

    def to_dict(self) -> Json:
        needs = {name: why for name, why in self.reasons.items() if why}
        return {"name": self.fault, "available": bool(self.drivers), "drivers": self.drivers, "needs": needs}


def examine() -> list[Finding]:
    """Returns which drivers can inject each fault here. It asks Docker and Kubernetes, and changes nothing."""
    host = _Host()
    findings = []
    for name, fault in faults.REGISTRY:
        reasons = {driver: host.why_not(driver, fault.needs) for driver in host.drivers}
        if fault.needs is Calls:  # it has no way but the kernel's
            reasons["kernel"] = calls_in_kernel.why_no_kernel()
        try:
            own = fault.why_not_here()
        except Exception as error:  # of a plug-in; it would stop the injection too
            own = log_defect(f"The check of {name}", error)
        offered = {driver: _sentence(own or why) for driver, why in reasons.items() if why is not None}
        findings.append(Finding(name, offered))
    return findings


def examine_outgoing() -> dict[str, str]:
    """Returns for each sort of node why faults on its outgoing calls (`to`) don't work on this host, or ""."""
    driver: Any = drivers.REGISTRY.get("outgoing")()
    return {nodes: _sentence(why) for nodes, why in driver.ways_here().items()}


class _Host:
    """Asks each driver about each capability once."""

    def __init__(self) -> None:
        self.drivers: dict[str, Driver] = {
            name: drivers.REGISTRY.get(name)(**parameters)
            for name, (_, parameters) in local_drivers().items()
        }
        self._absent = {"lab": namespaces.why_not(root=os.geteuid() == 0), "systemd": _why_no_systemd()}
        self._answers: dict[tuple[str, type], str] = {}

    def why_not(self, name: str, needs: Needs) -> str | None:
        """Returns why the driver can't meet `needs` here, "" if it can, or None if it does so on no host. It follows
        `drivers.driver_for`.
        """
        ways = [way for way in ways_of(needs) if all(map(self.drivers[name].offers, way))]
        if not ways:
            return None
        reasons = [next(filter(None, (self._ask(name, wanted) for wanted in way)), "") for way in ways]
        return reasons[-1] if all(reasons) else ""

    def _ask(self, name: str, capability: type) -> str:
        if capability is Contained:  # the driver would look for its container, and there is none
            return self._ask(name, Kill) or _why_not_inside(name)
        if (name, capability) not in self._answers:
            why = self._absent.get(name) or self.drivers[name].why_not_offered(capability)
            self._answers[name, capability] = why
        return self._answers[name, capability]


def _why_not_inside(driver: str) -> str:
    """Returns why faults inside a container are not possible, or "". They need root, unless the engine is rootless."""
    if os.geteuid() == 0 or (driver == "docker" and containers.is_rootless(containers.usual_engine())):
        return ""
    return "Faults inside a container need root, or a rootless engine."


def _why_no_systemd() -> str:
    """Returns why systemd can't be reached, or "". Without root, the user's own systemd must run."""
    try:
        systemctl.run_systemctl(os.geteuid() != 0, "show", "--property=Version")
    except EngineError as error:
        return error.message
    return ""


def _sentence(why: str) -> str:
    """Capitalizes a reason that was written to follow a colon."""
    return why[0].upper() + why[1:] if why.startswith(("the ", "this ", "no ")) else why
