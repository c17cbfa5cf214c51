from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import advice as _advice
from engine.assessment import kinds, paths
from engine.assessment.advice import Store
from engine.assessment.cluster import measured, pods
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules, losses
from engine.assessment.rules.shared.losses import Cause
from engine.assessment.signs.observations import Observation
from engine.formats.text import count
from engine.judge.result import Result
from engine.judge.result_parts import power_result
from engine.kinds import Finding
from engine.records import causes
from engine.target import WORKER

UNCHECKED = "Make {} check the result of each write, flush and close, and return an error if one fails."
IN_PLACE = "Make {} write a new file, check that it is complete, and then rename it over the old one."
OWN_CLIENT = (
    "Before you verify the fix, add `{}` to the field Options under Edit service, Connection, Advanced. "
    "If you assess a URL, add `{}` to its query."
)
MERGE = _advice.Advice(
    "Check how the nodes merge their data after a failure, since they kept new keys and dropped updates. "
    "Make a node refuse writes while it can't reach a majority, or give each value a version and keep the latest."
)
IN_PROGRESS = 0.25  # seconds after an injection in which a request may still have reached the leader


class LostWrites(Rule):
    """A store lost acknowledged writes because of a failover, a crash, a power failure or a full disk.

    A loss that the objectives allow is a risk rather than a defect.

    Losses that need different fixes are separate findings. Their keys end in `:in-crash`, `:in-failover`,
    `:in-switchover`, `:in-deletion` or `:in-full-disk`.

    Cause: The store acknowledges a write before a replica or the disk has it.

    Example: A Redis primary acknowledges orders while it is cut off from its replicas. Then a replica without these
    orders takes over.
    """

    title = "Lost writes"
    harm = 90
    fix = "Check that {dependency} acknowledges a write only when the disk or a replica has it. Return an error if a write fails."
    identity = ("dependency",)
    category = DATA
    chart = kinds.MARKS
    needs = "a journey with a data check, and a store that can be killed"
    about = About.LOSSES | About.STORE | About.SETTINGS
    of_store = "loses writes"
    key_suffix = ":in-(?:crash|failover|switchover|deletion|full-disk)"  # these need different fixes

    def is_tested_by(self, observation: Observation) -> bool:
        kind = paths.service(observation.plan, observation.dependency).kind
        is_killed = observation.has(Trait.KILLS) and bool(observation.step.callers) and kind != WORKER
        return is_killed or (observation.has(Trait.FILLS_DISK) and not observation.hit_nothing)

    def check(self, observation: Observation, history: History) -> Outcome | Iterator[Outcome] | None:
        if not (losses.may_forget(observation) or observation.has(Trait.FILLS_DISK)):
            return None
        by_cause = losses.losses_by_cause(observation, history)
        if not (loss := by_cause.get(Cause.FORGOTTEN)):
            return _why_unproven(observation) or losses.clear_unblamed(observation, by_cause)
        found = effect_rules.finding_from_marks(
            loss.service, f"{loss.text} {observation.circumstance}, although acknowledged", loss.wrong
        )
        if observation.has(Trait.FILLS_DISK):
            found = replace(_add_full_disk_fix(found, loss), suffix=":in-full-disk")
            return losses.compare_with_objectives(observation, found)
        directness = sum(map(observation.has, Trait.KILLS | Trait.HITS_LEADER | Trait.STOPS_REPLICATION))
        suffix = ":in-failover" if observation.has(Trait.HITS_LEADER) else ":in-crash"
        found = replace(
            found, fix=_store_setting_fix(observation, loss), directness=directness, suffix=suffix
        )
        return losses.compare_with_objectives(observation, found)

    def check_store(self, observation: Observation) -> Outcome:
        result, service = observation.result, paths.service(observation.plan, observation.dependency)
        if not result.operations or (lost := measured.count_lost_writes(result)) is None:
            return NotMeasured("Lost writes: the data could not be read at the end")
        if not lost:
            return Clear()
        alone = measured.is_alone(result, service.nodes)
        is_deletion = observation.has(Trait.DELETES) or pods.runs_hook(observation.plan, observation.question)
        advice = _advice.advise_on_loss(Store(result, service.kind), alone=alone)
        fix = _add_test_client_options(advice)
        total = count(result.operations.acknowledged or 0, "acknowledged write")
        sentence = f"{lost:,} of {total} {'was' if lost == 1 else 'were'} lost {observation.circumstance}"
        if lost == result.operations.lost_updates:
            sentence += ", and only updates of existing keys were affected"
            fix = fix if advice.changes else MERGE
        if gone := result.operations.gone:
            sentence = f"The {gone} with all {total} was gone {observation.circumstance}"
            fix = _advice.advise_on_deleted_data(result) or fix
        found = Found(
            service.name,
            sentence,
            fix=fix.as_fix,
            is_certain=True,
            directness=lost,
            suffix=":in-deletion" if is_deletion else _advice.suffix_of_loss(result, alone=alone),
        )
        return losses.compare_with_objectives(observation, found)

    @classmethod
    def when_fixed(cls, service: str, result: Result) -> str:
        operations = result.operations
        if not operations or operations.lost is None:
            return ""
        return f"{operations.lost:,} of {count(operations.acknowledged or 0, 'acknowledged write')} lost"


