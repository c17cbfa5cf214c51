"""What tells a worker from other things without a port, and what it calls."""

import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from engine import kinds
from engine.inspection.configuration.programs import kind_at
from engine.target import split_address

FRAMEWORKS = ("celery", "rq", "sidekiq", "resque", "dramatiq", "huey", "arq", "taskiq", "faust")
_WORKER = re.compile(
    rf"(?<![a-z])({'|'.join(FRAMEWORKS)}|celeryd|(rq)?workers?|consumers?|qcluster|horizon|queue:work|good_job|solid_queue)(?![a-z])",
    re.IGNORECASE,
)
# Programs that people use by hand. They hold connections too, but are no services.
TOOLS = re.compile(
    r"kubectl|docker"
    r"|curl|wget|nc|ncat|socat|telnet|ssh|git(-.*)?|ipython\d?|jupyter.*|irb|pytest|k6|locust|wrk|ab|hey"
    r"|chrom(e|ium).*|headless_shell|firefox.*|code|cursor|idea|pycharm|datagrip|dbeaver|(ba|da|z)?sh"
)
_HOST = re.compile(r"(?:^|//|@|,)([a-z][a-z0-9-]*)(?=$|[./,]|:\d)")
_NAMES_HOST = re.compile("HOST|ADDR|SERVER|BROKER|ENDPOINT", re.IGNORECASE)
_SECRET = re.compile(r"pass|secret|token|auth|key|://|@.*:", re.IGNORECASE)
# Where the title of a process begins to change: `sidekiq 7.3 shop [2 of 5 busy]`, `rq:worker:<id>: Listening`
_CHANGING = re.compile(r" \[|\]|[0-9a-f]{16}")
MAX_MATCH = 200  # characters


def is_named_worker(words: Iterable[str]) -> bool:
    """Whether a name or command line says that it is a worker."""
    return any(map(_WORKER.search, words))


def is_tool(program: str) -> bool:
    return bool(TOOLS.fullmatch(program)) or any(program in kind.tools for _, kind in kinds.every())


def is_store(address: str) -> bool:
    """Returns whether the address has the usual port of a database or broker."""
    return kind_at(split_address(address)[1]) not in ("", "http", "dns", "grpc")


def hosts_in(environment: Mapping[str, str]) -> set[str]:
    """The first labels of the host names in variables: `cache` of `redis://cache.shop:6379`."""
    values = (value for name, value in environment.items() if ":" in value or _NAMES_HOST.search(name))
    return {host for value in values for host in _HOST.findall(value)}


def worker_name(name: str, words: Sequence[str]) -> str:
    """Returns a name such as `celery-worker` or `celery-beat` for a known framework's process, or else `name`."""
    title = words[0].lstrip("[") if words else ""
    first = re.match(r"[a-z]*", Path(title.partition(" ")[0]).name)
    known = {
        name.lstrip("[").partition(":")[0].removesuffix("d"),
        first[0].removesuffix("d") if first else "",
    }
    framework = next((one for one in FRAMEWORKS if one in known), "")
    return f"{framework}-{'beat' if 'beat' in ' '.join(words).split() else 'worker'}" if framework else name


def lasting_part(words: Sequence[str]) -> str:
    """Returns the start of a command line, before any part that may hold a secret or change at a restart."""
    line = " ".join(words).strip().lstrip("[")
    kept = []
    for word in _CHANGING.split(line)[0].split(" "):
        if _SECRET.search(word) and not word.endswith("MainProcess"):  # celery@host:MainProcess
            break
        kept.append(word)
    return " ".join(kept)[:MAX_MATCH].partition("\n")[0]
