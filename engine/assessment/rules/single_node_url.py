from engine.assessment.cluster import measured
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, Outcome, Rule
from engine.assessment.rules.shared.failovers import resumed_at
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.clients_result import ApplicationClients

LATER = 2.0  # seconds after the test clients, from which the client on the URL counts as worse off


class SingleNodeUrl(Rule):
    """The URL of a cluster can't follow a failover, and a client that uses it loses writes or stops.

    This is a risk. The test clients connect in the cluster's usual way instead, and one more client stays on the URL.
    The table leaves out the writes of that client.

    Cause: The URL names one node, or lacks the option that selects the leader.

    Example: An application uses the published port of a Redis primary. After a failover, that server is a replica and
    refuses every write.
    """

    title = "URL can't follow a failover"
    harm = 17
    fix = "Give the application a URL that reaches the leader of {dependency}, whichever node that is."
    identity = ("dependency",)
    category = RECOVERY
    needs = "an assessment of the store itself, by a URL with a single node"
    about = About.STORE
    of_store = "fails a client of its URL"
    leaves_no_server_error = True
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        clients = observation.result.application_clients
        if not (clients and observation.result.faults and measured.compares_clients(observation.question)):
            return None
        if not clients.on_url:
            return Clear()
        if clients.url_worked:
            happened = _describe_url_client(clients, observation)
        elif observation.has(Trait.KILLS) and observation.has(Trait.HITS_LEADER):  # one row tells it for all
            happened = "could not write, even before the failure"
        else:
            return None
        if not happened:
            return Clear()
        return Found(
            observation.dependency,
            f"A client of {clients.url} {happened}",
            fix=clients.on_url.advice,
            is_risk=True,
            directness=clients.lost_on_url + clients.url_worked,
        )


def _describe_url_client(clients: ApplicationClients, observation: Observation) -> str:
    """Says what the client on the URL lost or missed, or returns "" if it did as well as the test clients."""
    assert clients.on_url
    parts, pause = [], clients.on_url.pause
    has_others_lost = observation.result.operations and observation.result.operations.lost
    others = resumed_at(clients.new)
    if clients.kept.pause and clients.kept.pause.resumed:  # That client keeps its connection too.
        others = max(others, resumed_at(clients.kept))
    if pause and pause.start + pause.duration > max(others, pause.start) + LATER:
        at_least = "" if pause.resumed else "at least "  # its node may come back just before the run ends
        parts.append(f"could not write for {at_least}{text.seconds(pause.duration)}")
    if clients.lost_on_url and (parts or not has_others_lost):
        parts.insert(0, f"lost {text.count(clients.lost_on_url, 'acknowledged write')}")
    return f"{' and '.join(parts)} {observation.circumstance}" if parts else ""
