"""Measures the impact of a run on users, judges its limits, and words it."""

from engine.judge._stored_sentences import without_margin
from engine.judge.users.audience import user_probes, watched_summary
from engine.judge.users.basis import (
    HEALTH_CHECKS,
    LATE_WORK,
    MOSTLY_TIMEOUTS,
    PROCESS_CHECKS,
    TIMEOUTS,
    UNMEASURED,
    UNUSED,
    WRONG_DATA,
    impact_label,
)
from engine.judge.users.fault_words import fault_words
from engine.judge.users.impact import merge_periods, slow_above
from engine.judge.users.late_work import with_late_work
from engine.judge.users.limits import (
    AFTER_ROLLBACK,
    IMPACT,
    LIMITS,
    P99,
    RECOVER,
    judge_user_limits,
    why_unmeasured,
)
from engine.judge.users.live import live_tiles, with_pending_lock
from engine.judge.users.live_cluster import live_cluster_tiles
from engine.judge.users.outage_end import mark_needed_rollbacks, service_back_with_users, with_outage_end
from engine.judge.users.recovery_tile import AT_THE_STOP, recovery_note, severity, users_note
from engine.judge.users.sources import from_events, from_recording
from engine.judge.users.tile import Tile
from engine.judge.users.tiles import (
    has_no_stale_read,
    key_figures,
    request_tiles,
    tiles,
)
from engine.judge.users.words import (
    as_after,
    breaks_one_link,
    fault_of,
    is_graceful,
    kind_of,
    outage_in_words,
    sentences,
    timeout_phrase,
    victims,
    when,
    when_lost,
    words_of,
)
from engine.judge.users.writes import time_of_loss

__all__ = [
    "AFTER_ROLLBACK",
    "AT_THE_STOP",
    "HEALTH_CHECKS",
    "IMPACT",
    "LATE_WORK",
    "LIMITS",
    "MOSTLY_TIMEOUTS",
    "P99",
    "PROCESS_CHECKS",
    "RECOVER",
    "TIMEOUTS",
    "UNMEASURED",
    "UNUSED",
    "WRONG_DATA",
    "Tile",
    "as_after",
    "breaks_one_link",
    "fault_of",
    "fault_words",
    "from_events",
    "from_recording",
    "has_no_stale_read",
    "impact_label",
    "is_graceful",
    "judge_user_limits",
    "key_figures",
    "kind_of",
    "live_cluster_tiles",
    "live_tiles",
    "mark_needed_rollbacks",
    "merge_periods",
    "outage_in_words",
    "recovery_note",
    "request_tiles",
    "sentences",
    "service_back_with_users",
    "severity",
    "slow_above",
    "tiles",
    "time_of_loss",
    "timeout_phrase",
    "user_probes",
    "users_note",
    "victims",
    "watched_summary",
    "when",
    "when_lost",
    "why_unmeasured",
    "with_late_work",
    "with_outage_end",
    "with_pending_lock",
    "without_margin",
    "words_of",
]
