"""The faults, the targets that get each, and what it must do there."""

from dataclasses import dataclass

from bench.guest import _checks as checks
from bench.guest._checks import Check, answers
from bench.guest._server import BIG, BYSTANDER, WORKER
from bench.guest._targets import Target

CONTAINERS = ("docker", "podman", "user-podman")
PROGRAMS = ("unit", "process", "user-unit", "user-process")
PROCESSES = ("process", "user-process")
ALL = (*PROGRAMS, *CONTAINERS)
ROOTLESS = (
    *ALL,
    "rootless",
)  # root reaches a rootless container through a forwarder, and finds its group elsewhere
TO = f'to: "{BYSTANDER[0]}:{BYSTANDER[1]}"'
RESET = (b"ConnectionResetError", b"BrokenPipeError", b"ValueError")


@dataclass(frozen=True)
class Case:
    """`fault` is as in an experiment, with DATA for the target's folder."""

    fault: str
    check: Check
    on: tuple[str, ...] = ALL
    users: tuple[str, ...] = ()  # the targets on which it needs no root; on others a user must be refused
    mechanism: str = ""  # that the report must name
    before: str = ""  # a command in the target's network, and one that takes it back
    after: str = ""

    @property
    def kind(self) -> str:
        return self.fault.partition(":")[0]

    def is_refused(self, target: Target) -> bool:
        return target.injector != "root" and target.name not in self.users


LATENCY = Case("latency: {delay: 100ms}", checks.delayed(0.2), ROOTLESS, mechanism="packet queue")
LOSS = Case("loss: {share: 20%}", checks.returned(0.64), ROOTLESS, mechanism="firewall rules")
DUPLICATE = Case("duplicate: {share: 20%}", checks.returned(1.44), ROOTLESS, mechanism="packet queue")
REORDER = Case("reorder: {share: 20%, delay: 50ms}", checks.reordered, ROOTLESS, mechanism="packet queue")
BANDWIDTH = Case("bandwidth: {rate: 200000B}", checks.narrowed, ROOTLESS)
PARTITION = Case("partition: {}", checks.silent, ROOTLESS, mechanism="firewall rules")
KILL = Case("kill: {}", checks.restarted, (*ROOTLESS, "unit-process"), ALL)
HANG = Case(f"hang: {{{TO}}}", answers("call", b"TimeoutError"), ROOTLESS)
FQ = {"before": "tc qdisc add dev eth0 root handle 9: fq", "after": "tc qdisc del dev eth0 root"}

