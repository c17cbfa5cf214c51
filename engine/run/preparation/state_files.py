"""Names the files in which runs keep the state of a service."""

import hashlib
from urllib.parse import quote


def file_name(service: str, environment: str) -> str:
    """Returns a file name for the service that differs between environments. A digest keeps it short."""
    place = "" if environment == "default" else f"@{hashlib.sha256(environment.encode()).hexdigest()[:8]}"
    return quote(service, safe="") + place
