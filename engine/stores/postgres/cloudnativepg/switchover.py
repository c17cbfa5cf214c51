"""The switchover of a CloudNativePG cluster, which begins when the status of its resource names another primary."""

import time
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime

from engine.errors import EngineError, Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.managers import Switchover
from engine.managers.shared.pods import Owner, owner_type
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack

KEY = "cloudnativepg"  # in what is captured
HEALTHY = "Cluster in healthy state"  # the value of `status.phase`
FENCED = "cnpg.io/fencedInstances"  # an annotation with a JSON list of pods, or of "*"
TIMEOUT = 55.0  # seconds until the new primary is promoted
POLL_INTERVAL = 0.25  # seconds


def capture(owner: Owner, peers: Sequence[Node], to: str, back: bool) -> Captured:
    """Records the Cluster and the replica to promote. Raises Refused if the operator would not switch over."""
    owner.require_status_right()
    cluster = owner.read()
    candidates = _candidates(cluster, owner.pod)
    wanted = next(
        (peer.control_params.get("pod", to) for peer in peers if to in (peer.name, peer.address)), to
    )
    if to and wanted not in candidates:
        raise Refused(
            f"CloudNativePG can't switch over to {to}: it is not a healthy replica.",
            f"Choose from: {join(candidates)}.",
        )
    return {KEY: owner.captured, "candidate": wanted if to else candidates[0], "back": back}


def _candidates(cluster: Json, primary: str) -> list[str]:
    """Returns the healthy, unfenced replicas. Raises Refused unless `primary` leads a settled cluster."""
    name, status = cluster["metadata"]["name"], cluster.get("status", {})
    remedy = f"See `kubectl cnpg status {name}`."
    if _settled_primary(status) != primary:
        raise Refused(f"CloudNativePG does not report {name} as healthy with the primary {primary}.", remedy)
    fenced = (cluster["metadata"].get("annotations") or {}).get(FENCED, "")
    replicas = [pod for pod in _healthy(status) if pod != primary and f'"{pod}"' not in fenced]
    if not replicas or '"*"' in fenced:
        raise Refused(f"{primary} has no replica that may become the leader.", remedy)
    return replicas


def _healthy(status: Json) -> list[str]:
    return sorted(status.get("instancesStatus", {}).get("healthy", ()))


def _settled_primary(status: Json) -> str:
    primary = str(status.get("currentPrimary", ""))
    return primary if status.get("phase") == HEALTHY and status.get("targetPrimary") == primary else ""


def _promotion(cluster: Json, primary: str, candidate: str) -> Json:
    """Returns the fields that `kubectl cnpg promote` sets. Raises Refused if the cluster has changed meanwhile."""
    if candidate not in _candidates(cluster, primary):
        raise Refused(f"{candidate} is no longer a healthy replica.", "Try again.")
    now = datetime.now(UTC)
    unready = {
        "status": "False",
        "reason": "ClusterIsNotReady",
        "message": "Cluster Is Not Ready",
        "lastTransitionTime": f"{now:%Y-%m-%dT%H:%M:%SZ}",
    }
    conditions = cluster["status"].get("conditions", ())
    return {
        "targetPrimary": candidate,
        "targetPrimaryTimestamp": f"{now:%Y-%m-%dT%H:%M:%S.%fZ}",
        "phase": "Switchover in progress",
        "phaseReason": f"Switching over to {candidate}",
        "conditions": [each | unready if each["type"] == "Ready" else each for each in conditions],
    }


class OperatorSwitchover(Switchover):
    """The operator completes a switchover whose caller was killed."""

    @property
    def _owner(self) -> Owner:
        return owner_type()(**self.captured[KEY])

    def _promote(self, primary: str, candidate: str) -> None:
        self._owner.change_status(lambda cluster: _promotion(cluster, primary, candidate))

    def hand_over(self) -> str:
        self._promote(self._owner.pod, self.captured["candidate"])
        end = time.monotonic() + TIMEOUT
        while not (successor := self.successor()):
            if time.monotonic() > end:
                raise EngineError(
                    f"CloudNativePG did not switch over within {TIMEOUT:g} s.",
                    f"See `kubectl cnpg status {self._owner.name}`.",
                )
            time.sleep(POLL_INTERVAL)
        return successor

    def leader(self) -> str:
        return str(self._owner.read()["status"]["currentPrimary"])

    def successor(self) -> str:
        return "" if (leader := self.leader()) == self._owner.pod else leader

    def hand_back(self) -> None:
        if successor := self.successor():
            # If the cluster has not settled, `led` tells that, and the rollback tries again.
            with suppress(Refused):
                self._promote(successor, self._owner.pod)

    def led(self) -> ReadBack:
        status, old = self._owner.read()["status"], self._owner.pod
        if not (leader := _settled_primary(status)) or old not in _healthy(status):
            return ReadBack(False, f"{self._owner.name} is not healthy again yet", returning=True)
        if leader == old:
            return ReadBack(True, f"{old} is the leader")
        if self.captured["back"]:
            return ReadBack(False, f"{old} is not the leader again yet", returning=True)
        return ReadBack(True, f"{leader} is the leader, and {old} follows it")
