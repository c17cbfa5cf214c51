from collections.abc import Callable, Iterable
from functools import partial

from engine import kinds, managers
from engine.assessment.cluster.question import DISKS, ClusterQuestion, Store
from engine.assessment.questions import Scenario, Trait
from engine.clients.usage import Volatile
from engine.errors import Refused
from engine.inspection.configuration import node_settings

BUFFERED = 10  # seconds for which writes may go on in memory before they stop
USUAL_PERIOD = 60  # seconds between two checks of the disk, if their setting is only a switch
MAX_WAIT = 600  # seconds for such a check
READ_TIMEOUT = 3.0  # seconds


class DiskStall(ClusterQuestion):
    """The disk of a cluster's leader stops answering, while the leader keeps running and reaches its peers.

    Another node should take the writes, unless they go on without that disk. The nodes run on copies of their data
    meanwhile, so each restarts before and after. This question needs `--allow-data-loss`, root and loop devices.
    If the store checks its own disk, as MongoDB's watchdog does, the stall lasts until that check can act.
    """

    circumstance = "when the disk of {dependency}'s leader stalled"
    order = 285
    label = "{leader}'s disk stalls"
    group = DISKS
    is_likely = False
    applies_to = "a cluster with a leader that logs its writes to disk"
    setup = 6.0
    traits = Trait.STALLS_DISK | Trait.HITS_LEADER

    def faults(self, store: Store) -> list[Scenario]:
        has_no_log = (
            kinds.facts_of(store.service.kind).in_memory and store.usage.volatile is not Volatile.NONE
        )
        if store.is_single or not store.has_leader or has_no_log:
            return []
        if store.is_in_pods:
            raise Refused(
                "A stalled disk can't be tested on pods, because chaosboard can't replace their volumes.",
                "Assess a store with the same settings on a host or in Docker.",
            )
        store.refuse_without_failover()
        stall = store.until_writes_resume("disk-stall", {"nodes": "leader"}, is_silent=True)
        notice = min(time_to_notice(store.service.kind, partial(_read_setting_values, store)), MAX_WAIT)
        longest = stall.longest + BUFFERED + notice
        return [[stall._replace(usual=stall.usual + notice, longest=longest)]]


def time_to_notice(kind: str, values: Callable[[str], Iterable[str]]) -> int:
    """Returns the seconds that the store's own disk check may need to notice a stall, or 0 if it is off.

    `values(name)` returns a setting's values on the nodes. A check begins within one period, and fails after another.
    """
    switches = (each.settings[0] for each in managers.safeguards(kind) if "disk-stall" in each.against)
    enabled = (value for switch in switches for value in values(switch.name) if switch.accepts(value))
    return 2 * max((int(value) if value.isdecimal() else USUAL_PERIOD for value in enabled), default=0)


def _read_setting_values(store: Store, setting: str) -> Iterable[str]:
    found = node_settings.read({"": store.service}, READ_TIMEOUT) if store.leader_name else {}
    return found.get(("", setting), {}).values()