def _add_test_client_options(advice: _advice.Advice) -> _advice.Advice:
    """Adds to the advice how to give the test clients the advised options, so that a verification can pass."""
    options = [(each.option.rpartition(".")[2], each.proposed) for each in advice.changes if each.option]
    mapping = ", ".join(f"{name}: {value}" for name, value in options)
    query = "&".join(f"{name}={value}" for name, value in options)
    return advice.followed_by(OWN_CLIENT.format(f"{{{mapping}}}", query)) if options else advice


def _add_full_disk_fix(found: Found, loss: losses.Loss) -> Found:
    if not (earlier := loss.wrong[0].effect.vanished):
        return replace(found, fix=UNCHECKED.format(loss.service))
    return replace(
        found, text=f"{found.text}. {earlier:,} of them were saved before", fix=IN_PLACE.format(loss.service)
    )


def _why_unproven(observation: Observation) -> NotMeasured | None:
    """Returns NotMeasured if the partition blocked nothing, or no other node became the leader.

    A leader that comes back as the leader still has the writes that its replicas lack.
    """
    if not observation.has(Trait.STOPS_REPLICATION):
        return None
    cut, name = observation.first_fault, observation.dependency
    if cut.untested_cause in (causes.Cause.NO_HITS, causes.Cause.NEVER_ACTIVE):
        return NotMeasured(f"Lost writes: the partition blocked no traffic between the nodes of {name}")
    elections = (c.elected_at for c in observation.result.leader_changes if c.to not in cut.nodes)
    if observation.cut_after and not any(at and cut.injected_at < at < observation.end for at in elections):
        return NotMeasured(f"Lost writes: no other node of {name} became the leader")
    return None


def _store_setting_fix(observation: Observation, loss: losses.Loss) -> str:
    """Returns advice on the store's settings, or "" for a cluster's crash or if a caller hid the errors."""
    delays = [mark.at - observation.fault.injected_at for wrong in loss.wrong for mark in wrong.marks]
    if min(delays) >= 0 and not (observation.has(Trait.HITS_LEADER) and max(delays) < IN_PROGRESS):
        return ""
    store = paths.service(observation.plan, loss.service)
    event: Finding = "failover" if observation.has(Trait.HITS_LEADER) else "crash"
    if event == "crash" and power_result.had_power_failure(observation.result):
        return _advice.advise_on_unsynced_writes(
            Store(observation.result, store.kind, store.name, by_workload=False)
        ).as_fix
    if event == "crash" and store.nodes > 1:
        return ""
    own = Store(observation.result, store.kind, store.name, by_workload=False)
    if event == "crash" and observation.fault.is_graceful:
        return _advice.advise_on_loss_at_shutdown(own).as_fix
    return own.advice(event).as_fix
