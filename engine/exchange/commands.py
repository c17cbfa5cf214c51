"""Commands that inject or end faults, as experiments of other tools run them: docker, systemctl, kubectl, …

An option that its reader doesn't take may narrow the command, so the fault is left out.
"""

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from engine.exchange import amounts, host_commands, pods
from engine.exchange.draft import Victim
from engine.exchange.effects import Begin, Effect, End, Wait
from engine.exchange.parts import NotKept, Part
from engine.formats import units
from engine.formats.text import join
from engine.host.processes import SIGNALS

BEGINS = {"stop": "stop", "kill": "kill", "restart": "restart", "pause": "pause"}
ENDS = {"start": ("stop", "kill"), "unpause": ("pause",)}
VALUED = {"-s", "--signal", "-t", "--time", "-H", "--host", "-n", "--namespace", "-c", "--context", "-l",
          "--selector", "--kubeconfig", "--timeout", "--grace-period", "--replicas", "--field-selector",
          "--cpu", "--cpu-load", "-m", "--vm", "--vm-bytes", "-d", "--hdd", "--hdd-bytes", "-i", "--io",
          "--temp-path", "--destination"}  # fmt: skip  # options followed by their value
GIVEN = "true"  # the value of an option that has none
_PGREP = re.compile(r"(?:\$\(|`)(?:pgrep|pidof)(?: -f)? ([\w./:-]+)[)`]")
_SHELL = re.compile(r"[;&|<>`$*\n]")


def words_of(path: Any, arguments: Any) -> list[str]:
    """Returns a command's words, without `sudo` and `sh -c`. The arguments may be a text, list or mapping."""
    if isinstance(arguments, Mapping):
        given = [str(part) for pair in arguments.items() for part in pair if part not in (None, "")]
    elif isinstance(arguments, list):
        given = [str(part) for part in arguments if part not in (None, "")]
    else:
        given = _split(str(arguments or ""))
    words = [*_split(str(path or "")), *given]
    if words[:1] == ["sudo"]:
        words = words[1:]
    if words[1:2] == ["-c"] and words[0].rpartition("/")[2] in ("sh", "bash"):
        words = _split(" ".join(words[2:]))
    return words[1:] if words[:1] == ["sudo"] else words


def _split(text: str) -> list[str]:
    try:
        return shlex.split(text.strip().replace("\n", " ; "))
    except ValueError:  # an open quote
        return text.split()


def effect_of(words: Sequence[str]) -> Effect | None:
    """Returns what the command does, or None if chaosboard has no fault for it. Raises NotKept."""
    program = words[0].rpartition("/")[2] if words else ""
    if program not in PROGRAMS:
        return None
    if program == "kill" and (found := _PGREP.search(line := " ".join(words))):
        program, words = "pkill", line.replace(found[0], found[1]).split()
    if shell := next(filter(_SHELL.search, words), ""):
        raise NotKept(f"can't follow the shell at {shell[:40]}.")
    options, plain = _split_options(words[1:])
    effect = PROGRAMS[program](options, plain)
    if isinstance(effect, Begin) and (unread := [option.key for option in options.unread()]):
        raise NotKept(f"no equivalent for {join(unread)} of {program}.")
    return effect


def _split_options(words: Sequence[str]) -> tuple[Part, list[str]]:
    """Returns a command's options with their values, and its other words."""
    options: dict[str, str] = {}
    plain: list[str] = []
    rest = iter(words)
    for word in rest:
        name, equals, value = word.partition("=")
        if not word.startswith("-"):
            plain.append(word)
        elif name in options:
            raise NotKept(f"{name} is given twice.")
        else:
            if not equals and word in VALUED:
                value = next(rest, "")
            options[name] = value or GIVEN
    part = Part(options)
    part.entries()  # each has an account of its own
    return part, plain


def _read_docker(options: Part, plain: Sequence[str]) -> Effect | None:
    if plain[:1] == ["container"]:
        plain = plain[1:]
    host = options.first("-H", "--host").text()

    def container(name: str) -> Victim:
        return Victim(name, "docker", {"container": name, **({"base_url": host} if host else {})})

    if plain[:2] == ["network", "disconnect"] and len(plain) > 3:
        raise NotKept(f"isolate would disconnect {plain[3]} from all networks, not only from {plain[2]}.")
    if plain[:2] == ["network", "connect"] and len(plain) > 3:
        return End(("isolate",), container(plain[3]))
    effect = _read_lifecycle_verb(plain, container, options, "KILL")
    grace = options.first("-t", "--time", "--timeout")
    if isinstance(effect, Begin) and effect.fault in ("stop", "restart") and grace:
        return replace(effect, params={"grace": units.show(amounts.seconds(grace), "duration")})
    return effect


def _systemd_victim(name: str) -> Victim:
    return Victim(
        name.removesuffix(".service"), "systemd", {"unit": name if "." in name else f"{name}.service"}
    )


