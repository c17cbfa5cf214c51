"""The API's calls to the payment provider and to recommendations, on one pool of connections."""

import logging
import os
import ssl
import time
from typing import Any

import httpx

from engine.lab.serving.shopping.settings import OPTIONAL_TIMEOUT, TIMEOUT, WEAK

BACKOFF = 0.1  # seconds before the second attempt of a charge
STORM = 16  # attempts
_log = logging.getLogger(__name__)
_http = httpx.Client(verify=ssl.create_default_context(cafile=os.environ.get("PAYMENTS_CA")), trust_env=False)


def charge(ref: str, amount: int) -> None:
    """Tries twice. The key tells the provider that both attempts are one charge. Raises ConnectionError."""
    headers = {} if "duplicate-effect" in WEAK else {"Idempotency-Key": ref}

    def attempt() -> None:
        url, body = f"{os.environ['PAYMENTS']}/charges", {"ref": ref, "amount": amount}
        _http.post(url, json=body, headers=headers, timeout=TIMEOUT).raise_for_status()

    try:
        return attempt()
    except httpx.HTTPError:
        _log.exception("The charge failed, trying again")
    time.sleep(BACKOFF)  # a provider that has just failed gets a moment
    try:
        attempt()
    except httpx.HTTPError as error:
        raise ConnectionError(f"the payment provider failed: {type(error).__name__}") from None


def recommendations() -> list[Any]:
    """Empty where the service fails, since the page works without them."""
    timeout = None if "no-timeout" in WEAK else OPTIONAL_TIMEOUT
    for attempts_left in reversed(range(STORM if "retry-storm" in WEAK else 1)):
        try:
            url = f"{os.environ['RECOMMENDATIONS']}/recommendations"
            return list(_http.get(url, timeout=timeout).raise_for_status().json())
        except httpx.HTTPError:
            if not attempts_left:
                _log.exception("The call to recommendations failed")
    if "hard-dependency" in WEAK:
        raise ConnectionError("recommendations failed")
    return []
