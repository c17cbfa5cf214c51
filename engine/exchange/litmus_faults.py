"""The faults of Litmus, with its units and with the defaults of its fault definitions."""

import re
from collections.abc import Callable
from dataclasses import dataclass

import orjson

from engine.exchange import amounts
from engine.exchange.amounts import MIB
from engine.exchange.destinations import Peers
from engine.exchange.draft import MAX_ENTRIES, Outgoing
from engine.exchange.parts import NotKept, Part, refuse
from engine.formats import units
from engine.formats.json_object import Json

# Variables that only say how Litmus does its work.
MEANINGLESS = (
    "LIB",
    "LIB_IMAGE",
    "LIB_IMAGE_PULL_POLICY",
    "STRESS_IMAGE",
    "TC_IMAGE",
    "CONTAINER_RUNTIME",
    "CONTAINER_PATH",
    "CONTAINER_API_TIMEOUT",
    "SOCKET_PATH",
    "PROXY_PORT",
    "DATA_BLOCK_SIZE",
    "CHAOS_KILL_COMMAND",
    "CHAOS_SERVICE_ACCOUNT",
    "INSTANCE_ID",
    "SET_HELPER_DATA",
    "TERMINATION_GRACE_PERIOD_SECONDS",
)
# Variables that narrow a fault. The pattern also takes in those that Litmus may add.
NARROWING = re.compile(
    r"(TARGET|DESTINATION|SOURCE)_.*|.*(LABELS?|SELECTORS?|PORTS?|INTERFACE)|POLICY_TYPES|APP_NODE"
)


class Environment:
    """The variables of an experiment. `lists` are those of its definition and of its engine: the last one wins."""

    def __init__(self, *lists: Part) -> None:
        self.variables: dict[str, Part] = {}
        self.notes: list[str] = []
        for variables in lists:
            if variables and not variables.items():
                raise NotKept("env must be a list.")
            if len(variables.items()) > MAX_ENTRIES:
                raise NotKept(f"env has more than {MAX_ENTRIES} variables.")
            for variable in variables.items():
                if name := variable["name"].name():
                    self._add(name, variable, variables)

    def _add(self, name: str, variable: Part, variables: Part) -> None:
        if name in self.variables:
            self.variables[name].skip()
        value = variable.first("value", "valueFrom")
        value.key = name
        self.variables[name] = value.named(f"{variables.where}.{name}")
        if name in MEANINGLESS:
            value.skip()

    def __getitem__(self, name: str) -> Part:
        value = self.variables.get(name, Part(None)[name])
        if value and isinstance(value.value, dict):
            raise NotKept(f"the value of {name} isn't in the file.")
        return value

    def add_note(self, params: Json, note: str) -> Json:
        """Records a note for the import, and returns `params` unchanged."""
        self.notes.append(note)
        return params

    def refuse_narrowing(self) -> None:
        if names := [
            n for n, value in self.variables.items() if NARROWING.fullmatch(n) and [*value.unread()]
        ]:
            raise NotKept(f"can't limit it by {', '.join(names)}.")


@dataclass(frozen=True)
class Kind:
    """`scope` is what Litmus hits: a container, a pod, all pods, their workload, a port or a Kubernetes node."""

    fault: str
    params: Callable[[Environment], Json]
    scope: str
    seconds: str = "60"


def _deletion_params(env: Environment) -> Json:
    return {} if not env["FORCE"] or env["FORCE"].text().lower() in ("true", "t", "1") else {"signal": "TERM"}


def _signal_params(env: Environment) -> Json:
    signal = env["SIGNAL"].text("KILL").upper().removeprefix("SIG")
    return {} if signal == "KILL" else {"signal": signal}


def _cpu_params_reader(cores: str, default: str) -> Callable[[Environment], Json]:
    def read(env: Environment) -> Json:
        workers, load = amounts.whole_number(env[cores], default), amounts.share(env["CPU_LOAD"], "100")
        return ({"workers": workers} if workers else {}) | ({"load": load} if load != "100%" else {})

    return read


def _memory(env: Environment) -> Json:
    env["NUMBER_OF_WORKERS"].means("1")
    return {"size": units.show(amounts.size(env["MEMORY_CONSUMPTION"], "500", MIB), "size")}


def _node_memory(env: Environment) -> Json:
    env["NUMBER_OF_WORKERS"].means("1")
    percentage, size = env["MEMORY_CONSUMPTION_PERCENTAGE"], env["MEMORY_CONSUMPTION_MEBIBYTES"]
    percentage = percentage or env["MEMORY_PERCENTAGE"]  # its name in Litmus 1
    if amounts.percent(percentage, "0"):
        return {"share": amounts.share(percentage)}
    taken = amounts.size(size, "0", MIB)
    return {"size": units.show(taken, "size")} if taken else {"share": "30%"}


def _absolute_size(size: Part, percentage: Part, unit: int) -> int:
    """Returns a size on a disk in bytes. Raises NotKept if Litmus would use a percentage instead."""
    if amounts.percent(percentage, "0") or not (taken := amounts.size(size, "0", unit)):
        raise NotKept(f"can't size it by {percentage.key}. Set only {size.key}.")
    return taken


