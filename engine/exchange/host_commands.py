"""Commands that disturb a whole host and name no victim: tc, iptables and stress."""

from collections.abc import Sequence

from engine.exchange import amounts
from engine.exchange.destinations import Peers
from engine.exchange.draft import Outgoing
from engine.exchange.effects import Begin, Effect, End
from engine.exchange.parts import NotKept, Part
from engine.formats import units
from engine.formats.json_object import Json

SHARES = ("loss", "corrupt", "duplicate")


def read_tc(options: Part, plain: Sequence[str]) -> Effect | None:
    """Reads a command such as `tc qdisc add dev eth0 root netem delay 100ms 10ms`."""
    if "del" in plain[:3] or "delete" in plain[:3]:
        return End(("latency", *SHARES, "bandwidth"))
    if "netem" not in plain:
        return None
    place, rest = plain[: plain.index("netem")], list(plain[plain.index("netem") + 1 :])
    if "root" not in place:
        raise NotKept("can't limit it to the traffic of one class of tc.")
    fault = next((word for word in rest if word in ("delay", *SHARES)), None)
    if fault is None:
        return None
    at = rest.index(fault)
    if rest[at + 1 : at + 2] == ["random"]:
        del rest[at + 1]
    values = Part(dict(zip((fault, "jitter"), rest[at + 1 :], strict=False)))
    if fault != "delay":
        params, note = amounts.split_share(values[fault])
    else:
        jitter = (
            amounts.seconds(values["jitter"], unit=1e-6) if str(values["jitter"].value)[0].isdigit() else 0
        )
        params, note = amounts.split_delay(
            "The delay of netem", amounts.seconds(values[fault], unit=1e-6), jitter
        )
    del rest[at : at + 1 + len(values.value) - len([*values.unread()])]
    device = place[place.index("dev") + 1 :][:1] if "dev" in place else []
    note += (
        f" The fault affects the node's client traffic, not the whole device {device[0]}." if device else ""
    )
    note += f" No equivalent for {' '.join(rest)}." if rest else ""
    return Begin("latency" if fault == "delay" else fault, params, note=note.strip())


def read_iptables(options: Part, plain: Sequence[str]) -> Effect | None:
    """Reads a command such as `iptables -A OUTPUT -p tcp -d db --dport 5432 -j DROP`."""
    host = options.first("-d", "--destination").text()
    ports = [word for word in plain if word.isdecimal()][-1:] if options["--dport"].text() else []
    name = " ".join([host, *ports])
    if "OUTPUT" not in plain or not (host and ports):
        return None
    if options.first("-D", "--delete").text():
        return End(("partition",), name=name)
    words = sorted(word for word in plain if word not in ("OUTPUT", *ports))
    if words not in (["DROP", "tcp"], ["REJECT", "tcp"]) or not options.first("-A", "--append", "-I").text():
        raise NotKept("can't limit it as this rule of iptables does.")
    options.skip("-p", "--protocol", "-j", "--jump", "-w")
    params = {"direction": "from-node"}
    note = "The calls hang instead of being rejected." if "REJECT" in words else ""
    outgoing = Outgoing("partition", params, Peers.read("-d, --dport", host.split(","), ports))
    return Begin("partition", params, note=note, name=name, outgoing=outgoing)


def read_stress(options: Part, plain: Sequence[str]) -> Effect | None:
    """Reads a command such as `stress-ng --cpu 4`. Of several loads, it takes memory, else disk, else CPU."""
    options.skip("-v", "--verbose", "-q", "--quiet", "--metrics", "--metrics-brief", "--vm-keep")
    params: Json
    if options.first("--vm", "-m").text():
        fault, params = "memory", {"size": _size(options["--vm-bytes"], "256M")}
    elif writers := options.first("--hdd", "-d"):
        fault, params = (
            "io",
            {"directory": options["--temp-path"].text("/tmp"), "writers": amounts.whole_number(writers)},
        )
        if options["--hdd-bytes"]:  # stress-ng shares it among the writers
            params["file_size"] = _size(options["--hdd-bytes"], "", max(params["writers"], 1))
    elif cores := options.first("--cpu", "-c"):
        fault, params = "cpu", {"workers": workers} if (workers := amounts.whole_number(cores)) else {}
        if load := options.first("--cpu-load", "-l"):
            params["load"] = amounts.share(load)
    else:
        return None
    lasts = amounts.fault_duration(options.first("--timeout", "-t"))
    more = [f"{option.key} {option.name()}" for option in [*options.unread()] if option.key in _LOADS]
    note = (
        f"Only the fault {fault} is imported. No equivalent for {' '.join([*more, *plain])}."
        if more or plain
        else ""
    )
    return Begin(fault, params, seconds=lasts, note=note, waits=True)


_LOADS = ("--cpu", "-c", "--cpu-load", "-l", "--hdd", "-d", "--hdd-bytes", "--io", "-i")


def _size(option: Part, default: str, shared_by: int = 1) -> str:
    return units.show(amounts.size(option, default, base=1024) // shared_by, "size")
