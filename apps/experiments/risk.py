"""What an experiment can do to stored data, and the confirmation before it puts all data of a store at risk."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from django.http import HttpRequest, HttpResponse
from django.shortcuts import render

from apps.experiments import following, models, outgoing
from apps.targets.models import Target as TargetRow
from engine import kinds
from engine.clients import REGISTRY as CLIENTS
from engine.clients.shared.client_choice import lacks_requests
from engine.drivers import driver_for
from engine.errors import EngineError
from engine.experiment import Experiment, Step
from engine.faults import ends_node
from engine.formats.text import join
from engine.target import Target
from engine.target.blast_radius import spares_leader

CONFIRMED = "confirmed"  # the field that the confirmation adds to the form


@dataclass(frozen=True)
class Risk:
    """The risk to data when the named experiment kills or stops nodes of `store`."""

    experiment: str
    store: Target
    ends_all: bool
    may_end_leader: bool

    @property
    def needs_confirmation(self) -> bool:
        return self.ends_all or (self.may_end_leader and kinds.facts_of(self.store.kind).in_memory)

    @property
    def nodes(self) -> str:
        """Returns the affected nodes in words, such as "the leader of db"."""
        name, names = self.store.name, [node.name for node in self.store.nodes]
        if not self.ends_all:
            return f"the leader of {name}" if self.may_end_leader else f"a follower of {name}"
        return f"the only node of {name}" if len(names) == 1 else f"all nodes of {name} ({join(names)})"

    def __str__(self) -> str:
        name = self.store.name
        if not kinds.facts_of(self.store.kind).in_memory:
            return f"{name} can lose its latest writes, unless they are already on disk or on another node."
        if self.ends_all:
            return f"{name} loses all data that it has not saved to disk."
        if self.may_end_leader:
            return (
                f"If the leader of {name} restarts, it loses any data that is not on disk, and its "
                "replicas then lose that data too."
            )
        return f"A replica of {name} must copy its data from the leader again."


def is_store(service: Target) -> bool:
    return service.kind in CLIENTS and not lacks_requests(service)


def risks(experiment: Experiment, target: TargetRow, described: Target | None = None) -> list[Risk]:
    """Returns a risk for each store whose nodes a fault ends. The experiment must be bound to its services.

    `described` is `target.to_engine()`, from a caller that has read it already.
    """
    ending, found = list(_steps_ending_store_nodes(experiment, described or target.to_engine())), []
    for name, store in {store.name: store for store, _ in ending}.items():
        steps = [step for hit, step in ending if hit.name == name]
        followers = {word for step in steps for word in step.fault.nodes if spares_leader(word)}
        if name == target.name and target.leader:
            followers |= {node.name for node in store.nodes} - {target.leader}
        may_end_leader = any(not followers.issuperset(step.fault.nodes) for step in steps)
        found.append(Risk(experiment.name, store, _ends_all_nodes(store, steps), may_end_leader))
    return found


def _steps_ending_store_nodes(experiment: Experiment, target: Target) -> Iterator[tuple[Target, Step]]:
    for step in experiment.faults:
        with suppress(EngineError):  # the run refuses this fault, and says why
            service, needs = step.service_in(target), step.fault.required()
            nodes = step.fault.candidates(service) if is_store(service) and service.nodes else ()
            if any(ends_node(needs, driver_for(n, needs)[1]) for n in nodes) and step.fault.max_nodes(
                service
            ):
                yield service, step


def _ends_all_nodes(store: Target, steps: Sequence[Step]) -> bool:
    def down_at(time: float) -> int:
        return sum(step.fault.max_nodes(store) for step in steps if step.at <= time < step.at + step.duration)

    return any(down_at(step.at) >= len(store.nodes) for step in steps)


def confirm_saved_experiment(
    request: HttpRequest, saved: models.Experiment, back: str
) -> HttpResponse | None:
    if saved.archived or saved.current is None:  # the start is refused
        return None
    return confirm_experiment(
        request,
        outgoing.bind_services(following.follow_names(saved).to_engine(), saved.target),
        saved.target,
        back,
    )


def confirm_experiment(
    request: HttpRequest, experiment: Experiment, target: TargetRow, back: str, verb: str = "Start"
) -> HttpResponse | None:
    """Returns a page that asks to confirm the experiment's risks to data, or None if none is needed."""
    return ask_to_confirm(request, risks_to_confirm(experiment, target), back, verb)


def risks_to_confirm(experiment: Experiment, target: TargetRow, *, may_lose_data: bool = False) -> list[Risk]:
    """Returns the experiment's risks to data that a user must confirm. With `may_lose_data`, that is all of them."""
    return [risk for risk in risks(experiment, target) if risk.needs_confirmation or may_lose_data]


def ask_to_confirm(
    request: HttpRequest, total: Sequence[Risk], back: str, verb: str = "Start"
) -> HttpResponse | None:
    """Returns a page that lists the risks and sends the same form again, or None once they are confirmed."""
    if not total or CONFIRMED in request.POST:
        return None
    fields = [(name, value) for name, value in request.POST.items() if name != "csrfmiddlewaretoken"]
    context = {"risks": total, "fields": fields, "back": back, "verb": verb}
    return render(request, "experiments/confirm.html", context)
