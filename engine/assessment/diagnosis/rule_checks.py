"""Applies all rules to a fault, and turns their outcomes into the parts of a report."""

from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from engine.assessment.call_question import outcomes as of_table
from engine.assessment.call_question.observed import Part
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.kinds import severity
from engine.assessment.progress.question_answers import JOURNEY_REMEDIES, why_leaked
from engine.assessment.questions import LIFECYCLE, MIN_CALLS, Trait, get_question
from engine.assessment.result import DEFECT, RISK, Cleared
from engine.assessment.rules import RECOVERY, REGISTRY, About, Clear, Found, History, NotMeasured, Outcome
from engine.assessment.signs import sign
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.proof import situations
from engine.assessment.signs.sign import Sign
from engine.records.causes import cause_of
from engine.runtime.crash import log_defect

AFTER_LEAK = "Check that nothing restarts the nodes or changes the firewall, and test again."
HARM_IN_DOUBT = 15  # of one lost or repeated call that no application could avoid


class Checked(NamedTuple):
    """What the rules say about one fault."""

    observation: Observation
    signs: list[Sign]
    cleared: list[Cleared]
    gaps: list[NotMeasured]


class FixedHistory(tuple[Observation, ...]):
    """A history that the rules check only once, however many parts of a report read the checks."""

    @cached_property
    def checks(self) -> list[Checked]:
        return check_all(list(self))


def check_all(history: History) -> list[Checked]:
    if isinstance(history, FixedHistory):
        return history.checks
    kinds = REGISTRY.names()
    return [check(observation, history, *kinds) for observation in history]


def last_runs(checks: list[Checked]) -> list[Checked]:
    """Keeps the last run of each question, with all of its faults and pulses, and the runs that it continues."""
    runs: dict[tuple[str, ...], set[str]] = {}
    for observation in (checked.observation for checked in checks):
        if observation.part and observation.part.arrow.continues:
            runs.setdefault(observation.subject, set()).add(observation.run)
        else:
            runs[observation.subject] = {observation.run}
    return [checked for checked in checks if checked.observation.run in runs[checked.observation.subject]]


def check(observation: Observation, history: History, *kinds: str) -> Checked:
    """Applies these rules to one fault. If traffic got past the fault, it may show a weakness but rules none out."""
    checked = _apply_rules(observation, history, *kinds)
    if why := why_leaked(observation.result):
        gap = NotMeasured(why.removesuffix("."), AFTER_LEAK, is_inconclusive=True)
        return checked._replace(cleared=[], gaps=[*checked.gaps, gap])
    cleared = (
        replace(
            each,
            lasted=observation.needed,
            roles=observation.roles,
            is_inconclusive=observation.is_inconclusive,
        )
        for each in checked.cleared
    )
    return checked._replace(cleared=list(cleared))


def _apply_rules(observation: Observation, history: History, *kinds: str) -> Checked:
    """Runs each rule on one fault, and sorts the outcomes into signs, cleared kinds and gaps."""
    if observation.part:
        return _check_call_table(observation, observation.part)
    signs, gaps, history = [], [], [o for o in history if not (o.part or o.step.writes_data)]
    clear: dict[tuple[tuple[str, ...], tuple[str, ...], bool], list[str]] = {}  # kinds, by scope
    for kind in kinds:
        try:
            for outcome in _run_rule(kind, observation, history):
                if isinstance(outcome, Found):
                    signs.append(_build_sign(kind, observation, outcome))
                elif isinstance(outcome, Clear):
                    journeys = observation.journeys if outcome.journeys is None else outcome.journeys
                    names = tuple(j.name for j in journeys)
                    clear.setdefault((names, outcome.effects, outcome.only_effects), []).append(kind)
                else:
                    gaps.append(outcome)
        except Exception as error:  # another package's rule must not cost the findings of all others
            if not (entry := REGISTRY.entry_point(kind)):
                raise
            reason = log_defect(f"Rule {kind} of {entry.package}", error)
            gaps.append(NotMeasured(reason, "Update or uninstall that package.", is_inconclusive=True))
    if observation.calls and observation.is_hardly_hit and not signs:
        calls, name = observation.calls, observation.dependency
        remedy = f"Add a journey that calls {name} every time, bypassing any cache."
        gaps.append(NotMeasured(f"The fault hit fewer than {MIN_CALLS} calls", remedy))
        # One call that was given up does show a timeout.
        timeouts = {
            scope: [kind for kind in own if About.TIMEOUT in REGISTRY.get(kind).about]
            for scope, own in clear.items()
        }
        clear = {scope: own for scope, own in timeouts.items() if own and calls.gave_up}
    for reason in observation.unknown_journeys.values():
        gaps.append(NotMeasured(reason, JOURNEY_REMEDIES[cause_of(reason)], is_inconclusive=True))
        clear = {}  # that journey might have shown any weakness
    if observation.hit_nothing and (why := get_question(observation.question).if_missed):
        gaps.append(_gap_for_missed_calls(observation, why))
    cleared = [
        Cleared(observation.again, tuple(own), names, effects, observation.cut_after, only_effects)
        for (names, effects, only_effects), own in clear.items()
    ]
    if crashes := _traced_crash_keys(signs):
        names = tuple(journey.name for journey in observation.journeys)
        of_exits = tuple(dict.fromkeys(each.finding.kind for each in signs if each.finding.key in crashes))
        cleared.append(
            Cleared(observation.again, of_exits, names, cut_after=observation.cut_after, other_than=crashes)
        )
    return Checked(observation, [_link_to_causes(each, signs) for each in signs], cleared, gaps)


