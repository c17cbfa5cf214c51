"""Advises on what stands between a store and its clients: a balancer, a pooler, a name, or only their library."""

import re

from engine import kinds
from engine.assessment.advice.advice import Advice
from engine.assessment.advice.choice import Store
from engine.target import entry

HAPROXY = "HAProxy"
FAST_CHECKS = "inter 1s fall 2 rise 1"
AS_FAST = re.compile(r"inter (1s|(1000|\d{1,3})(ms)?) fall [12] rise 1")
EXPLAINED_BY_FAST_CHECKS = 5.0  # seconds
CLOSING = "shutdown-sessions"
NAME = re.compile(r"(?!localhost:)[\w.-]*[a-z][\w.-]*:\d+", re.IGNORECASE)  # one host that is no IP address

OF_TIMEOUTS = Advice(
    "Check that `timeout check` and `timeout connect` in HAProxy are short, and when it logged the new leader as up. "
    "Its health checks are frequent already.",
    library=HAPROXY,
)
OF_BALANCER = Advice(
    "Check that the balancer in front of the store looks for the leader every second or two."
)
OF_NAME = Advice(
    "Check that the store's DNS name has a TTL of a few seconds, and that no resolver caches it longer. "
    "If it is the name of a balancer, check how often that looks for the leader."
)


def _setting_value(store: Store, setting: str) -> str:
    return next((row.value for row in store.values(setting)), "")


def is_behind_haproxy(store: Store) -> bool:
    return _setting_value(store, entry.PROGRAM) == "haproxy"


def has_entry(store: Store) -> bool:
    """Returns whether the target's clients connect to another address than those of its nodes."""
    is_probed = any(probe.entry and not probe.service for probe in store.result.probes)
    return is_probed or bool(_setting_value(store, entry.PROGRAM))


def advise_on_slow_routing(store: Store, address: str, seconds: float) -> Advice | None:
    """Advises on clients that reached the new leader `seconds` late, or None if fast checks explain that."""
    if is_behind_haproxy(store):
        current, code = _setting_value(store, entry.CHECKS), f"`default-server {FAST_CHECKS}`"
        if AS_FAST.fullmatch(current):
            return OF_TIMEOUTS if seconds > EXPLAINED_BY_FAST_CHECKS else None
        action = f"Use {code} (now `{current}`)" if current else f"Check that you use {code}"
        return Advice(
            f"{action} in HAProxy. Remove other intervals and counts from its `server` lines. "
            "Cost: more health checks, and a stall of a few seconds takes the leader out.",
            library=HAPROXY,
        )
    if words := kinds.facts_of(store.kind)._pooler_advice.get(_setting_value(store, entry.PROGRAM)):
        return Advice(words)
    clients = store.result.application_clients
    if clients and not has_entry(store):
        return Advice(clients.new.advice)
    return OF_NAME if NAME.fullmatch(address) and not _setting_value(store, entry.PROGRAM) else OF_BALANCER


def closes_connections(store: Store) -> bool:
    """Returns whether the balancer is known to close its connections to a former leader."""
    return _setting_value(store, entry.CLOSING) == CLOSING


def advise_on_old_connections(store: Store) -> Advice | None:
    """Advises HAProxy to close its connections to a former leader, unless it is known to do so."""
    if not is_behind_haproxy(store) or closes_connections(store):
        return None
    code = f"`{entry.CLOSING} {CLOSING}`"
    action = f"Add {code} to" if _setting_value(store, entry.CLOSING) else f"Check that {code} is set for"
    return Advice(
        f"{action} the servers in HAProxy, which then closes these connections. "
        "Cost: failed health checks abort the open transactions.",
        library=HAPROXY,
    )
