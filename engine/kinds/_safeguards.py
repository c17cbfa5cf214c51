"""How a kind describes the settings that prevent a failure."""

import re
from dataclasses import dataclass
from typing import Literal

Finding = Literal[
    "failover",  # writes were lost when the leader changed
    "switchover",  # the same, although the leader was asked to hand over
    "crash",  # writes were lost when nodes ended, without a new leader
    "power-failure",  # writes were lost that the nodes had not synced to disk
    "anomaly",  # a checker found one, and neither of the next two explains it
    "stale-read",  # a read missed an acknowledged write
    "isolation",  # transactions interfered with each other
    "slow-failover",  # a new leader took over too late, after the old one ended
    "slow-detection",  # the same, after the old one was paused or cut off
    "slow-shutdown",  # the same, while the old one was still shutting down
    "two-holders",  # two clients had the same lock across a failover
    "no-recovery",  # the service did not recover by itself
    "catch-up",  # a node ran again, but stayed behind its leader
    "follower-partition",  # a follower that was cut off caused an election or a pause
    "link-broken",  # one broken link between the leader and a follower did
    "leader-slow",  # a delay of the leader's packets did
    "disk-stall",  # no other node took over from a leader whose disk had stalled
    "coordinator-down",  # a healthy leader stopped taking writes without its coordinator
    "host-down",  # no other node took over when the leader's host also took a part of the coordinator
    "second-failover",  # a failover soon after another one was slower, or did not come
]
SLOW_FAILOVERS: tuple[Finding, ...] = ("slow-failover", "slow-detection")
SETUP = "setup"  # among a node's settings: how the nodes work together, as in `Galera`
PLAIN = ""  # the setup of nodes that name none
ON_NODES = "on each node"
IN_CLIENTS = "in your clients"
WAITS_FOR_REPLICA = "each write waits for a replica, and writes stop without one"
NEEDLESS_FAILOVERS = "a short stall can cause a needless failover"


@dataclass(frozen=True)
class Setting:
    """A setting of a server or client, with the value that advice proposes."""

    name: str
    value: str
    as_good: str = ""  # a pattern for other values that need no change
    unit: float = 0.0  # of a timeout, in seconds. By default, a shorter timeout is as good
    option: str = ""  # of a workload, as in `client.wait`. If it is not set, the server's value counts
    code: str = ""  # how people write it, where the safeguard's `syntax` does not fit
    is_minimum: bool = False  # a longer timeout is as good, and a shorter one is not
    note: str = ""  # as that of a safeguard, but shown only if this setting must change

    def accepts(self, current: str) -> bool:
        """Returns whether the current value is as good as the proposed one."""
        if self.unit and re.fullmatch(r"\d+(\.\d+)?", current):
            now, proposed = float(current), float(self.value)
            return now >= proposed if self.is_minimum else now <= proposed
        patterns = filter(None, (re.escape(self.value), self.as_good))
        return any(re.fullmatch(pattern, current, re.IGNORECASE) for pattern in patterns)


@dataclass(frozen=True)
class Safeguard:
    """Settings that together prevent a failure. The first one is decisive, and the others support it."""

    against: tuple[Finding, ...]
    settings: tuple[Setting, ...]
    cost: str  # completes "Cost: …"
    where: str = ON_NODES
    syntax: str = "{}={}"
    note: str = ""  # sentences that people need to apply it safely
    if_set: str = ""  # what to check if it is in place, and the failure still occurred
    setups: tuple[str, ...] = ()  # to which it applies; by default all
    is_proven: bool = (
        False  # by a case of `bench.advice` or `bench.power`. Otherwise it is worded as something to check
    )

    def code_of(self, setting: Setting) -> str:
        """Returns the setting with its value, as people write it in a configuration."""
        return setting.code or self.syntax.format(setting.name, setting.value)

    @property
    def code(self) -> str:
        return ", ".join(map(self.code_of, self.settings))
