"""Records the settings of a run's services, of its entry address and of its workload."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from engine import kinds, state
from engine.clients.shared.client_choice import client_for
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.host.process_tracking import host_snapshot
from engine.inspection import duties
from engine.inspection.configuration import balancers, node_settings
from engine.judge.result_parts.setting_result import DUTIES_FILE, FILE, HeldDuty, SettingValue
from engine.target import Target
from engine.target.entry import ENTRY

TIMEOUT = 3.0  # seconds for all nodes
MAX_DUTIES = 20  # of one node


@host_snapshot.taken()
def record(directory: Path, experiment: Experiment, target: Target, watched: Sequence[Target]) -> None:
    if rows := [
        *read_server_settings(target, watched),
        *read_entry_settings(target),
        *read_workload_settings(experiment, target),
    ]:
        state.write(directory / FILE, [row.to_dict() for row in rows])
    if held := list(read_duties(experiment, target, watched)):
        state.write(directory / DUTIES_FILE, [each.to_dict() for each in held])


def read_duties(experiment: Experiment, target: Target, watched: Sequence[Target]) -> Iterator[HeldDuty]:
    """Yields what the nodes that a fault may hit are responsible for, so that a later run can hit the same role."""
    hit = {step.service for step in experiment.faults if not step.fault.destination}
    for name, service in ({"": target} | {service.name: service for service in watched}).items():
        with suppress(EngineError):
            holders = duties.holders(service, TIMEOUT) if name in hit and len(service.nodes) > 1 else {}
            for node in service.nodes:
                words = [word for word, holder in holders.items() if holder == node.name]
                yield from (HeldDuty(name, node.name, word) for word in words[:MAX_DUTIES])


def read_server_settings(target: Target, watched: Sequence[Target] = ()) -> Iterator[SettingValue]:
    services = {"": target} | {service.name: service for service in watched}
    for (service, name), values in sorted(node_settings.read(services, TIMEOUT).items()):
        for value in sorted(set(values.values())):
            nodes = sorted(node for node in values if values[node] == value)
            yield SettingValue(service, name, value, tuple(nodes))


def read_entry_settings(target: Target) -> Iterator[SettingValue]:
    """Yields the settings of the balancer in front of a store with several nodes, if it runs on this host."""
    if not kinds.facts_of(target.checked_as).settings or len(target.nodes) < 2:
        return
    for address in [target.entry_node.address] if target.entry_node else target.connection.url_hosts[:1]:
        for name, value in balancers.settings_at(address).items():
            if text := node_settings.as_text(value):
                yield SettingValue("", name, text, (ENTRY,))


def read_workload_settings(experiment: Experiment, target: Target) -> Iterator[SettingValue]:
    """Yields the workload's client options that advice may refer to, and the store setup that they reveal."""
    if not experiment.workload:
        return
    facts, (name, workload) = kinds.facts_of(target.kind), experiment.workload
    if setup := facts._setup_of(target.connection.requests | workload.client):
        yield SettingValue("", kinds.SETUP, setup)
    if not (safeguards := facts.safeguards):
        return
    options: dict[str, object] = {"read_from": workload.read_from}
    listed = {setting.option for safeguard in safeguards for setting in safeguard.settings}
    with suppress(EngineError):  # the workload reports bad options itself
        client = client_for(name, workload, target.kind, target.connection.requests).for_service(target)
        options |= {
            f"client.{key}": value for key, value in vars(client).items() if f"client.{key}" in listed
        }
    for option, value in options.items():
        if text := node_settings.as_text(value):
            yield SettingValue("", option, text)
