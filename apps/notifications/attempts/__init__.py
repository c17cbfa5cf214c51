"""One attempt to send a message: its claim, whom it reached, and when the service allows the next one.

A worker claims a notification for two minutes and renews the claim while it sends.
So another worker takes over only if the first has died.
"""

from apps.notifications.attempts.attempt import PATIENCE, Attempt
from apps.notifications.attempts.claims import MAX_SENDING, keep_claim, try_lock_route
from apps.notifications.attempts.watching import track_delivery

__all__ = ["MAX_SENDING", "PATIENCE", "Attempt", "keep_claim", "track_delivery", "try_lock_route"]
