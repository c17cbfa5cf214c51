"""The jobs that the page offers."""

from typing import NamedTuple


class Action(NamedTuple):
    key: str
    title: str
    text: str
    hint: str  # what to select on the map
    allowed: str = ""  # the impact on users that is allowed at first
    takes_calls: bool = False
    disk_fault: str = ""  # for which the nodes run on a copy of their data


_SERVICE_OR_CALLS = "Select a service, or the calls from one service to another."
_WITH_FILES = "Select a database, or an application that writes its own files."
KILL = Action("kill", "Kill", "End a process or a container.", "Select the service to kill.", "outage")
PAUSE = Action("pause", "Pause", "Freeze a process.", "Select the service to pause.", "outage")
RESTART = Action(
    "restart", "Restart", "Stop and start gracefully.", "Select the service to restart.", "outage"
)
SLOW = Action("slow", "Slow down", "Add latency to calls.", _SERVICE_OR_CALLS, "slower", takes_calls=True)
CUT = Action("cut", "Cut off", "Partition the network.", _SERVICE_OR_CALLS, "outage", takes_calls=True)
POWER = Action(
    "power", "Cut power", "Lose all that is not on disk.", _WITH_FILES, "errors", disk_fault="power-failure"
)
STALL = Action(
    "stall", "Stall disk", "Block writes to files.", _WITH_FILES, "outage", disk_fault="disk-stall"
)
FAILOVER = Action(
    "failover", "Fail over", "Replace a database's leader.", "Select a database, cache or queue.", "outage"
)
LOSE = Action(
    "lose", "Lose zone", "Take down a zone or a host.", "Select the service that users call.", "outage"
)
DATA = Action(
    "data",
    "Check data",
    "Find lost writes or stale reads.",
    "Select a database, cache, queue or worker.",
    "errors",
)
ALERTS = Action("alerts", "Test my alerts", "See if an outage is noticed.", "Select a service.", "errors")
ASSESS = Action("assess", "Assess", "Let chaosboard try all faults.", "Select the service that users call.")
ACTIONS = {
    action.key: action
    for action in (KILL, PAUSE, RESTART, SLOW, CUT, POWER, STALL, FAILOVER, LOSE, DATA, ALERTS, ASSESS)
}
