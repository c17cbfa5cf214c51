"""What users met during a run: who stands for them, the impact on them, and the limits on that impact."""

from engine.judge._users.audience import user_probes
from engine.judge._users.fault_words import fault_words
from engine.judge._users.impact import slow_above
from engine.judge._users.key_figures import key_figures
from engine.judge._users.limits import IMPACT, LIMITS, RECOVER, judged
from engine.judge._users.sources import from_events, from_recording
from engine.judge._users.words import sentences

__all__ = [
    "IMPACT",
    "LIMITS",
    "RECOVER",
    "fault_words",
    "from_events",
    "from_recording",
    "judged",
    "key_figures",
    "sentences",
    "slow_above",
    "user_probes",
]
