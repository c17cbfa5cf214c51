"""Decides whether the data that a service had before survives a step, and keeps a plan to what a person has allowed.

`decision.find_risk` is the only place that decides. Whatever could not be checked counts as a risk.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from engine.assessment.plan_parts import NotTested, Plan, Step
from engine.assessment.plans.data_loss.decision import Risk, find_risk, is_store
from engine.errors import BadInput, Problem, Refused
from engine.formats.text import join
from engine.host.process_tracking import host_snapshot
from engine.target import WORKER, Target

__all__ = ["ALLOW", "Guard", "NeedsConsent", "is_store", "mark_stateless", "refuse_resume", "refuse_unmarked"]

ALLOW = "allow-data-loss"  # the `action` of a question that was left out
DEMOTION = {"pause": {"nodes": "leader"}}  # risks the same data as a leader that has lost its coordinator
REASON = "This test can destroy existing data."
REMEDY = "Use a store whose data you can restore. Then select “Allow data loss”, or add --allow-data-loss."
MARK_REMEDY = (
    "If the service keeps no data, mark it as stateless. In a file, add `stateless: true` to it. "
    "If you can restore its data, select “Allow data loss”, or add --allow-data-loss."
)


class NeedsConsent(Refused):
    """A step can destroy existing data, and that is not allowed. A page may ask for it, and then try again."""

    def __init__(self, failure: str, gap: NotTested) -> None:
        super().__init__(f"{failure} {gap.reason}", gap.remedy)
        self.why = gap.reason


class Guard:
    """Guards the steps of the plan for the service `entry`. It asks the nodes only if `live` is true."""

    def __init__(self, entry: str, services: Iterable[Target], *, is_allowed: bool, live: bool) -> None:
        self._services = {service.name: service for service in services}
        workers = {name for name, service in self._services.items() if service.kind == WORKER}
        # A store on a Unix socket has no port either, but unlike a worker it has callers.
        called = {name for service in self._services.values() for name in service.depends_on}
        self._application = {entry, *(workers - called)}
        self._is_allowed, self._live = is_allowed, live

    def mark_or_drop(
        self, steps: Sequence[Step], not_tested: Sequence[NotTested] = ()
    ) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
        """Marks each step that can destroy data. Without consent, lists its risky questions as not tested."""
        kept, gaps = [], list(not_tested)
        for step in steps:
            risks = list(self._risks(step))
            if not risks:
                kept.append(step)
            elif self._is_allowed:
                names = tuple(dict.fromkeys(risk.service for _, risk in risks))
                kept.append(replace(step, may_lose_data=True, risks_data_of=names).with_warning())
            else:
                first_risks: dict[str, Risk] = {}
                for question, risk in risks:
                    first_risks.setdefault(question, risk)
                gaps += [_consent_gap(step, question, risk) for question, risk in first_risks.items()]
                if safe := set(step.asked) - first_risks.keys():
                    kept.append(step.only(safe))
        return tuple(kept), tuple(gaps)

    @host_snapshot.taken()
    def refuse_new_risks(self, steps: Iterable[Step]) -> None:
        """Raises NeedsConsent if a step of a stored plan can destroy data now, although the plan did not say so."""
        _, gaps = self.mark_or_drop([step for step in steps if not step.may_lose_data])
        if gaps:
            raise NeedsConsent("Can't resume the assessment.", gaps[0])

    def _risks(self, step: Step) -> Iterator[tuple[str, Risk]]:
        """Yields each risk of the step with its question."""
        for i, fault in enumerate(step.faults):
            question, hits = step.question(f"f{i}"), [(fault.get("service", step.service), fault)]
            if step.writes_data and "service" in fault:
                hits.append((step.service, DEMOTION))
            for name, hit in hits:
                if name in self._services:
                    service, is_own = self._services[name], name in self._application
                    if risk := find_risk(service, question, hit, is_application=is_own, live=self._live):
                        yield question, risk


def mark_stateless(services: Sequence[Target], names: Collection[str]) -> tuple[Target, ...]:
    """Returns the services, with those in `names` marked as stateless. Raises BadInput for an unknown name."""
    known = [service.name for service in services]
    if unknown := [name for name in names if name not in known]:
        why = f"There is no service {unknown[0]}. The services are {join(known)}."
        raise BadInput([Problem("--stateless", why)])
    return tuple(replace(each, stateless=True) if each.name in names else each for each in services)


def refuse_resume(plan: Plan, open_steps: Iterable[Step], services: Iterable[Target], *, live: bool) -> None:
    """Raises NeedsConsent if an open step or a repair of a stored plan would now put existing data at risk."""
    planned = [step for step in open_steps if not step.is_experiment]  # a user has chosen those
    guard = Guard(plan.entry, services, is_allowed=False, live=live)
    guard.refuse_new_risks([*planned, *plan.unasked_repairs])


def refuse_unmarked(entry: str, services: Iterable[Target], step: Step) -> None:
    """Raises NeedsConsent if a stored step needs a service to be marked as stateless, and it is not marked now.

    It asks no node, so it can run before each step. It leaves out the stores, which give no evidence while they are down.
    """
    others = (service for service in services if not is_store(service))
    Guard(entry, others, is_allowed=False, live=False).refuse_new_risks([step])


def _consent_gap(step: Step, question: str, risk: Risk) -> NotTested:
    gap = NotTested(step.service, step.dependency, question, f"{REASON} {risk.why}", REMEDY, ALLOW)
    return replace(gap, remedy=MARK_REMEDY, unmarked=risk.service) if risk.can_be_marked else gap
