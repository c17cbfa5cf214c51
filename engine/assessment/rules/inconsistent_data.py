from engine.assessment import advice, paths
from engine.assessment.cluster import measured
from engine.assessment.rules import DATA, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.clusters.analysis import REPLICAS
from engine.judge.histories.anomalies import plain_headline
from engine.records.verdict import Verdict

REBUILD = "Rebuild the data of {} from another node. If such a replica becomes the leader, writes are lost for good."


class InconsistentData(Rule):
    """A replica ends with other data than the leader, or a store returns data that no client wrote.

    Cause: A node missed writes during the failure and does not notice that, or it applied a write twice.

    Example: After a restart, one replica reports that it has caught up, but lacks 289 acknowledged messages.
    """

    title = "Inconsistent data"
    harm = 75
    fix = "Check the operations in the run's report, and the nodes of {dependency} that answered them."
    identity = ("dependency",)
    category = DATA
    needs = "an assessment of the store itself"
    of_store = "has inconsistent data"
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome:
        result, name, reads = (
            observation.result,
            observation.dependency,
            measured.classify_reads(observation.result),
        )
        differing = (e for e in result.expectations if e.name == REPLICAS and e.verdict is Verdict.VIOLATED)
        if result.cluster and (judgement := next(differing, None)):
            fix = REBUILD.format(text.join(result.cluster.replicas_that("differs")))
            return Found(name, f"{judgement.headline} {observation.circumstance}", fix=fix, is_certain=True)
        if reads.state == measured.WRONG and not measured.count_lost_writes(
            result
        ):  # lost writes make reads wrong too
            store = advice.Store(result, paths.service(observation.plan, name).kind)
            sentence = f"The data was wrong {observation.circumstance}. {plain_headline(reads.anomalies[0])}"
            return Found(
                name, sentence, fix=advice.advise_on_anomaly(store, reads.anomalies).as_fix, is_certain=True
            )
        return Clear() if reads.state else NotMeasured("The reads could not be checked")