NETWORK = [
    LATENCY,
    Case(
        "latency: {delay: 100ms, direction: from-node}", checks.delayed(0.1), ("unit", "docker", "rootless")
    ),
    Case(LATENCY.fault, LATENCY.check, ("docker",), **FQ),
    LOSS,
    Case("loss: {share: 100%}", checks.returned(0), ("unit", "docker")),
    DUPLICATE,
    REORDER,
    Case("corrupt: {share: 20%}", checks.corrupted, ROOTLESS),
    BANDWIDTH,
    Case(BANDWIDTH.fault, BANDWIDTH.check, ("docker",), mechanism="packet queue", **FQ),
    PARTITION,
    Case("isolate: {}", checks.silent, ("docker", "podman")),
    Case("http-abort: {}", answers("", b"503"), (*CONTAINERS, "rootless"), mechanism="link proxy"),
    Case("reset: {}", answers("", b"0"), CONTAINERS, mechanism="link proxy"),
]
CALLS = [
    Case(f"latency: {{{TO}, delay: 100ms}}", answers("call", b"200 8", least=0.2)),
    HANG,
    Case(f"http-abort: {{{TO}}}", answers("call", b"503 20")),
    Case(f"move-address: {{{TO}}}", answers("call", b"ConnectionRefusedError"), ("docker",)),
    *(
        Case(fault, check, ("unit", "docker"))
        for fault, check in {
            f"partition: {{{TO}}}": answers("call", b"TimeoutError"),
            f"http-delay: {{{TO}, delay: 300ms}}": answers("call", b"200 8", least=0.3),
            f"lose-response: {{{TO}}}": answers("call", b"TimeoutError"),
            f"fail-call: {{{TO}, call: GET /big}}": answers("call/big", b"TimeoutError", *RESET),
            f"reset: {{{TO}}}": answers("call", *RESET),
            f"disconnect: {{{TO}}}": answers("reuse", *RESET),
            f"half-open: {{{TO}}}": answers("reuse", b"TimeoutError"),
            f"limit-data: {{{TO}, size: 1000B}}": answers(
                "call/big", b"500", *(b"200 %d" % n for n in range(1000))
            ),
            f"slicer: {{{TO}, size: 30000B, gap: 50ms}}": answers("call/big", b"200 %d" % BIG, least=0.4),
        }.items()
    ),
]
LIVES = [
    KILL,
    Case("kill: {keep_down: true}", checks.silent, ALL, ALL),
    Case("stop: {}", checks.silent, ALL, ALL),
    Case("restart: {}", checks.restarted, ALL, ALL),
    Case("deploy: {wait: 0s}", checks.restarted, ALL, ALL),
    Case("rolling-restart: {}", checks.restarted, ALL, ALL),
    Case("cold-start: {}", checks.restarted, ("unit", "process", "docker")),
    Case(f"kill-process: {{process: {WORKER}}}", checks.without_worker, CONTAINERS, ALL),
    Case("pause: {}", checks.silent, ALL, ALL),
    Case("crash-loop: {}", checks.restarted, PROGRAMS, PROGRAMS),
    Case("clock-skew: {by: 1h}", checks.ahead, (*PROCESSES, *CONTAINERS), ALL),
    Case("clock-strobe: {by: 1h}", checks.ahead, ("process", "docker")),
    Case("dns-failure: {}", answers("resolve", b"gaierror"), CONTAINERS),
    Case("dns-delay: {delay: 500ms}", answers("resolve", BYSTANDER[0].encode(), least=0.5), CONTAINERS),
]
RESOURCES = [
    Case(
        "throttle: {cpu: 0.3}",
        checks.limited("cpu.max", "30000 100000"),
        (*ROOTLESS, "unit-process"),
        ("user-unit", "user-podman"),
    ),
    Case(
        "throttle: {memory: 64MiB}",
        checks.limited("memory.max", str(64 << 20)),
        (*ROOTLESS, "unit-process"),
        ("user-unit", "user-podman"),
    ),
    Case("cpu: {load: 20%}", checks.loaded("schedstat", 0, 100_000_000), ALL, ALL),
    Case("memory: {size: 32MiB}", checks.loaded("statm", 1, (32 << 20) // 4096), ALL, ALL),
    Case("io: {directory: DATA, rate: 1MiB}", checks.loaded("io", 3, 500_000), PROGRAMS, PROGRAMS),
    Case("slow-disk: {rate: 1MiB}", answers("write/2000000", b"200", least=1.0), CONTAINERS),
    Case("disk-fill: {directory: DATA, size: 64MiB}", checks.filled, ALL, ALL),
    Case("fail-writes: {}", answers("write/1000", b"OSError"), ALL, ALL),
    Case("full-disk: {directory: DATA}", answers("write/2000000", b"OSError"), PROGRAMS),
    Case("descriptors: {}", checks.out_of_files, PROGRAMS, PROGRAMS),
    Case("corrupt-files: {directory: DATA}", checks.damaged, PROGRAMS, PROGRAMS),
    Case("truncate-files: {directory: DATA}", checks.damaged, PROGRAMS, PROGRAMS),
]


def _on(names: tuple[str, ...], *cases: Case, mechanism: str = "") -> list[Case]:
    return [Case(case.fault, case.check, names, mechanism=mechanism or case.mechanism) for case in cases]


# By the name of a group: the kernel of `_system.KERNELS`, and the cases
GROUPS = {
    "network": ("debian", NETWORK),
    "calls": ("debian", CALLS),
    "lives": ("debian", LIVES),
    "resources": ("debian", RESOURCES),
    "netem": ("no-queue", _on(("docker", "podman"), LATENCY, DUPLICATE, REORDER, mechanism="netem")),
    "linuxkit": ("linuxkit", _on(("unit", "docker"), LOSS, HANG)),
    "wsl2": ("wsl2", _on(("docker",), LATENCY, BANDWIDTH, mechanism="packet queue")),
}
FEW = {"few": ("debian", _on(("unit", "process"), KILL, LATENCY, PARTITION))}  # for another processor
