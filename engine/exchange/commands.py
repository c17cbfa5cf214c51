"""Commands that inject or end faults, as experiments of other tools run them: docker, systemctl, kubectl, …"""

import itertools
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from engine.exchange.draft import Victim
from engine.exchange.effects import Begin, Effect, End, Wait, duration, number, seconds, share
from engine.host.processes import SIGNALS

BEGINS = {"stop": "stop", "kill": "kill", "restart": "restart", "pause": "pause"}
ENDS = {"start": ("stop", "kill"), "unpause": ("pause",)}
VALUED = {"-s", "--signal", "-t", "--time", "-H", "--host", "-n", "--namespace", "-c", "--context", "-l",
          "--selector", "--kubeconfig", "--timeout", "--grace-period"}  # fmt: skip  # options followed by their value


def words_of(path: Any, arguments: Any) -> list[str]:
    """Path and arguments of a process; Chaos Toolkit takes these as a text, a list or a mapping."""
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
    return words


def _split(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:  # an open quote
        return text.split()


def effect_of(words: Sequence[str]) -> Effect | None:
    """What the command does; None if chaosboard has no fault for it."""
    if not words:
        return None
    reader = PROGRAMS.get(words[0].rpartition("/")[2])
    options, plain = _sorted(words[1:])
    return reader(options, plain) if reader else None


def _sorted(words: Sequence[str]) -> tuple[dict[str, str], list[str]]:
    """Options with their values, and the other words."""
    options: dict[str, str] = {}
    plain: list[str] = []
    rest = list(words)
    while rest:
        word = rest.pop(0)
        if not word.startswith("-"):
            plain.append(word)
        elif "=" in word:
            name, _, value = word.partition("=")
            options[name] = value
        else:
            options[word] = rest.pop(0) if word in VALUED and rest else ""
    return options, plain


def _docker(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    if plain[:1] == ["container"]:
        plain = plain[1:]
    if plain[:2] in (["network", "disconnect"], ["network", "connect"]) and len(plain) > 3:
        victim = _container(plain[3])
        return Begin("isolate", victim=victim) if plain[1] == "disconnect" else End(("isolate",), victim)
    return _started_or_stopped(plain, _container, options)


def _container(name: str) -> Victim:
    return Victim(name, "docker", {"container": name})


def _unit(name: str) -> Victim:
    return Victim(
        name.removesuffix(".service"), "systemd", {"unit": name if "." in name else f"{name}.service"}
    )


def _started_or_stopped(
    plain: Sequence[str], victim: Callable[[str], Victim], options: Mapping[str, str]
) -> Effect | None:
    if len(plain) < 2:
        return None
    verb, name = plain[0], plain[1]
    if verb in ENDS:
        return End(ENDS[verb], victim(name))
    if verb not in BEGINS:
        return None
    more = f"Only {name} was taken over. Add the others as nodes." if len(plain) > 2 else ""
    signal = _signal(options.get("-s") or options.get("--signal") or "") if verb == "kill" else {}
    return Begin(BEGINS[verb], signal, victim(name), note=more)


def _signal(given: str) -> dict[str, Any]:
    """The parameter of the fault kill, if the signal is another one than SIGKILL."""
    name = given.upper().removeprefix("SIG")
    name = next((key for key, value in SIGNALS.items() if str(int(value)) == name), name)
    return {"signal": name} if name in SIGNALS and name != "KILL" else {}


def _systemctl(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    return _started_or_stopped(plain, _unit, options)


def _service(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    """`service nginx stop`"""
    return _started_or_stopped([*plain[1:2], *plain[:1]], _unit, options)


def _kill(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    """`kill -9 4711`, `pkill -f gunicorn`, `killall nginx`"""
    if not plain:
        return None
    name = plain[-1].strip("$()`")  # also of `kill $(pgrep nginx)`
    short = (option[1:] for option in options if option[1:].isdecimal() or option[1:].isupper())  # -9, -KILL
    given = options.get("-s") or options.get("--signal") or next(short, "")
    stops = given.upper().removeprefix("SIG")
    victim = Victim(name, "process", {"pid": int(name)} if name.isdecimal() else {"match": name})
    if stops in ("STOP", "19"):
        return Begin("pause", victim=victim)
    if stops in ("CONT", "18"):
        return End(("pause",), victim)
    return Begin("kill", _signal(given or "TERM"), victim)


def pod(selector: str, namespace: str = "", name: str = "", workload: str = "") -> Victim | None:
    """Pods by a label selector, by name or by the workload that runs them; None if nothing says which."""
    own = (
        {"selector": selector}
        if selector
        else {"pod": name}
        if name
        else {"workload": workload}
        if workload
        else {}
    )
    if not own:
        return None
    shown = name or workload.rpartition("/")[2] or selector.partition(",")[0].rpartition("=")[2] or "pod"
    where = {"namespace": namespace} if namespace and namespace != "default" else {}
    return Victim(shown, "kubernetes", {**where, **own, **({} if name else {"index": 0})})


def _kubectl(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    namespace = options.get("-n") or options.get("--namespace") or ""
    selector = options.get("-l") or options.get("--selector") or ""
    verb, *rest = plain or [""]
    things = [part for word in rest for part in word.split("/", 1)]
    kind, name = ([*things, "", ""])[:2]
    if verb == "delete" and kind in ("pod", "pods", "po"):
        return Begin(
            "kill", victim=pod(selector, namespace, name), nodes="all" if "--all" in options else "one"
        )
    if verb == "scale" and kind.rstrip("s") in ("deployment", "deploy", "statefulset", "sts"):
        full = "deployment" if kind.startswith("deploy") else "statefulset"
        replicas = int(number(options.get("--replicas")))
        return Begin("scale", {"replicas": replicas}, pod("", namespace, workload=f"{full}/{name}"))
    if verb in ("cordon", "drain"):
        return Begin("cordon", {"drain": True} if verb == "drain" else {})
    return End(("cordon",)) if verb == "uncordon" else None


def _tc(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    """`tc qdisc add dev eth0 root netem delay 100ms 10ms`"""
    if "del" in plain[:3] or "delete" in plain[:3]:
        return End(("latency", "loss", "corrupt", "duplicate", "bandwidth"))
    values = dict(itertools.pairwise([*plain, ""]))
    if "delay" in values:
        jitter = plain[plain.index("delay") + 2 :][:1]
        more = {"jitter": duration(jitter[0])} if jitter and number(jitter[0]) else {}
        return Begin("latency", {"delay": duration(values["delay"], 1e-3), **more})
    for name in ("loss", "corrupt", "duplicate"):
        if name in values:
            return Begin(name, {"share": share(values[name].replace("random", "10%"))})
    return None


def _stress(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    """`stress-ng --cpu 4 --timeout 60s`, with or without a sign between option and value"""
    lasts = seconds(options.get("--timeout") or options.get("-t")) or None
    if "--vm" in options or "-m" in options:
        return Begin("memory", seconds=lasts)
    if "--hdd" in options or "--io" in options:
        return Begin("io", {"directory": "/tmp"}, seconds=lasts)
    return Begin("cpu", seconds=lasts) if "--cpu" in options or "-c" in options else None


def _sleep(options: Mapping[str, str], plain: Sequence[str]) -> Effect | None:
    return Wait(seconds(plain[0])) if plain and re.match(r"\d", plain[0]) else None


PROGRAMS: dict[str, Callable[[Mapping[str, str], Sequence[str]], Effect | None]] = {
    "docker": _docker,
    "podman": _docker,
    "systemctl": _systemctl,
    "service": _service,
    "kubectl": _kubectl,
    "kill": _kill,
    "pkill": _kill,
    "killall": _kill,
    "tc": _tc,
    "stress": _stress,
    "stress-ng": _stress,
    "sleep": _sleep,
}
