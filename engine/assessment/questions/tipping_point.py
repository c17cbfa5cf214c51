from collections.abc import Iterable, Sequence

from engine.assessment.plan_parts import Journey, NotTested, Options, Plan, Step, Try
from engine.assessment.questions import Search, Trait
from engine.assessment.signs import tipping


class TippingPoint(Search):
    """A dependency hangs for 5 s under rising load. This question runs only with `--tipping-point`.

    The journeys run at 2, 4, 8 and 16 times their rate. The tipping point is the load at which they still fail 20 s
    after the stall.
    """

    failure = "{dependency} stalls under rising load"
    order = 90
    traits = Trait.RAISES_LOAD

    def steps(self, planned: Sequence[Step], journeys: Sequence[Journey], options: Options) -> Sequence[Step]:
        return tipping.plan_load_steps(planned, journeys) if options.tipping_point else ()

    def next_step(self, plan: Plan, tries: Sequence[Try]) -> Step | None:
        return tipping.next_step(plan, tries)

    def not_tested(self, plan: Plan, tries: Sequence[Try]) -> Iterable[NotTested]:
        return tipping.untested_loads(plan, tries)
