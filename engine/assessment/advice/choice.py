"""Picks the safeguard that addresses a cause, and that a store still lacks."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from engine import kinds, managers
from engine.assessment.advice.advice import Advice, Change
from engine.faults import FaultTrait
from engine.judge.result import Result
from engine.judge.result_parts.setting_result import SettingValue
from engine.kinds import Finding, Remedy, Safeguard, Setting

USUAL: dict[Finding, Remedy] = {  # where the kind of service has no advice of its own
    "failover": Remedy("Check that a write is acknowledged only after enough nodes have it."),
    "crash": Remedy("Check that a write is acknowledged only after it is on disk."),
    "power-failure": Remedy("Check that a write is acknowledged only after it is synced to disk."),
    "anomaly": Remedy("Check that reads reach only the current leader, and that the fault lost no writes."),
    "slow-failover": Remedy("Check how long the nodes wait before they replace a failed leader."),
    "no-recovery": Remedy("Restart the affected nodes and check what blocks failover."),
    "catch-up": Remedy(
        "Check that the node can log in at its leader, and that the leader still has the changes that it missed. "
        "If not, rebuild the node from another one. Until then, the cluster has one copy fewer."
    ),
    "two-holders": Remedy(
        "Check whether the former leader kept granting the lock, or a leader ended it early. "
        "Protect the work under the lock with a fencing token."
    ),
    "follower-partition": Remedy(
        "Check whether a node can start an election without asking the others first."
    ),
    "link-broken": Remedy(
        "Check whether a node can start an election while the others still reach the leader."
    ),
    "leader-slow": Remedy(
        "Check that the election timeout is well above the slowest round trip between nodes."
    ),
    "disk-stall": Remedy("Add a watchdog that ends a leader whose disk does not answer."),
    "coordinator-down": Remedy("Check whether a healthy leader can keep its role without the coordinator."),
    "host-down": Remedy(
        "Place the coordinator's members so that a majority outlasts the loss of any one host."
    ),
    "second-failover": Remedy(
        "Check how long the cluster waits after one failover before it allows the next."
    ),
}
ALREADY_SET: dict[Finding, str] = {
    "failover": "Check why a node without these writes became the leader. "
    "The replication settings that were read don't explain the loss.",
    "crash": "Check that the data directory survives a restart. "
    "The durability settings that were read don't explain the loss.",
    "power-failure": "Check that no client turns the sync off for its own writes. "
    "The durability settings that were read don't explain the loss.",
    "anomaly": "Check the operations in the proof, and the nodes that answered them. "
    "The settings that were read don't explain these answers.",
    "slow-failover": "Check what delayed the failover, or allow it more time. "
    "The failure-detection timeout is already short.",
    "follower-partition": "Check what the leader did while the follower was cut off, and at its return. "
    "The settings that were read don't explain it.",
    "link-broken": "Check what the two nodes did while their link was broken. "
    "The settings that were read don't explain it.",
    "leader-slow": "Check why the leader lost its role, and whether its disk or CPU was slow too. "
    "The failure-detection timeout is not below its default.",
    "disk-stall": "Add a watchdog that ends a leader whose disk does not answer. "
    "The store's own check is on, but did not act in time.",
    "coordinator-down": "Check why the leader stopped taking writes. "
    "The settings that were read should let it go on without the coordinator.",
    "host-down": "Place the coordinator's members so that a majority outlasts the loss of any one host. "
    "The settings that were read don't explain the missing failover.",
    "second-failover": "Check what delayed the second failover, and whether the former leader had caught up. "
    "The settings that were read don't explain it.",
}
READ_FROM_LEADER = Advice(
    "Read from the leader wherever a read must be current. The workload read from replicas. "
    "Cost: more load on the leader."
)
OF_MANAGED: dict[Finding, str] = {
    "failover": "Check that the provider replicates each write to the standby before it acknowledges the write. "
    "If it offers no such option, expect to lose the last writes in a failover.",
    "no-recovery": "Check in the provider's events that the failover has finished, "
    "and that the store's address reaches the new leader.",
}
BROADER: dict[Finding, Finding] = {
    "switchover": "failover",
    "stale-read": "anomaly",
    "isolation": "anomaly",
    "slow-detection": "slow-failover",
    "slow-shutdown": "slow-failover",
}


@dataclass(frozen=True)
class Store:
    """One service of a run, by default its target."""

    result: Result
    kind: str
    name: str = ""
    by_workload: bool = True  # otherwise an application met the failure, and its client options are unknown
    tried: tuple[str, ...] = ()  # the settings that did not help in a repeat, which count as already set

    def advice(self, finding: Finding, *, waited: float = math.inf) -> Advice:
        """Returns the best advice against a finding: a safeguard that the store lacks, or else a general remedy. A
        timeout is advised only if it would have ended a wait of `waited` seconds.
        """
        is_planned = any(fault.has(FaultTrait.HANDS_OVER) for fault in self.result.faults)
        if finding == "failover" and is_planned and (remedy := self._find_remedy("switchover")):
            return Advice(*remedy)
        safeguards, broader = managers.safeguards(self.kind), BROADER.get(finding, finding)
        fitting = [
            self._move_to_operator_resource(each)
            for each in safeguards
            if finding in each.against and self._applies_to_setup(each)
        ]
        for safeguard in fitting:
            if _proposed_timeout(safeguard) < waited and (changes := list(self._missing_changes(safeguard))):
                return Advice.to_apply(safeguard, changes)
        if self._is_managed and finding in OF_MANAGED:
            return Advice(OF_MANAGED[finding])
        if fitting and not any(change for each in fitting for change in self._missing_changes(each)):
            return Advice(fitting[0].if_set or ALREADY_SET[broader])
        if finding == "stale-read" and self.reads_replicas:
            return READ_FROM_LEADER
        return Advice(*self._find_remedy(finding) or self._find_remedy(broader) or USUAL[broader])

    @property
    def _is_managed(self) -> bool:
        """Returns whether a provider runs the store: a command failed it over, and no leader change was seen."""
        return not self.result.leader_changes and any(
            f.has(FaultTrait.FAILS_OVER) for f in self.result.faults
        )

    @property
    def reads_replicas(self) -> bool:
        return any(row.value == "replicas" for row in self.values("read_from"))

    def values(self, setting: str) -> list[SettingValue]:
        """Returns the values that the run recorded for one setting of this store."""
        service = "" if self.name == self.result.target else self.name
        return [row for row in self.result.settings if (row.service, row.name) == (service, setting)]

    def _find_remedy(self, finding: Finding) -> Remedy | None:
        """Returns the remedy for the store's setup, or its kind's general one if no safeguard exists."""
        facts = kinds.facts_of(self.kind)
        has_safeguard = any(finding in each.against for each in managers.safeguards(self.kind))
        general = {} if has_safeguard else facts.advice
        by_setup = {each.label: each.advice for each in managers.of_kind(self.kind) if each.advice}
        special = [
            remedies for word, remedies in {**by_setup, **facts.advice_with}.items() if self._has_setup(word)
        ]
        return next((remedies[finding] for remedies in (*special, general) if finding in remedies), None)

    def _applies_to_setup(self, safeguard: Safeguard) -> bool:
        if self._is_managed and not safeguard.settings[0].option:
            return False
        named = {setup for each in managers.safeguards(self.kind) for setup in each.setups if setup}
        own = {row.value for row in self.values(kinds.SETUP)} | set(filter(self._has_setup, named))
        return not safeguard.setups or any(setup in safeguard.setups for setup in own or [kinds.PLAIN])

    def _move_to_operator_resource(self, safeguard: Safeguard) -> Safeguard:
        """Points node settings to the operator's resource, since an operator overwrites them on the nodes."""
        for manager in managers.of_kind(self.kind) if safeguard.where == kinds.ON_NODES else ():
            if manager.parameters_at and self._has_setup(manager.label):
                return replace(safeguard, where=manager.parameters_at, syntax='{}: "{}"')
        return safeguard

    def _has_setup(self, word: str) -> bool:
        """Returns whether the store's setup names `word`. Runs of earlier releases have it only in the version."""
        texts = [row.value for row in self.values(kinds.SETUP)]
        if self.result.versions and self.name in ("", self.result.target):
            texts += self.result.versions.target.values()
        return any(word in each for each in texts)

    def _missing_changes(self, safeguard: Safeguard) -> Iterator[Change]:
        """Yields a change for each untried setting of the safeguard that is too weak or was not read."""
        for setting in safeguard.settings:
            rows = self._current_values(setting)
            weak = [row for row in rows if not setting.accepts(row.value)]
            if (weak or not rows) and setting.name not in self.tried:
                yield Change(
                    setting.name,
                    tuple(row.value for row in weak),
                    setting.value,
                    safeguard.code_of(setting),
                    setting.option if self.by_workload else "",
                    tuple(node for row in weak for node in row.nodes) if weak != rows else (),
                )

    def _current_values(self, setting: Setting) -> list[SettingValue]:
        if setting.option and not self.by_workload:
            return []
        return (self.values(setting.option) if setting.option else []) or self.values(setting.name)


def _proposed_timeout(safeguard: Safeguard) -> float:
    """Returns the proposed timeout in seconds, or 0 if the safeguard does not shorten one."""
    first = safeguard.settings[0]
    return float(first.value) * first.unit if first.unit and not first.is_minimum else 0.0
