"""What to try next, by rules from a result alone. Pure: the same result gives the same advice."""

from collections.abc import Collection, Iterator

from engine import kinds
from engine.assessment.advice import remedies
from engine.assessment.advice.advice import Advice
from engine.assessment.advice.alerts import advise_after_alert_test
from engine.clients.shared.client_choice import needs_requests, why_not_compatible
from engine.formats import text
from engine.judge.result import Load, Result
from engine.judge.users import PROCESS_CHECKS, UNUSED
from engine.records.causes import aborts
from engine.records.verdict import Verdict

SHOWN = 5
TRIES = {  # what every service should be tested with
    "kill": "Try a kill to test a crash.",
    "pause": "Try a pause to test a node that hangs.",
    "partition": "Try a network partition to test for split brain.",
    "latency": "Try latency to test a slow network.",
}
RUN_AGAIN = Advice("Fix the cause above and run the experiment again.")
OVERLOADED = Advice(
    "This host was overloaded. Free up processors or use another host, then run the experiment again."
)
ADD_JOURNEY = Advice(
    "Add a journey with a request that needs the service under test. A health page does not stand for users."
)
TRY_MORE = Advice("All expectations passed. Try a longer fault, more nodes or more load.")


def list_next_steps(
    result: Result,
    kind: str,
    tested: Collection[str],
    supported: Collection[str] | None = None,
    nodes: Collection[str] = (),
    entry: str = "",
) -> list[Advice]:
    """Returns up to five pieces of advice on what to do after a run.

    `tested` are the faults that the service's runs have had, and `supported` those it can have (None: any). `nodes` are
    all its nodes, since a failover needs a second one. `entry` is the service whose assessment would try the other
    faults.
    """
    single = len(nodes) == 1
    tips = [
        *_advise_on_ending(result),
        *filter(None, [advise_after_alert_test(result)]),
        *remedies.advise_on_run(result, kind, nodes),
        *_advise_on_uneven_load(result.load),
        *_advise_on_missing_workload(result, kind),
    ]
    wanted = [fault for fault in TRIES if not (single and fault == "partition")]
    untested = [f for f in wanted if f not in tested and (supported is None or f in supported)]
    if untested and entry:
        words = "Assess the application to test each dependency while it is down, hanging, slow or failing."
        tips.append(Advice(words, assess=True))
    else:
        tips += [Advice(TRIES[fault], fault=fault) for fault in untested]
    if not tips and result.verdict is not Verdict.HELD and result.evidence:
        return [RUN_AGAIN]
    return tips[:SHOWN] or [TRY_MORE]


def _advise_on_ending(result: Result) -> Iterator[Advice]:
    faults_left = not result.evidence or any(fault.state != "clean" for fault in result.faults)
    if result.clean is False and faults_left:
        yield Advice("Rollback not verified. Check the active faults first.")
    elif result.stopped:
        names = text.join(list(dict.fromkeys(each.service or result.target for each in result.stopped)))
        yield Advice(f"Restart {names} before the next run.")
    elif result.clean is False:
        yield Advice(
            "The service has not returned to its state before the run. Repair it before you run again."
        )
    if any(fault.untested for fault in result.faults):
        yield Advice(
            "A fault did not take effect. Check its nodes and parameters, and that traffic reaches it."
        )
    if result.doubt and result.verdict is Verdict.UNKNOWN:
        yield OVERLOADED
    elif not result.started:
        yield RUN_AGAIN
    elif result.ending == "failed":
        yield Advice("The run had an error. Fix the cause and run it again.")
    elif aborts.is_by_condition(result.ending_reason):
        yield Advice(
            "The fault had more impact than the abort condition allows. "
            "Fix the service or use a milder fault before you run it again."
        )
    elif result.was_stopped and result.verdict is not Verdict.VIOLATED:
        yield Advice("The run stopped early. Run it again to get a verdict.")
    if result.impact_basis == UNUSED and result.ending == "finished":
        yield ADD_JOURNEY


def _advise_on_uneven_load(load: Load | None) -> Iterator[Advice]:
    nodes = load.balanced if load else ()
    shares = [node.after_share for node in nodes if node.after_share is not None]
    if len(shares) > 1 and max(shares) > 0.9 and any(node.before and not node.after for node in nodes):
        yield Advice("One node serves nearly all requests after rollback. Check client rebalancing.")


def _advise_on_missing_workload(result: Result, kind: str) -> Iterator[Advice]:
    if result.impact_basis == PROCESS_CHECKS:
        yield Advice(f"Add a journey that creates jobs for {result.target}, to measure delays and lost data.")
    keeps_data = not why_not_compatible(kinds.facts_of(kind).workload, kind) and not needs_requests(kind)
    if (
        keeps_data
        and result.ending == "finished"
        and not (result.operations or result.journeys)
        and result.faults
    ):
        yield Advice("No workload ran. Add one to check for lost data.")
