"""The services that faults on outgoing calls name in `to`."""

from collections.abc import Iterable
from dataclasses import replace

from engine.errors import Problem
from engine.experiment import Experiment, Step
from engine.faults.links import link_faults
from engine.target import Node, Target

CALL_LIMITS = ("calls_per_pass", "call_factor", "gives_up_within")  # keys of `expect`


def called_services(experiment: Experiment) -> list[str]:
    """Returns the names of the services whose addresses the faults need."""
    return list(dict.fromkeys(filter(None, map(_called_service, experiment.faults))))


def bind_services(experiment: Experiment, known: Iterable[Target] = ()) -> Experiment:
    """Returns the experiment with each step's `destination` and `victim` set from `known` or its `targets`."""
    given = {service.name: service for service in known}
    by_name = {service.name: service for service in experiment.targets} | given
    if not by_name:
        return experiment
    # A victim that is bound already has the nodes that its selector has found, which `targets` lack.
    steps = (
        replace(
            s,
            destination=by_name.get(_called_service(s), s.destination),
            victim=given.get(s.service) or s.victim or by_name.get(s.service),
        )
        for s in experiment.faults
    )
    return replace(experiment, faults=tuple(steps))


def link_nodes(experiment: Experiment) -> list[Node]:
    """Returns the link proxies that a run must open in front of the called services, as driverless nodes."""
    called = (step.destination for step in bind_services(experiment).faults if step.destination)
    return [Node(n.name, n.address, n.upstream) for service in called for n in service.nodes if n.upstream]


def destination_problems(experiment: Experiment) -> list[Problem]:
    steps = enumerate(bind_services(experiment).faults)
    found = [Problem(f"faults.{i}.{s.kind}.to", why) for i, s in steps if (why := _why_impossible(s))]
    if experiment.fails_each_call:
        why = "`each` pauses the run's normal traffic. Use it in an experiment without other faults, `pulse` or `until`."
        planned = enumerate(experiment.faults)
        found += [
            Problem(f"faults.{i}", why) for i, s in planned if not s.fault.takes_over or s.rhythm or s.until
        ]
    if not any(step.fault.destination for step in experiment.faults):
        why = "This limit needs a fault on outgoing calls. Add `to` to a fault, or remove this limit."
        limits = (name for name in CALL_LIMITS if getattr(experiment.expect, name) is not None)
        found += [Problem(f"expect.{name}", why) for name in limits]
    return found


def _why_impossible(step: Step) -> str:
    if not isinstance(step.fault, link_faults.LinkFault) or not (to := step.fault.destination):
        return ""
    if not to.addresses and step.destination is None:
        return f"Unknown service {to.name!r}. Enter the name of a service, or a host and port such as pay.example.test:443."
    return ""


def _called_service(step: Step) -> str:
    to = step.fault.destination
    return to.name if to and not to.addresses else ""