def _io(env: Environment) -> Json:
    size = _absolute_size(
        env["FILESYSTEM_UTILIZATION_BYTES"], env["FILESYSTEM_UTILIZATION_PERCENTAGE"], 2**30
    )
    writers = amounts.whole_number(env["NUMBER_OF_WORKERS"], "4")
    each = units.show(size // max(writers, 1), "size")
    return {"directory": env["VOLUME_MOUNT_PATH"].text("/tmp"), "writers": writers, "file_size": each}


def _disk_fill(env: Environment) -> Json:
    size = _absolute_size(env["EPHEMERAL_STORAGE_MEBIBYTES"], env["FILL_PERCENTAGE"], MIB)
    return {"directory": "/tmp", "size": units.show(size, "size")}


def _latency(env: Environment) -> Json:
    delay, jitter = (
        amounts.seconds(env["NETWORK_LATENCY"], "2000", 1e-3),
        amounts.seconds(env["JITTER"], "0", 1e-3),
    )
    return env.add_note(*amounts.split_delay("NETWORK_LATENCY", delay, jitter))


def _packet_share_reader(name: str) -> Callable[[Environment], Json]:
    return lambda env: env.add_note(*amounts.split_share(env[f"NETWORK_PACKET_{name}_PERCENTAGE"], "100"))


def _partition(env: Environment) -> Json:
    env["POLICY_TYPES"].means("all")
    return {}


def read_destinations(kind: Kind, params: Json, env: Environment) -> Outgoing | None:
    """Returns the fault limited to the DESTINATION_ hosts and ports, or None without any.

    Litmus hits traffic that matches a host or a port. The imported fault needs both to match.
    """
    keys = [f"DESTINATION_{name}" for name in ("IPS", "HOSTS", "PORTS")]
    if kind.fault not in ("latency", "loss", "corrupt", "isolate") or not any(env[key] for key in keys):
        return None
    ips, hosts, ports = ([word for word in re.split(r"\s*,\s*", env[key].text()) if word] for key in keys)
    peers = Peers.read(", ".join(key for key in keys if env[key]), [*ips, *hosts], ports)
    if kind.fault == "isolate":
        env["POLICY_TYPES"].means("egress")
    return Outgoing("partition" if kind.fault == "isolate" else kind.fault, params, peers)


def _dns(env: Environment) -> Json:
    env["MATCH_SCHEME"].means("exact")
    env["CHAOS_TYPE"].means("error")
    try:
        names = Part({"TARGET_HOSTNAMES": orjson.loads(env["TARGET_HOSTNAMES"].text("[]"))})
    except orjson.JSONDecodeError:
        raise NotKept("TARGET_HOSTNAMES isn't a JSON list.") from None
    found = names["TARGET_HOSTNAMES"].texts()
    if not all(re.fullmatch(r"[\w.-]+", name) for name in found):
        raise NotKept("TARGET_HOSTNAMES must have only host names.")
    return {"names": found} if found else {}


def _request_share(env: Environment) -> Json:
    share = amounts.share(env["TOXICITY"], "100")
    return {"share": share} if share != "100%" else {}


def _http_latency(env: Environment) -> Json:
    return {
        "delay": units.show(amounts.seconds(env["LATENCY"], "2000", 1e-3), "duration"),
        **_request_share(env),
    }


def _http_status(env: Environment) -> Json:
    if not env["RESPONSE_BODY"]:
        env["CONTENT_TYPE"].means("text/plain")
    if not env["STATUS_CODE"]:
        env.notes.append("STATUS_CODE isn't set, so the fault returns 500 instead of a random status.")
    return {"status": amounts.whole_number(env["STATUS_CODE"], "500"), **_request_share(env)}


def _reset(env: Environment) -> Json:
    env["TOXICITY"].means("100")
    refuse(env["TOXICITY"])
    after = amounts.seconds(env["RESET_TIMEOUT"], "0", 1e-3)
    return {"after": units.show(after, "duration")} if after else {}


KINDS = {
    "pod-delete": Kind("kill", _deletion_params, "pod", "15"),
    "container-kill": Kind("kill", _signal_params, "container", "20"),
    "pod-autoscaler": Kind(
        "scale", lambda e: {"replicas": amounts.whole_number(e["REPLICA_COUNT"], "5")}, "workload"
    ),
    "pod-cpu-hog": Kind("cpu", _cpu_params_reader("CPU_CORES", "1"), "container"),
    "pod-cpu-hog-exec": Kind("cpu", _cpu_params_reader("CPU_CORES", "1"), "container"),
    "node-cpu-hog": Kind("cpu", _cpu_params_reader("NODE_CPU_CORE", "0"), "node"),
    "pod-memory-hog": Kind("memory", _memory, "container"),
    "pod-memory-hog-exec": Kind("memory", _memory, "container"),
    "node-memory-hog": Kind("memory", _node_memory, "node", "120"),
    "pod-io-stress": Kind("io", _io, "container", "120"),
    "node-io-stress": Kind("io", _io, "node", "120"),
    "disk-fill": Kind("disk-fill", _disk_fill, "container"),
    "pod-network-latency": Kind("latency", _latency, "pod"),
    "pod-network-loss": Kind("loss", _packet_share_reader("LOSS"), "pod"),
    "pod-network-corruption": Kind("corrupt", _packet_share_reader("CORRUPTION"), "pod"),
    "pod-network-duplication": Kind("duplicate", _packet_share_reader("DUPLICATION"), "pod"),
    "pod-network-partition": Kind("isolate", _partition, "all"),
    "pod-dns-error": Kind("dns-failure", _dns, "container"),
    "pod-http-latency": Kind("http-delay", _http_latency, "port"),
    "pod-http-status-code": Kind("http-abort", _http_status, "port"),
    "pod-http-reset-peer": Kind("reset", _reset, "port"),
    "node-drain": Kind("cordon", lambda env: {"drain": True}, "node"),
    "node-cordon": Kind("cordon", lambda env: {}, "node"),
}