def _read_lifecycle_verb(
    plain: Sequence[str], victim_of: Callable[[str], Victim], options: Part, signal: str
) -> Effect | None:
    """Reads a verb such as `stop` or `start` and its names. `signal` is what `kill` sends by default."""
    if len(plain) < 2 or plain[0] not in (*BEGINS, *ENDS):
        return None
    verb, victim = plain[0], Victim.of([victim_of(name) for name in dict.fromkeys(plain[1:])])
    if verb == "kill":
        return _effect_of_signal(options.first("-s", "--signal").text(signal), victim)
    return End(ENDS[verb], victim) if verb in ENDS else Begin(BEGINS[verb], {}, victim, _count_all(victim))


def _count_all(victim: Victim) -> str:
    return pods.count(len(victim.each))


def _effect_of_signal(signal: str, victim: Victim) -> Effect:
    name = signal.upper().removeprefix("SIG")
    if name in ("STOP", "19"):
        return Begin("pause", {}, victim, _count_all(victim))
    if name in ("CONT", "18"):
        return End(("pause",), victim)
    name = next((key for key, value in SIGNALS.items() if str(int(value)) == name), name)
    if name not in SIGNALS:
        raise NotKept(f"{signal} does not terminate a process.")
    return Begin("kill", {"signal": name} if name != "KILL" else {}, victim, _count_all(victim))


def _read_systemctl(options: Part, plain: Sequence[str]) -> Effect | None:
    options.skip("--no-block", "--no-pager", "--quiet", "-q")
    return _read_lifecycle_verb(plain, _systemd_victim, options, "TERM")


def _read_service(options: Part, plain: Sequence[str]) -> Effect | None:
    """Reads a command such as `service nginx stop`."""
    return _read_lifecycle_verb(plain[::-1], _systemd_victim, options, "TERM") if len(plain) == 2 else None


def _read_kill(options: Part, plain: Sequence[str]) -> Effect | None:
    """Reads a command such as `kill -9 4711`, `pkill -f gunicorn` or `killall nginx`."""
    if not plain:
        return None
    options.skip("-f", "--full")
    short = next((one for one in options.entries() if re.fullmatch(r"-(\d+|[A-Z]{2,}\d?)", one.key)), None)
    if short:
        short.skip()
    signal = short.key[1:] if short else options.first("-s", "--signal").text("TERM")
    victims = [
        Victim(name, "process", {"pid": int(name)} if re.fullmatch(r"[0-9]{1,9}", name) else {"match": name})
        for name in dict.fromkeys(plain)
    ]
    return _effect_of_signal(signal, Victim.of(victims))


def _read_kubectl(options: Part, plain: Sequence[str]) -> Effect | None:
    verb, *rest = plain or [""]
    if verb in ("cordon", "drain"):
        raise NotKept(f"can't select a Kubernetes node by name or label: {' '.join(plain)}.")
    if verb == "uncordon":
        return End(("cordon",))
    things = [word.split("/", 1) if "/" in word else [rest[0], word] for word in rest]
    kinds, names = {kind for kind, _ in things}, [name for kind, name in things if name != kind]
    namespace = options.first("-n", "--namespace").text()
    options.skip("--wait", "--timeout", "--ignore-not-found")
    effect = None
    if verb == "delete" and kinds and kinds <= {"pod", "pods", "po"}:
        effect = _read_pod_deletion(options, namespace, names)
    elif verb == "scale" and len(kinds) == 1 and (kind := _WORKLOADS.get(kinds.pop().rstrip("s"))):
        victim = Victim.of([pods.pods(namespace, workload=f"{kind}/{name}") for name in names])
        if victim.others:
            raise NotKept("it scales several workloads.")
        effect = Begin("scale", {"replicas": amounts.whole_number(options["--replicas"])}, victim)
    if effect and effect.victim and (context := options["--context"].text()):
        each = [replace(one, params={**one.params, "context": context}) for one in effect.victim.each]
        return replace(effect, victim=Victim.of(each))
    return effect


_WORKLOADS = {
    "deployment": "deployment",
    "deploy": "deployment",
    "statefulset": "statefulset",
    "st": "statefulset",
}


def _read_pod_deletion(options: Part, namespace: str, names: Sequence[str]) -> Begin:
    at_once = [options["--force"].means(GIVEN), options["--now"].means(GIVEN)]
    fault, params = pods.deletion(options["--grace-period"], at_once=any(at_once))
    if names:
        victim = pods.by_name(namespace, names)
        return Begin(fault, params, victim, _count_all(victim))
    selector = options.first("-l", "--selector").text()
    if not options["--all"].means(GIVEN) and not selector:
        raise NotKept("it selects no pod.")
    return Begin(fault, params, pods.pods(namespace, selector), "all")


def _read_sleep(options: Part, plain: Sequence[str]) -> Effect | None:
    return Wait(sum(amounts.seconds(Part({"sleep": word})["sleep"]) for word in plain)) if plain else None


PROGRAMS: dict[str, Callable[[Part, Sequence[str]], Effect | None]] = {
    "docker": _read_docker,
    "podman": _read_docker,
    "systemctl": _read_systemctl,
    "service": _read_service,
    "kubectl": _read_kubectl,
    "kill": _read_kill,
    "pkill": _read_kill,
    "killall": _read_kill,
    "tc": host_commands.read_tc,
    "iptables": host_commands.read_iptables,
    "stress": host_commands.read_stress,
    "stress-ng": host_commands.read_stress,
    "sleep": _read_sleep,
}
