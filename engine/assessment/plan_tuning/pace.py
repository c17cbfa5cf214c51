"""The load that an application carries, as the runs of its assessment have shown it.

A 429 during a fault may come from a rate limit that the passes have used up, or from load shedding that the fault has
caused. A control run tells them apart: it sends the same load without a fault.

The data of the journeys may slow the application down. Then the next run measures its capacity again.
"""

import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import takewhile

from engine.assessment.aftermath.growing_responses import describe_slowed_request
from engine.assessment.call_question import steps as each_call
from engine.assessment.plan_parts import CHECK, Plan, Step, Try
from engine.assessment.plan_tuning.slowing import has_load, slow_down_plan
from engine.assessment.plans.plan_scope import check_interval
from engine.assessment.progress.question_answers import has_exited_node, stays_broken
from engine.experiment.journey_reader import MIN_RATE
from engine.experiment.reader import format_duration
from engine.formats import text, units
from engine.journeys.passes import logins, rate_limits
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import CHECKS, LOGINS, PASSES, OwnLoad, Rejections, RequestCost

OF_CAPACITY, OF_LIMIT = 0.4, 0.6  # the shares of a measured rate that the journeys then use
MAX_DROP = 8  # factor for one rate limit, of whose quota earlier runs may have left little
MAX_LOWERINGS = 5
SLOW_CHECK, CHECK_SHARE = 0.4, 0.15  # of its interval: what makes a health check slow, and what it then takes
MAX_CHECK_INTERVAL = 20.0  # seconds
CONTROL = 75.0  # seconds at least, so that a control run outlasts a limit per minute
CONTROL_MARGIN = 1.5  # times as long as the first rejection took to come
RAISE_LIMIT = "Raise the limit or exempt chaosboard from it, then assess again."
ADD_CAPACITY = "Add capacity or use fewer journeys, then assess again."


