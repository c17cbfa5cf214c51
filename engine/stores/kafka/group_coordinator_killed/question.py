from engine import kinds
from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.errors import Refused
from engine.inspection import duties
from engine.stores.kafka import names as kafka_names
from engine.target import WORKER

MAX_KILLS = 3


class GroupCoordinatorKilled(Question):
    """The Kafka broker that coordinates a consumer group gets SIGKILL, and stays down for 60 s.

    Consumers keep their partitions for 45 s without a coordinator, so a shorter fault shows little. With several
    groups, up to three coordinators are killed in turn. The connection's option `group` selects the groups.
    Unless the data is known to survive, this question needs `--allow-data-loss`.
    """

    circumstance = "when a group's coordinator in {dependency} was killed"
    failure = "A consumer group's coordinator in {dependency} crashes"
    order = 84
    of_nodes = True
    own_step = "Group coordinator of {dependency}"
    traits = Trait.ENDS_NODE | Trait.KILLS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, facts = subject.service, kinds.facts_of(subject.service.checked_as)
        if kafka_names.COORDINATOR not in facts.duties or len(service.nodes) < 2 or not subject.has_callers:
            return []
        words = _coordinators(subject) if subject.is_live else [kafka_names.COORDINATOR]
        if not words and any(s.kind == WORKER and service.name in s.depends_on for s in subject.services):
            raise Refused(
                f"No consumer group of {service.name} was found.",
                "Start the consumers, and allow the service's user to describe their groups.",
            )
        down = facts.redelivery
        return [
            [Asking("kill", {"nodes": [word], **way}, down, down) for word in words]
            for way in ({"keep_down": True}, {})
            if words
        ]


def _coordinators(subject: Subject) -> list[str]:
    """Returns a node selector for one group on each coordinating broker, up to MAX_KILLS."""
    wanted = str(subject.service.connection.options.get("group", "")).split()
    by_node: dict[str, str] = {}
    for word, node in duties.holders(subject.service).items():
        duty, _, group = word.partition(":")
        if duty == kafka_names.COORDINATOR and group and (group in wanted or not wanted):
            by_node.setdefault(node, word)
    return list(by_node.values())[:MAX_KILLS]
