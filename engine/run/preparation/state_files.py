"""Names the files in which runs keep the state of a service."""

import hashlib
from urllib.parse import quote


def file_name(service: str, environment: str) -> str:
    """Services of one name in two environments get different files. A digest keeps the name short."""
    place = "" if environment == "default" else f"@{hashlib.sha256(environment.encode()).hexdigest()[:8]}"
    return quote(service, safe="") + place
