"""What users met during a run: who stands for them, the impact on them, and the limits on that impact."""

from engine.judge._users.audience import user_probes
from engine.judge._users.impact import slow_above
from engine.judge._users.limits import IMPACT, LIMITS, RECOVER, judged
from engine.judge._users.sources import from_events, from_recording
from engine.judge._users.words import sentences

__all__ = [
    "IMPACT",
    "LIMITS",
    "RECOVER",
    "from_events",
    "from_recording",
    "judged",
    "sentences",
    "slow_above",
    "user_probes",
]
