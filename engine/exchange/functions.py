"""Python functions of Chaos Toolkit extensions that chaosboard has a fault for."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from engine.exchange import amounts, chaos_mesh, pods
from engine.exchange.draft import Victim
from engine.exchange.effects import Begin, Effect, End, Wait
from engine.exchange.parts import NotKept, Part, refuse
from engine.formats import units
from engine.formats.json_object import Json

Arguments = Mapping[str, Any]
Reader = Callable[[Part], Effect | None]
NETWORK = ("latency", "loss", "corrupt", "duplicate", "bandwidth", "partition", "reset", "limit-data")


def effect_of(module: str, function: str, arguments: Arguments | Part) -> Effect | None:
    """Returns what an extension's function does, or None if chaosboard has no fault for it. Raises NotKept.

    Several extensions have the same actions for machines, so these are known by the name of the function alone.
    """
    package = module.partition(".")[0]
    reader = KNOWN.get((package, function)) or (MACHINE.get(function) if package != "chaosk8s" else None)
    part = Part.of(arguments)
    if reader and part and not part.entries():
        raise NotKept("arguments must be a mapping.")
    return reader(part) if reader else None


# Kubernetes


def _selected_pods(arguments: Part) -> Victim:
    selector = pods.labels(arguments.first("label_selector", "label_selectors"))
    refuse(arguments["name_pattern"], arguments["name"])
    return pods.pods(arguments.first("ns", "namespace").text(), selector)


def _pod_count(arguments: Part) -> str:
    arguments["rand"].means("true")
    if arguments["all"].text().lower() == "true":
        return "all"
    mode = arguments["mode"].text("fixed")
    if mode not in ("fixed", "percentage"):
        raise NotKept(f"the mode {mode} is unknown.")
    quantity = amounts.whole_number(arguments["qty"], "1")
    return f"{min(quantity, 100)}%" if mode == "percentage" and quantity else pods.count(quantity)


def _terminate_pods(arguments: Part) -> Effect:
    return Begin(*pods.deletion(arguments["grace_period"]), _selected_pods(arguments), _pod_count(arguments))


def _kill_microservice(arguments: Part) -> Effect:
    if not (name := arguments["name"].text()):
        raise NotKept("name is missing.")
    selector = arguments["label_selector"].text("name={name}").replace("{name}", name)
    note = "The imported fault deletes one pod, not the deployment."
    return Begin("kill", {"signal": "TERM"}, pods.pods(arguments["ns"].text(), selector), note=note)


def _scale_reader(kind: str) -> Reader:
    def read(arguments: Part) -> Effect:
        if not (name := arguments["name"].text()):
            raise NotKept("name is missing.")
        victim = pods.pods(arguments["ns"].text(), workload=f"{kind}/{name}")
        return Begin("scale", {"replicas": amounts.whole_number(arguments["replicas"])}, victim)

    return read


def _exec_in_pods(arguments: Part) -> Effect:
    command = arguments["cmd"]
    words = command.texts() if command.items() else command.text().split()
    if not words:
        raise NotKept("cmd is missing.")
    params: Json = {"command": words, "needs_no_undo": True}
    if timeout := amounts.fault_duration(arguments["request_timeout"]):
        params["within"] = units.show(timeout, "duration")
    victim = _selected_pods(arguments).within(arguments["container_name"].text())
    note = "Add an undo command if the command leaves anything behind."
    return Begin("exec", params, victim, _pod_count(arguments), note=note)


def _cordon_reader(params: Json) -> Reader:
    """Returns a reader of an action that cordons a Kubernetes node, which is found only by a pod on it."""

    def read(arguments: Part) -> Effect:
        refuse(arguments["name"], arguments["label_selector"])
        arguments["count"].means("1")
        selector = arguments["pod_label_selector"].text()
        victim = pods.pods(arguments["pod_namespace"].text(), selector) if selector else None
        return Begin("cordon", dict(params), victim)

    return read


def _deny_ingress(arguments: Part) -> Effect:
    return Begin("partition", {"direction": "to-node"}, _selected_pods(arguments), "all", name="ingress")


def _deny_egress(arguments: Part) -> Effect:
    raise NotKept("no fault blocks only the connections that a pod opens.")


def _custom_object(arguments: Part) -> Effect | None:
    """Reads an action that creates a Chaos Mesh resource. Returns None for any other object."""
    resource = arguments["resource"]
    effect = chaos_mesh.effect_of(resource, arguments["ns"].text()) if resource.entries() else None
    if effect is None:
        return None
    arguments.skip("group", "version", "plural")
    return replace(effect, name=resource["metadata"]["name"].name())


# Toxiproxy


def _proxy_victim(arguments: Part) -> Victim | None:
    name = arguments.first("for_proxy", "proxy_name", "name").text()
    return Victim(name, "toxiproxy", {"proxy": name}) if name else None


def _toxic_reader(kind: str) -> Reader:
    """Returns a reader of a Toxiproxy toxic. With `kind` empty, the arguments name its type."""

    def read(arguments: Part) -> Effect | None:
        reader = TOXICS.get(kind or arguments.first("toxic_type", "type").text())
        if reader is None:
            return None
        arguments["toxicity"].means("1", "1.0")
        refuse(arguments["toxicity"])
        effect = reader(arguments["attributes"] or arguments)
        stream = arguments["stream"].text("downstream")
        if effect.fault == "partition":
            effect = replace(effect, params={"direction": "to-node" if stream == "upstream" else "from-node"})
        elif effect.fault in ("bandwidth", "limit-data"):
            effect = replace(
                effect, note=f"The imported fault limits traffic in both directions, not only {stream}."
            )
        return replace(effect, victim=_proxy_victim(arguments), name=arguments["toxic_name"].text())

    return read


def _latency(values: Part, default: str = "") -> Begin:
    delay, jitter = values.first("latency", "delay"), values.first("jitter", "variance", "network_jitter")
    seconds = amounts.seconds(delay, default, 1e-3), amounts.seconds(jitter, "0", 1e-3)
    params, note = amounts.split_delay(delay.key, *seconds)
    return Begin("latency", params, note=note)


TOXICS: dict[str, Callable[[Part], Begin]] = {
    "latency": _latency,
    "bandwidth": lambda a: Begin("bandwidth", {"rate": f"{amounts.whole_number(a['rate'])}kB"}),
    "limit_data": lambda a: Begin(
        "limit-data", {"size": f"{amounts.whole_number(a.first('bytes', 'bytes_limit'))}B"}
    ),
    "reset_peer": lambda a: Begin(
        "reset", {"after": units.show(amounts.seconds(a["timeout"], "0", 1e-3), "duration")}
    ),
    "timeout": lambda a: Begin("partition"),
}


# Istio


def _istio_reader(fault: str, params: Callable[[Part], Json]) -> Reader:
    def read(arguments: Part) -> Effect:
        arguments.skip("version")
        service = arguments["virtual_service_name"].text()
        hosts = [route["destination"]["host"].text() for route in arguments["routes"].items()]
        refuse(arguments["routes"])
        victim = Victim.of([Victim(name, "", {}) for name in dict.fromkeys(hosts or [service]) if name])
        share = {"share": amounts.share(arguments["percentage"])} if arguments["percentage"] else {}
        return Begin(fault, params(arguments) | share, victim, "all", name=service)

    return read


# Machines


def _machine_reader(begin: Callable[[Part], Begin]) -> Reader:
    """Returns a reader of a timed action on machines. It refuses unknown arguments that may narrow it."""

    def read(arguments: Part) -> Effect:
        effect = begin(arguments)
        lasts = amounts.fault_duration(arguments.first("execution_duration", "duration"))
        named = [Victim(name, "", {}) for name in dict.fromkeys(arguments["instance_ids"].texts())]
        arguments["device"].means("eth0")
        refuse(*(one for one in arguments.entries() if one.key not in ("ratio", "timeout")))
        victim = Victim.of(named) if named else None
        return replace(effect, victim=victim, nodes=pods.count(len(named) or 1), seconds=lasts, waits=True)

    return read


def _packet_share_reader(fault: str, key: str) -> Reader:
    def begin(arguments: Part) -> Begin:
        params, note = amounts.split_share(arguments[key])
        return Begin(fault, params, note=note)

    return _machine_reader(begin)


def _size(arguments: Part, default: str = "") -> str:
    return units.show(amounts.size(arguments["size"], default, amounts.MIB, base=1024), "size")


def _end_reader(*faults: str, name: str = "") -> Reader:
    """Returns a reader of an action that ends these faults. `name` is the argument that says which one."""
    return lambda arguments: End(faults, name=arguments[name].name())


def _wait(arguments: Part) -> Effect:
    return Wait(amounts.seconds(arguments.first("duration", "secs", "seconds"), "0"))


KNOWN: dict[tuple[str, str], Reader] = {
    ("chaosk8s", "terminate_pods"): _terminate_pods,
    ("chaosk8s", "delete_pods"): _terminate_pods,
    ("chaosk8s", "kill_microservice"): _kill_microservice,
    ("chaosk8s", "exec_in_pods"): _exec_in_pods,
    ("chaosk8s", "scale_deployment"): _scale_reader("deployment"),
    ("chaosk8s", "scale_microservice"): _scale_reader("deployment"),
    ("chaosk8s", "scale_statefulset"): _scale_reader("statefulset"),
    ("chaosk8s", "cordon_node"): _cordon_reader({}),
    ("chaosk8s", "drain_nodes"): _cordon_reader({"drain": True}),
    ("chaosk8s", "uncordon_node"): _end_reader("cordon"),
    ("chaosk8s", "deny_all_ingress"): _deny_ingress,
    ("chaosk8s", "deny_all_egress"): _deny_egress,
    ("chaosk8s", "remove_deny_all_ingress"): lambda a: End(("partition",), name="ingress"),
    ("chaosk8s", "remove_deny_all_egress"): _end_reader(),
    ("chaosk8s", "create_custom_object"): _custom_object,
    ("chaosk8s", "delete_custom_object"): _end_reader("chaos-mesh", "kill", "stop", name="name"),
    ("chaostoxi", "create_toxic"): _toxic_reader(""),
    ("chaostoxi", "create_latency_toxic"): _toxic_reader("latency"),
    ("chaostoxi", "create_bandwith_degradation_toxic"): _toxic_reader("bandwidth"),
    ("chaostoxi", "create_limiter_toxic"): _toxic_reader("limit_data"),
    ("chaostoxi", "create_timeout_toxic"): _toxic_reader("timeout"),
    ("chaostoxi", "disable_proxy"): lambda a: Begin("partition", victim=_proxy_victim(a), name="proxy"),
    ("chaostoxi", "enable_proxy"): lambda a: End(("partition",), _proxy_victim(a), "proxy"),
    ("chaostoxi", "delete_toxic"): lambda a: End(NETWORK, _proxy_victim(a), a["toxic_name"].text()),
    ("chaostoxi", "reset"): _end_reader(*NETWORK),
    ("chaosistio", "add_delay_fault"): _istio_reader(
        "http-delay", lambda a: {"delay": units.show(amounts.seconds(a["fixed_delay"]), "duration")}
    ),
    ("chaosistio", "add_abort_fault"): _istio_reader(
        "http-abort", lambda a: {"status": amounts.whole_number(a["http_status"])}
    ),
    ("chaosistio", "remove_delay_fault"): _end_reader("http-delay", name="virtual_service_name"),
    ("chaosistio", "remove_abort_fault"): _end_reader("http-abort", name="virtual_service_name"),
    ("chaosreliably", "pause_execution"): _wait,
    ("time", "sleep"): _wait,
}
MACHINE: dict[str, Reader] = {
    "network_latency": _machine_reader(lambda a: _latency(a, "200")),
    "network_loss": _packet_share_reader("loss", "loss_ratio"),
    "network_corruption": _packet_share_reader("corrupt", "corruption_ratio"),
    "burn_cpu": _machine_reader(lambda a: Begin("cpu")),
    "stress_cpu": _machine_reader(lambda a: Begin("cpu")),
    "burn_io": _machine_reader(lambda a: Begin("io", {"directory": "/tmp"})),
    "fill_disk": _machine_reader(
        lambda a: Begin("disk-fill", {"directory": a["path"].text("/tmp"), "size": _size(a, "1000")})
    ),
    "stress_memory": _machine_reader(lambda a: Begin("memory", {"size": _size(a)})),
}