class Pacing:
    """`tries` lack the runs that were refused for their load, and the rejections that faults have caused.

    Saved experiments bring their own load and answer no question, so all tries from the first of them on are left out.
    """

    def __init__(self, plan: Plan, tries: Sequence[Try]) -> None:
        experiments = {step.key for step in plan.experiments}
        self.all_tries = list(takewhile(lambda one: one.step not in experiments, tries))
        self.tries: list[Try] = []
        self.obstacle: tuple[str, str] | None = None  # reason and remedy, where no lower load is left to try
        self.has_changed = False  # by the latest run
        self._plan = plan
        self.max_rate: float | None = None
        self.check_interval = 0.0
        self._few_logins = False
        self._causes: list[str] = []
        self._has_begun = False
        self._doubted: dict[int, OwnLoad] = {}  # by position in `tries`: rejections that await a control run
        self._controlled = 0.0  # seconds for which the present load met no limit
        self._costs: Sequence[RequestCost] = ()  # when the capacity was last measured
        self.slowed = ""  # the request that has become slower since, in words
        self._is_well = True  # at the end of the latest run
        self._has_met_limit = False  # a rate limit has rejected some request
        self._has_exited = False  # then the capacity can't be measured
        for one in self.all_tries:
            with suppress(KeyError):
                said = self.sentence
                had_begun = self._has_begun
                self._add_try(plan.step(one.step), one)
                self._note_growth(plan.step(one.step), one, has_measured=bool(self.slowed) or not had_begun)
                self.has_changed = self.sentence != said

    @property
    def plan(self) -> Plan:
        return slow_down_plan(self._plan, self.max_rate, self.check_interval)

    @property
    def sentence(self) -> str:
        """Says how the load was lowered and why, or returns "" if it is as planned."""
        parts = [
            *([f"{units.show(self.max_rate, 'rate')} for each journey"] if self.max_rate else []),
            *([f"a health check every {text.seconds(self.check_interval)}"] if self.check_interval else []),
            *(["one login for each node"] if self._few_logins else []),
        ]
        return f"Load lowered to {text.join(parts)}: {self._causes[-1]}." if parts else ""

    @property
    def has_room(self) -> bool:
        """Returns whether the application has recovered from the latest run, and has never been overloaded."""
        return self._has_begun and self._is_well and not (self._causes or self.slowed or self._has_met_limit)

    def apply_pace(self, step: Step) -> Step:
        """Returns the step with the rate and the check interval that the runs so far allow."""
        if not any(
            fault.get(each_call.FAULT, {}).get("continues") for fault in step.document.get("faults", ())
        ):
            step = self.plan.step(step.key)
        else:  # the plan has the whole step, and its faults don't depend on the rate
            step = replace(
                step, document={**self.plan.step(step.key).document, "faults": step.document["faults"]}
            )
        pace = {
            "max_rate": self.max_rate and units.show(self.max_rate, "rate"),
            "measure": bool(self.slowed or not self._has_begun) and "surge" not in step.document,
            "few_logins": self._few_logins,
        }
        given = {key: value for key, value in pace.items() if value}
        return replace(step, document={**step.document, "pace": given}) if given and has_load(step) else step

    def control(self) -> Step | None:
        """Returns a run without a fault, if one is needed to tell whether a fault caused rejected requests."""
        check = next((step for step in self._plan.repairs if step.key == CHECK), None)
        if not self._doubted or check is None:
            return None
        check, seconds = (
            self.apply_pace(check),
            math.ceil(max(map(_control_run_seconds, self._doubted.values()))),
        )
        return replace(
            check, document={**check.document, "baseline": format_duration(seconds)}, duration=seconds
        )

    def capacity_check(self) -> Step | None:
        """Returns a check that measures the capacity, if overload may be why the latest run did not end well."""
        check = next((step for step in self._plan.repairs if step.key == CHECK), None)
        return (
            self.apply_pace(check)
            if check and self.slowed and not (self._is_well or self._has_exited)
            else None
        )

    def _note_growth(self, step: Step, one: Try, *, has_measured: bool) -> None:
        """Notes whether a request has become slower since the capacity was measured, and how the run ended."""
        result, load = one.result, one.result.own_load or OwnLoad()
        if result.ending not in ("finished", "failed") or "surge" in step.document or not has_load(step):
            return
        if has_measured or not self._costs:
            self._costs, self.slowed = load.requests or self._costs, ""
        else:
            last = next(
                (each.result for each in reversed(self.tries) if each.result.faults and each is not one), None
            )
            after_outage = not self._is_well or bool(last and stays_broken(last))
            self.slowed = describe_slowed_request(self._costs, load.requests, after_outage=after_outage)
        self._is_well = result.started and not stays_broken(result)
        self._has_exited = has_exited_node(result)

    def _forget_overload(self) -> None:
        """Drops the last run with faults and all later runs, if overload has left the application broken."""
        last = max((i for i, one in enumerate(self.tries) if one.result.faults), default=0)
        if any(
            stays_broken(one.result) and not has_exited_node(one.result)
            for one in self.tries[last : last + 1]
        ):
            del self.tries[last:]

    def _add_try(self, step: Step, one: Try) -> None:
        """Keeps a run unless its own load spoiled it, and lowers the load if that was too much."""
        result, load = one.result, one.result.own_load or OwnLoad()
        self._has_met_limit |= bool(load.rejections)
        if result.ending not in ("finished", "failed"):
            self.tries.append(one)
        elif load.closed_loop and load.rejections and result.faults and not stays_broken(result):
            return  # the closed loop may have exceeded a rate limit, so the step runs again without it
        elif "surge" in step.document:
            self.tries.append(_drop_rejections(one) if _began_in_fault(result, load) else one)
        elif result.faults:
            self._add_try_with_faults(one, load)
        elif not self._lower_load(load) or (result.ending == "finished" and not load.rejections):
            self.tries.append(one)
            if step.key == CHECK:
                self._end_control(result, load)
            self._has_begun |= result.ending == "finished"

    def _add_try_with_faults(self, one: Try, load: OwnLoad) -> None:
        """Keeps a run with faults. Notes its rejected requests for a control run, unless one has covered them."""
        of_logins = tuple(rejected for rejected in load.rejections if rejected.of == LOGINS)
        self._lower_load(replace(load, rejections=of_logins, refused_login=""))  # the next check will tell
        self._has_begun = True
        if load.rejections and not of_logins:
            if _control_run_seconds(load) <= self._controlled:
                one = _drop_rejections(one)
            else:
                self._doubted[len(self.tries)] = load
        self.tries.append(one)

    def _end_control(self, result: Result, load: OwnLoad) -> None:
        """Blames the doubted rejections on their faults, since a check at the same load met no limit."""
        for i, doubted in self._doubted.items():
            if (doubted.max_rate, doubted.check_interval) == (load.max_rate, load.check_interval):
                self.tries[i] = _drop_rejections(self.tries[i])
                if result.ending == "finished":
                    self._controlled = max(self._controlled, _control_run_seconds(doubted))
        self._doubted = {}

    def _lower_load(self, load: OwnLoad) -> bool:
        """Lowers the load or sets `obstacle` if a run without faults shows overload. Returns whether it did."""
        if not self._few_logins and (load.logins_waited or any(r.of == LOGINS for r in load.rejections)):
            self._few_logins = True
            self._causes.append("a rate limit rejected logins")
        limited = [rejected for rejected in load.rejections if rejected.of != LOGINS]
        if load.blocked and not self._is_broken_by_fault(load):
            self.obstacle = f"A rate limit keeps rejecting requests: {load.blocked.rstrip('.')}.", RAISE_LIMIT
        elif load.refused_login and not self._may_be_stale(load):
            self.obstacle = f"The login is refused at {load.refused_login.rstrip('.')}.", logins.REMEDY
        elif load.capacity:
            cause = f"{self._plan.entry} completes at most {load.capacity:.2g}/s"
            if self.slowed:
                cause += f", since {describe_slowed_request(self._costs, load.requests, after_outage=False) or self.slowed}"
                self._forget_overload()
            self._set_lower_load(OF_CAPACITY * load.capacity, 0.0, cause, ADD_CAPACITY)
        elif limited:
            self._stay_below_rate_limit(
                [*limited, *(r for old in self._doubted.values() for r in old.rejections)], load
            )
        elif not self._has_begun and load.check_duration > SLOW_CHECK * load.check_interval:
            cause = f"a health check takes {text.seconds(load.check_duration)}"
            self._set_lower_load(None, load.check_duration / CHECK_SHARE, cause, ADD_CAPACITY)
        else:
            return False
        self._doubted, self._controlled = {}, 0.0
        return True

    def _may_be_stale(self, load: OwnLoad) -> bool:
        """Returns whether reset connections may explain a refused login. They excuse only the first refusal."""
        before = self.tries[-1].result.own_load if self.tries else None
        return bool(load.reset) and not (before and before.refused_login)

    def _is_broken_by_fault(self, load: OwnLoad) -> bool:
        """Returns whether endless rejections began while a fault made requests fail, as with leaked permits."""
        last = next((one.result for one in reversed(self.tries) if one.result.faults), None)
        if last is None or last.own_load is None or load.retry_after > rate_limits.PATIENCE:
            return False
        if not (rejections := last.own_load.rejections):
            return not all(under.recovered for journey in last.journeys for under in journey.faults)
        return (
            rejections[0].of != LOGINS and rejections[0].other_errors and _began_in_fault(last, last.own_load)
        )

    def _stay_below_rate_limit(self, rejections: Sequence[Rejections], load: OwnLoad) -> None:
        def lowered_rate(of: str, rate: float) -> float | None:
            admitted = [rejected.admitted for rejected in rejections if rejected.of == of]
            return max(min(OF_LIMIT * min(admitted), rate / 2), rate / MAX_DROP) if admitted else None

        rate = lowered_rate(PASSES, max((journey.rate for journey in self.plan.journeys), default=0.0))
        checks = load.check_interval and lowered_rate(CHECKS, 1 / load.check_interval)
        cause = f"a rate limit rejected {rejections[0].of} ({rejections[0].error.rstrip('.')})"
        self._set_lower_load(rate, 1 / checks if checks else 0.0, cause, RAISE_LIMIT)

    def _set_lower_load(self, rate: float | None, interval: float, cause: str, remedy: str) -> None:
        rate = max(MIN_RATE, float(f"{rate:.2g}")) if rate else self.max_rate
        interval = max(round(interval, 2), self.check_interval, check_interval(rate) if rate else 0.0)
        lower = rate, min(interval, MAX_CHECK_INTERVAL)
        if lower == (self.max_rate, self.check_interval) or len(self._causes) >= MAX_LOWERINGS:
            self.obstacle = f"Even the lowest load is too much: {cause}.", remedy
        else:
            self.max_rate, self.check_interval = lower
            self._causes.append(cause)


def plan_at_run_load(plan: Plan, result: Result) -> Plan:
    load = result.own_load
    return slow_down_plan(plan, load.max_rate, load.check_interval) if load else plan


def _control_run_seconds(load: OwnLoad) -> float:
    return max(CONTROL, CONTROL_MARGIN * load.rejections[0].at)


def _began_in_fault(result: Result, load: OwnLoad) -> bool:
    return any(
        fault.injected_at <= first.at <= (fault.healed_at or math.inf)
        for fault in result.faults
        for first in load.rejections[:1]
    )


def _drop_rejections(one: Try) -> Try:
    load = one.result.own_load
    return replace(one, result=replace(one.result, own_load=load and replace(load, rejections=())))
