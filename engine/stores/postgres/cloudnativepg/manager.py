import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from engine.errors import Refused
from engine.formats.json_object import Json
from engine.kinds import (
    NEEDLESS_FAILOVERS,
    SLOW_FAILOVERS,
    WAITS_FOR_REPLICA,
    Failover,
    Remedy,
    Safeguard,
    Setting,
)
from engine.managers import Manager, Switchover
from engine.managers.shared import pods
from engine.stores.postgres.cloudnativepg import settings as spec
from engine.stores.postgres.cloudnativepg import switchover
from engine.target import Node
from engine.target.capabilities import Captured

LABEL = "CloudNativePG"
RESOURCE = "clusters"
_IN_CLUSTER = "in the `spec` of the `Cluster` resource"
# The operator waits until the pod is not ready, also after its server has begun to shut down.
_SHORT_PROBE = (
    Setting(spec.READINESS_PERIOD, "3", unit=1),
    Setting("probes.readiness.timeoutSeconds", "3", unit=1),
    Setting("failoverDelay", "0", unit=1),
)


class CloudNativePg(Manager):
    """The operator of CloudNativePG promotes a replica once the primary's pod is not ready.

    chaosboard reads its settings from the `Cluster` resource, and asks for a switchover in that resource's status.
    """

    label = LABEL
    manages = "postgres"
    rank = 1
    # The instance manager writes the checksum of its configuration into this setting.
    condition = "current_setting('cnpg.config_sha256', true) <> ''"
    coordinator = "operator or coordinator, such as the Kubernetes API server"
    is_operator = True
    status_port = 8000
    parameters_at = "under `spec.postgresql.parameters` of the `Cluster` resource"

    auxiliary_ports = {"cloudnative-pg": (status_port, 9187)}
    settings = tuple(spec.DEFAULTS)
    safeguards = (
        Safeguard(
            ("failover",),
            (
                Setting(
                    spec.SYNCHRONOUS,
                    "any 1",
                    as_good=r"(any|first) \d+",
                    code="postgresql.synchronous: {method: any, number: 1}",
                ),
                Setting(spec.DURABILITY, "required"),
            ),
            WAITS_FOR_REPLICA,
            _IN_CLUSTER,
            syntax="{}: {}",
            note="Remove `minSyncReplicas` and `maxSyncReplicas` if they are set.",
            setups=(LABEL,),
        ),
        Safeguard(
            ("slow-shutdown",),
            (Setting(spec.SMART_SHUTDOWN, "0", unit=1), *_SHORT_PROBE),
            f"each shutdown aborts the open transactions at once, and {NEEDLESS_FAILOVERS}",
            _IN_CLUSTER,
            syntax="{}: {}",
            setups=(LABEL,),
        ),
        Safeguard(
            SLOW_FAILOVERS,
            _SHORT_PROBE,
            NEEDLESS_FAILOVERS,
            _IN_CLUSTER,
            syntax="{}: {}",
            setups=(LABEL,),
        ),
    )
    advice = {
        "no-recovery": Remedy(
            "Check `kubectl cnpg status` and the operator's log for what blocks the failover. "
            f"Without `{spec.ISOLATION_CHECK}: true`, an isolated primary may keep taking writes."
        )
    }

    async def read_settings(self, node: Node, pids: Sequence[int] = ()) -> Json:
        return await asyncio.to_thread(lambda: spec.read_cluster_settings(_owner(node).read()["spec"]))

    def failover(self, settings: Json, *, survives: bool = False) -> Failover:
        return spec.failover(settings)

    def failover_when_cut_off(self, settings: Json) -> Failover:
        return spec.failover_when_cut_off(settings)

    def processes(self, pids: Sequence[int]) -> list[int]:
        """Returns the pid of the instance manager, which is the first process of the server's container."""
        for pid in pids[:1]:
            with suppress(OSError, psutil.Error, ValueError):
                program, *arguments = psutil.Process(pid).cmdline()
                if Path(program).name == "manager" and arguments[:2] == ["instance", "run"]:
                    return [pid]
        return []

    def coordinators(self, pids: Sequence[int]) -> list[str]:
        return [address] if (address := pods.api_server(self.processes(pids))) else []

    def rehearse_switchover(self, node: Node) -> None:
        if owner := pods.owner_type().of(node, RESOURCE):
            owner.require_status_right()

    def capture(
        self,
        node: Node,
        peers: Sequence[Node] = (),
        pids: Sequence[int] = (),
        to: str = "",
        back: bool = False,
    ) -> Captured:
        return switchover.capture(_owner(node), peers, to, back)

    def switchover(self, captured: Captured) -> Switchover | None:
        return switchover.OperatorSwitchover(captured) if switchover.KEY in captured else None


def _owner(node: Node) -> pods.Owner:
    if owner := pods.owner_type().of(node, RESOURCE):
        return owner
    raise Refused(
        f"CloudNativePG manages {node.name}, but its `Cluster` resource was not found.",
        "Select the service's nodes as Kubernetes pods.",
    )
