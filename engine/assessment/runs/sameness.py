"""Tells whether a later run has repeated the faults of the run that showed a finding."""

import json
import zlib
from collections import Counter
from dataclasses import replace

from engine.assessment.result import Finding
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs.proof import roles
from engine.judge.result import Fault
from engine.parameters import dump
from engine.target import Target
from engine.target.blast_radius import duty_title

NAMING = ("nodes", "to", "links", "topology")  # parameters that a rename changes
OTHER_SETTINGS = "The experiment's faults have changed. Restore them, or accept the finding."


def add_faults_to_repeat(finding: Finding, record: RunRecord) -> Finding:
    """Records in the finding which fault settings and node role a later run must repeat to close it."""
    finding = replace(
        finding,
        ends_early=any(step.until for step in record.experiment.faults),
        fault_checksums=tuple(_checksums(record)),
    )
    if finding.step or len(record.experiment.faults) != 1 or not record.result.faults:
        return finding
    fault = next((each for each in record.result.faults if each.id == finding.fault), record.result.faults[0])
    role = roles.role_to_repeat(_roles(record, fault), fault, len(record.service(fault.service).nodes))
    return replace(finding, role=role, node=fault.nodes[0] if role else "")


def why_different(record: RunRecord, finding: Finding) -> str:
    """Returns how this run of the finding's experiment differs in its faults or the node's role, or ""."""
    if finding.experiment != record.experiment_id:
        return ""
    if Counter(finding.fault_checksums) - Counter(_checksums(record)):
        return OTHER_SETTINGS
    faults = [fault for fault in record.result.faults if not fault.untested]
    if finding.role and faults and not any(finding.role in _roles(record, fault) for fault in faults):
        return describe_other_role(record, finding)
    return ""


def describe_other_role(record: RunRecord, finding: Finding) -> str:
    role = roles.describe_role(finding.role, record.service(finding.dependency).kind)
    return f"The problem showed when the fault hit {role}, and this run hit a node with another role."


def _roles(record: RunRecord, fault: Fault) -> tuple[str, ...]:
    steps = {f"f{number}": step for number, step in enumerate(record.experiment.faults)}
    if not (step := steps.get(fault.id.partition(".")[0])) or step.fault.destination:
        return ()
    return roles.roles_hit(record.result, fault, step.fault.nodes, record.service(fault.service).kind)


def _checksums(record: RunRecord) -> list[str]:
    """Returns a checksum of each fault's settings, leaving out durations, names and the choice of one node."""
    checksums = []
    for step in record.experiment.faults:
        service = record.service(step.service)
        selection = [roles.ANY_NODE if _is_one_node(word, service) else word for word in step.fault.nodes]
        settings = {name: value for name, value in dump(step.fault).items() if name not in NAMING}
        described = json.dumps([step.kind, selection, settings], sort_keys=True, default=str)
        checksums.append(f"{zlib.crc32(described.encode()):08x}")
    return checksums


def _is_one_node(word: str, service: Target) -> bool:
    is_named = any(node.name == word for node in service.nodes)
    return is_named or word == roles.LEADER or roles.is_by_chance(word) or bool(duty_title(word, service))
