"""What the command line of a server tells: a name for its service, and which servers are alike."""

import os
import re
from collections.abc import Sequence

from engine.probes import REGISTRY as PROBES

# shop.web:app
APPLICATION = re.compile(r"(?:^|[\s\[])(?:[A-Za-z_]\w*\.)*([A-Za-z_]\w*):[A-Za-z_]\w*(?![\w/:.-])")
PYTHON_SERVERS = ("gunicorn", "uvicorn", "hypercorn", "granian", "daphne", "waitress-serve", "uwsgi")
INTERPRETERS = re.compile(r"(python|pypy|node|nodejs|deno|bun|ruby|java|perl|php|dotnet|beam\.smp)[\d.]*")
# options of interpreters
WITH_VALUE = {"-cp", "-classpath", "--class-path", "-W", "-X", "-r", "--require", "-I"}
UNTELLING = {"app", "index", "main", "manage", "run", "server", "start", "wsgi", "asgi", "__main__"}
VARIABLE = re.compile(r"\d+")
MAX_WORDS = 200  # of a command line that are read


def kind_of(words: Sequence[str]) -> str:
    """The probe for a server, by the words of its command line; "" where they do not tell."""
    names = {name for word in words[:MAX_WORDS] for name in _names(word)}
    return next((kind for kind, probe in PROBES if names.intersection(probe.programs)), "")


def kind_at(port: int) -> str:
    """The probe for the servers that usually listen on `port`; "" where there are none."""
    return next((kind for kind, probe in PROBES if port in probe.ports), "")


def image_name(image: str) -> str:
    """`registry.example:5000/team/redis:7@sha256:…` -> `redis`."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _names(word: str) -> tuple[str, str]:
    """`/usr/bin/redis-server` and `redis-server:` name a program; `org.apache.zookeeper.QuorumPeerMain` a class."""
    name = os.path.basename(word.partition(" ")[0].rstrip(":"))
    return name, name.rpartition(".")[2]


def service_name(program: str, words: Sequence[str]) -> str:
    """What people may call the service: its application, its script, or the program."""
    line = " ".join(words)
    application = any(server in line for server in PYTHON_SERVERS) and APPLICATION.search(line)
    if application and application[1] not in UNTELLING:
        return application[1]
    if INTERPRETERS.fullmatch(program) and (script := _script(words[1:])):
        return script
    return re.sub(r"-(server|node|daemon)$", "", program) or "service"


def _script(words: Sequence[str]) -> str:
    """What an interpreter runs: `shop` for `-m shop`, `/srv/shop.py` and `/srv/shop/index.js`; "" for code."""
    rest = iter(words)
    for word in rest:
        if word in ("-c", "-e"):
            return ""
        if word in ("-m", "-jar"):
            word = next(rest, "")
        elif word in WITH_VALUE:
            next(rest, "")
            continue
        elif word.startswith("-"):
            continue
        folder, name = os.path.split(word)
        stem = re.sub(r"\.(py|js|mjs|ts|rb|jar|pl|php|dll)$", "", name)
        return os.path.basename(folder) or stem if stem in UNTELLING else stem
    return ""


def likeness(program: str, words: Sequence[str]) -> str:
    """The same text for servers that were started alike: only numbers differ, as of ports and nodes."""
    return VARIABLE.sub("#", " ".join([program, *words]))
