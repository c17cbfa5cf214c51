"""The failover settings of a service, read with enough time for a busy machine."""

from typing import Any
from unittest.mock import patch

from engine.inspection._dependencies import failover as _failover
from engine.target import Target
from tests.support.harness.deadline import DEADLINE


def failover(document: dict[str, Any]) -> _failover.Failover:
    with patch.object(_failover, "TIMEOUT", DEADLINE):
        return _failover.failover_of(Target.from_dict(document))
