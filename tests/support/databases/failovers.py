"""The failover settings of a service, read with enough time for a busy machine."""

from typing import Any
from unittest.mock import patch

from engine.inspection.dependencies import failover as _failover
from engine.run.preparation import settings_record
from engine.target import Target
from tests.support.harness.deadline import DEADLINE


def failover(document: dict[str, Any]) -> _failover.Failover:
    with patch.object(_failover, "TIMEOUT", DEADLINE):
        return _failover.failover_of(Target.from_dict(document))


def settings(document: dict[str, Any]) -> dict[str, list[str]]:
    """The values of each setting that a run would store."""
    with patch.object(settings_record, "TIMEOUT", DEADLINE):
        rows = list(settings_record.read_server_settings(Target.from_dict(document)))
    return {row.name: [other.value for other in rows if other.name == row.name] for row in rows}
