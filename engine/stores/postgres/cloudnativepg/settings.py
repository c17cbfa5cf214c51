"""The settings of a `Cluster` resource, and how long a failover may take with them."""

import math

from engine.formats.json_object import Json
from engine.kinds import Failover

SYNCHRONOUS = "postgresql.synchronous"
DURABILITY = f"{SYNCHRONOUS}.dataDurability"
SMART_SHUTDOWN = "smartShutdownTimeout"
ISOLATION_CHECK = "probes.liveness.isolationCheck.enabled"
READINESS_PERIOD = "probes.readiness.periodSeconds"
LEASE = "primaryLease.leaseDurationSeconds"
DEFAULTS: Json = {  # by their paths in the resource's `spec`
    SYNCHRONOUS: "",
    DURABILITY: "required",
    "minSyncReplicas": 0,
    "maxSyncReplicas": 0,
    "failoverDelay": 0,
    SMART_SHUTDOWN: 180,  # 0 from 1.31 on. Each resource has the default with which it was created
    "stopDelay": 1800,
    "switchoverDelay": 3600,
    LEASE: 15,
    ISOLATION_CHECK: True,
    "probes.liveness.periodSeconds": 10,
    "probes.liveness.timeoutSeconds": 5,
    "probes.liveness.failureThreshold": 3,
    READINESS_PERIOD: 10,
    "probes.readiness.timeoutSeconds": 5,
    "probes.readiness.failureThreshold": 3,
}
# Seconds. The operator waits up to 30 s for the status of a silent instance, and asks in both steps of a failover.
ELECTION = 60


def read_cluster_settings(spec: Json) -> Json:
    """Returns a Cluster's settings with the operator's defaults. Synchronous replicas read as `any 1`."""
    found: Json = {path: value for path in DEFAULTS if (value := _value_at_path(spec, path)) is not None}
    if synchronous := found.get(SYNCHRONOUS):
        found[SYNCHRONOUS] = f"{synchronous['method']} {synchronous['number']}"
    period = (DEFAULTS | found)["probes.liveness.periodSeconds"]
    failures = max(1, math.ceil(spec.get("livenessProbeTimeout", 0) / period))
    derived = {"probes.liveness.failureThreshold": failures} if "livenessProbeTimeout" in spec else {}
    return DEFAULTS | derived | found


def _value_at_path(spec: Json, path: str) -> object:
    *groups, name = path.split(".")
    for group in groups:
        spec = spec.get(group) or {}
    return spec.get(name)


def failover(settings: Json) -> Failover:
    """Returns the expected failover time: the readiness probe, the delay, the lease and the election."""
    values = DEFAULTS | settings
    seconds = (
        _seconds_until_probe_fails(values, "readiness") + values["failoverDelay"] + values[LEASE] + ELECTION
    )
    delay = settings.get("failoverDelay")
    return Failover.by(seconds, "CloudNativePG's readiness probe and failoverDelay", delay)


def failover_when_cut_off(settings: Json) -> Failover:
    """Returns the expected failover time for an isolated primary, which first fails its liveness probe.

    Up to 1.30, it then still serves its open connections. 1.31 is faster.
    """
    values, after_stop = DEFAULTS | settings, failover(settings).seconds
    smart = values[SMART_SHUTDOWN] if values[SMART_SHUTDOWN] < values["stopDelay"] else 0
    # The pod becomes unready during the smart shutdown, so the longer of the two waits counts.
    overlap = min(smart, _seconds_until_probe_fails(values, "readiness"))
    seconds = _seconds_until_probe_fails(values, "liveness") + smart - overlap + after_stop
    return Failover.by(seconds, f"CloudNativePG's {SMART_SHUTDOWN}", settings.get(SMART_SHUTDOWN))


def _seconds_until_probe_fails(values: Json, probe: str) -> float:
    period, timeout, failures = (
        values[f"probes.{probe}.{name}"] for name in ("periodSeconds", "timeoutSeconds", "failureThreshold")
    )
    return float(failures * max(period, timeout) + timeout)
