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
_ATTEMPTS = STORM if "retry-storm" in WEAK else 1
_log = logging.getLogger(__name__)
_http = httpx.Client(
    timeout=None if "no-timeout" in WEAK else OPTIONAL_TIMEOUT,
    verify=ssl.create_default_context(cafile=os.environ.get("PAYMENTS_CA")),
    trust_env=False,
)


def charge(ref: str, amount: int) -> None:
    """Charges an order at the payment provider, with one retry. Raises ConnectionError."""
    try:
        return _send_charge(ref, amount)
    except httpx.HTTPError:
        _log.exception("The charge failed, trying again")
    time.sleep(BACKOFF)  # a provider that has just failed gets a moment
    try:
        _send_charge(ref, amount)
    except httpx.HTTPError as error:
        raise ConnectionError(f"the payment provider failed: {type(error).__name__}") from None


def _post_charge(ref: str, amount: int) -> None:
    url = f"{os.environ['PAYMENTS']}/charges"
    body = {"ref": ref, "amount": amount}
    response = _http.post(url, json=body, timeout=TIMEOUT)
    response.raise_for_status()


def _post_charge_with_key(ref: str, amount: int) -> None:
    """Posts a charge with an idempotency key, so that the provider counts both attempts as one."""
    url = f"{os.environ['PAYMENTS']}/charges"
    body = {"ref": ref, "amount": amount}
    response = _http.post(url, json=body, headers={"Idempotency-Key": ref}, timeout=TIMEOUT)
    response.raise_for_status()


def _get_recommendations() -> list[Any]:
    url = f"{os.environ['RECOMMENDATIONS']}/recommendations"
    for attempts_left in reversed(range(_ATTEMPTS)):
        try:
            return list(_http.get(url).raise_for_status().json())
        except httpx.HTTPError:
            if not attempts_left:
                _log.exception("The call to recommendations failed")
    raise ConnectionError("recommendations failed")


def _recommendations_if_any() -> list[Any]:
    """Returns the recommendations, or [] if that service fails, since the page works without them."""
    try:
        return _get_recommendations()
    except ConnectionError:
        return []


_send_charge = _post_charge if "duplicate-effect" in WEAK else _post_charge_with_key
recommendations = _get_recommendations if "hard-dependency" in WEAK else _recommendations_if_any
