"""A refused login opens no incident, so people are told that its journey is not checked."""

from apps.journeys.models import Journey
from apps.notifications import alerts
from apps.notifications.models import Severity
from apps.notifications.services import notify

TRIES = 2  # a single refusal may be the work of a fault, or of a short limit on logins


def warn_of_refused_logins() -> None:
    """Notifies once for each series of refusals, and resolves the alerts of those that have ended."""
    keys = []
    refused = Journey.objects.filter(refusal__tries__gte=TRIES, target__paused=False)
    for row in refused.select_related("target"):
        keys.append(f"login {row.pk} {(row.refusal or {})['since']}")
        notify(
            Severity.WARNING,
            f"{row.target.label}: journey {row.name} is not checked, login refused",
            f"{row.error}\nCheck the password, or unlock the account. Then select Try on the journey.",
            target=row.target_id,
            path=row.get_absolute_url(),
            key=keys[-1],
        )
    alerts.resolve("login", but=keys)