def _gap_for_missed_calls(observation: Observation, why: str) -> NotMeasured:
    """Says why a fault hit no call. A caller that exited says nothing about the calls it would have made."""
    caller = observation.step.service
    if any(row["at"] < observation.end for row in observation.exits(caller)):
        return NotMeasured(f"{caller} exited before the fault could hit a call", "Fix that first.")
    return NotMeasured(why.format(caller=caller, dependency=observation.dependency))


def _check_call_table(observation: Observation, part: Part) -> Checked:
    if part.shown:
        signs = [
            _build_sign(kind, observation, found) for kind, found in of_table.build_finding(observation, part)
        ]
        crashes = _traced_crash_keys(signs)
        return Checked(
            observation,
            signs,
            [of_table.clear_other_crashes(observation, part, crashes)] if crashes else [],
            [],
        )
    return Checked(
        observation, [], [*of_table.list_cleared(observation, part)], [*of_table.list_gaps(observation, part)]
    )


def _traced_crash_keys(signs: list[Sign]) -> tuple[str, ...]:
    """Returns the keys of the crashes among the signs, or () unless a traceback identifies each of them."""
    keys = tuple(each.finding.key for each in signs if each.finding.is_about(About.EXIT))
    return keys if all(map(key_suffixes.suffix_of_key, keys)) else ()


def _link_to_causes(symptom: Sign, signs: list[Sign]) -> Sign:
    """Marks a sign as a symptom of the signs that explain it, as a crash explains a failure to reconnect."""
    kind, service = symptom.finding.kind, symptom.finding.service
    others = (each.finding for each in signs if each.finding.service == service)
    causes = (other.key for other in others if kind in REGISTRY.get(other.kind).explains)
    return symptom._replace(symptom_of=(*symptom.symptom_of, *causes))


def _run_rule(kind: str, observation: Observation, history: History) -> list[Outcome]:
    """Runs one rule if it applies to the fault, and drops the outcomes that the run can't prove."""
    rule = REGISTRY.get(kind)()
    if observation.step.writes_data:
        if observation.has(Trait.TAKES_LOCKS) and not (
            Trait.TAKES_LOCKS in rule.provoked_by or rule.category == RECOVERY
        ):
            return []
        outcome = rule.check_store(observation)
        is_cut_short = isinstance(outcome, Clear) and observation.result.ending != "finished"
        return [outcome] if outcome and not is_cut_short else []
    if observation.has(Trait.RAISES_LOAD) and not rule.at_raised_load:
        return []
    if observation.traits & (LIFECYCLE | Trait.LOSES_PLACE) and not observation.traits & rule.provoked_by:
        return []
    is_held = observation.has(Trait.HOLDS_ONE_CALL)
    if is_held and not rule.about & (About.TIMEOUT | About.EXIT):
        return []
    returned = rule.check(observation, history)
    outcomes = [returned] if isinstance(returned, Outcome) else list(returned or ())
    if not all(isinstance(outcome, Outcome) for outcome in outcomes):
        raise TypeError("check must return Found, Clear, NotMeasured or None")
    if rule.category == RECOVERY and About.EXIT not in rule.about and (doubt := observation.recovery_doubt):
        unsure = NotMeasured(f"Recovery: {doubt}", "Assess again on a less busy host.", is_inconclusive=True)
        outcomes = [unsure if isinstance(each, Found) and not each.effect else each for each in outcomes]
    if is_held:  # one call rules nothing out
        return [outcome for outcome in outcomes if isinstance(outcome, Found)]
    if observation.fault.ended_by_restart:  # the rest of the fault might have shown the weakness
        return [outcome for outcome in outcomes if not isinstance(outcome, Clear)]
    return outcomes


def _build_sign(kind: str, observation: Observation, found: Found) -> Sign:
    dependency = observation.dependency if found.dependency is None else found.dependency
    finding = sign.build_finding(
        kind, observation, found.service, found.journeys, found.text, dependency=dependency, share=found.share
    )
    finding = replace(
        finding,
        dependency=dependency,
        key=sign.finding_key(kind, found.service, dependency, is_in_doubt=found.is_risk and bool(found.call))
        + found.suffix,
        call=found.call,
        shown_by=found.shown_by,
        fix=found.fix or finding.fix,
        chart=found.chart or finding.chart,
        effect=found.effect,
        marks=found.marks,
        is_between=found.is_between,
        class_=RISK if found.is_risk else DEFECT,
    )
    if (harm := HARM_IN_DOUBT if found.call and found.is_risk else found.harm) is not None:
        finding = replace(finding, harm=harm, severity=severity(harm))
    finding = replace(finding, situation=situations.infer_situation(finding, observation))
    return Sign(finding, found.is_certain or found.is_risk, found.symptom_of, directness=found.directness)
