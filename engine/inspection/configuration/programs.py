"""What the command line of a server tells: a name for its service, and which servers are alike."""

import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from engine import kinds
from engine.probes import REGISTRY as PROBES
from engine.probes import Probe

# shop.web:app
APPLICATION = re.compile(r"(?:^|[\s\[])((?:[A-Za-z_]\w*\.)*[A-Za-z_]\w*):[A-Za-z_]\w*(?![\w/:.-])")
_WSGI_MODULE = re.compile(r"\s([A-Za-z_]\w*)\.[aw]sgi(?!\S)")  # as in `gunicorn shop.wsgi`
PYTHON_SERVERS = ("gunicorn", "uvicorn", "hypercorn", "granian", "daphne", "waitress-serve", "uwsgi")
INTERPRETERS = re.compile(r"(python|pypy|node|nodejs|deno|bun|ruby|java|perl|php|dotnet|beam\.smp)[\d.]*")
# options of interpreters
WITH_VALUE = {
    "-cp",
    "-classpath",
    "--class-path",
    "-W",
    "-X",
    "-r",
    "--require",
    "-I",
    "--import",
    "--loader",
    "--add-opens",
}
UNTELLING = {  # as the name of a script, a module or a directory
    *(
        "app",
        "application",
        "index",
        "main",
        "manage",
        "run",
        "server",
        "start",
        "wsgi",
        "asgi",
        "__main__",
        "www",
    ),
    *(
        "bin",
        "build",
        "current",
        "dist",
        "lib",
        "libs",
        "out",
        "src",
        "target",
        "config",
        "com",
        "org",
        "net",
        "io",
    ),
    *("", ".", "..", "home", "opt", "root", "srv", "tmp", "usr", "var"),
}
# They run the application of the directory in which they were started.
RUNNERS = re.compile(
    r"flask|fastapi|django|http\.server|next(-server)?|nuxt|vite|nest|npm|yarn|pnpm|tsx|ts-node|nodemon|MainThread"
    r"|puma|rails|rackup|unicorn|artisan|\w*Launcher|Bootstrap|QuarkusEntryPoint|quarkus-run|"
    + "|".join(PYTHON_SERVERS)
)
NAMING = ("OTEL_SERVICE_NAME", "SPRING_APPLICATION_NAME", "DD_SERVICE")  # variables
MAX_PACKAGE = 1 << 20  # bytes of a package.json that are read
VARIABLE = re.compile(r"\d+")
MEMBER = re.compile(
    r"([-_.]([a-z]|primary|secondary|source|master|slave|replica|standby|leader|follower))?[-_.]?\d*$"
)
IMAGES = kinds.Table(lambda name, kind: dict.fromkeys(kind.images, name))
MAX_WORDS = 200  # of a command line that are read


def kind_of(words: Sequence[str]) -> str:
    """The kind of a server, by the words of its command line, which may follow its image; "" where they do not tell."""
    if words and words[0] in IMAGES:
        return IMAGES[words[0]]
    names = {name for word in words[:MAX_WORDS] for name in _names(word)}
    return next((kind for kind, facts in _kinds_and_probes() if names.intersection(facts.programs)), "")


def kind_at(port: int) -> str:
    """The kind of the servers that usually listen on `port`; "" where there are none."""
    return next((kind for kind, facts in _kinds_and_probes() if port in facts.ports), "")


def _kinds_and_probes() -> Iterator[tuple[str, kinds.Kind | type[Probe]]]:
    """Yields all that declare usual programs and ports: the kinds, and then the probes of plug-ins without a kind."""
    yield from kinds.every()
    yield from sorted(PROBES.foreign.all().items())


def image_name(image: str) -> str:
    """Returns the bare name of an image: `redis` for `registry.example:5000/team/redis:7@sha256:…`."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _names(word: str) -> tuple[str, str]:
    """Returns the word's file name and its class name, such as `redis-server` or `QuorumPeerMain`."""
    name = os.path.basename(word.partition(" ")[0].rstrip(":"))
    return name, name.rpartition(".")[2]


def service_name(
    program: str,
    words: Sequence[str],
    folder: str = "",
    environment: Mapping[str, str] | None = None,
    built_as: str = "",
) -> str:
    """Suggests a name for the service from its application, script, package or directory, or else its program.

    `folder` is the working directory of the process. `built_as` is a name that its files give it.
    """
    if name := _name_in_pm2(environment or {}):
        return name
    program = program.partition(" ")[0].rstrip(":")  # `next-server (v15)`, `gunicorn: master`
    if not (INTERPRETERS.fullmatch(program) or RUNNERS.fullmatch(program) or program in UNTELLING):
        return plain_name(program)
    line = " ".join(words)
    given = re.search(r"(?:spring\.application|otel\.service)\.name=(\S+)", line)
    is_served = any(server in line for server in PYTHON_SERVERS)
    application = is_served and (APPLICATION.search(line) or _WSGI_MODULE.search(line))
    known = kind_of(words) if program in ("java", "beam.smp") else ""
    names = (
        *map((environment or {}).get, NAMING),
        given and given[1],
        known != "http" and known,
        built_as,
        application and _last_specific_part(application[1].split(".")),
        INTERPRETERS.fullmatch(program) and _name_from_script(words[1:], folder),
        _name_in_package_json(folder),
        _last_specific_part(Path(folder).parts[1:]),
    )
    return next((name for name in names if name), program or "service")


def _name_in_pm2(environment: Mapping[str, str]) -> str:
    """Returns the app's name in pm2's variables, or "" for a generic one such as `index`. In cluster mode they are one
    JSON text.
    """
    with suppress(ValueError, LookupError, TypeError, RecursionError):
        own = json.loads(environment["pm2_env"]) if "pm2_env" in environment else environment
        if "pm_id" in own and not RUNNERS.fullmatch(name := str(own["name"])):
            return _last_specific_part([name])
    return ""


def plain_name(program: str) -> str:
    """Returns a program's name without a suffix such as `-server`: `redis` for `redis-server`."""
    return re.sub(r"^php[\d.]*-fpm[\d.]*$", "php-fpm", re.sub(r"-(server|node|daemon)$", "", program))


def _last_specific_part(parts: Sequence[str]) -> str:
    """Returns the last part of a path that is not as generic as `app` or `bin`, or ""."""
    return next((part for part in reversed(parts) if part.lower() not in UNTELLING), "")


def _name_from_script(words: Sequence[str], folder: str) -> str:
    """Returns the name of what an interpreter runs, such as `shop` for `-m shop` or `/srv/shop/index.js`, or ""."""
    rest = iter(words)
    for word in rest:
        if word in ("-c", "-e", "-S"):
            return ""
        if word in WITH_VALUE:
            next(rest, "")
        elif not word.startswith("-") and word not in ("run", "serve"):  # deno run, bun run
            path, name = os.path.split(word.partition("node_modules/")[0])
            base = re.sub(r"(-\d[\w.-]*)?\.[jw]ar$|\.(py|[cm]?js|ts|rb|pl|php|dll)$", "", name)
            modules = base.split(".") if base == name else [base]
            if RUNNERS.fullmatch(base) or RUNNERS.fullmatch(modules[-1]):
                return ""
            own = _last_specific_part(modules) or _name_in_package_json(os.path.join(folder, path))
            return own or _node_package_name(word) or _last_specific_part(path.split("/"))
    return ""


def _node_package_name(script: str) -> str:
    """`directus` for `node_modules/.bin/directus` and `node_modules/directus/cli.js`; "" for a mere runner."""
    found = re.search(r"node_modules/(?:\.bin/|@)?([\w-]+)", script)
    return found[1] if found and not RUNNERS.fullmatch(found[1]) else ""


def _name_in_package_json(folder: str) -> str:
    """The name in the package.json of a directory or of the one above `dist` or `src`, without its scope."""
    path = Path(folder)
    if not path.is_absolute():
        return ""
    for near in (path, path.parent) if path.name in UNTELLING else (path,):
        try:
            if (file := near / "package.json").is_file() and file.stat().st_size <= MAX_PACKAGE:
                return _last_specific_part(json.loads(file.read_bytes())["name"].split("/")).lstrip("@")
        except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
            continue
    return ""


def stem(name: str) -> str:
    """Strips what tells a cluster's members apart from a name: `pg` for pg1, pg-b and pg-replica-2."""
    return MEMBER.sub("", name, count=1) or name


def likeness(program: str, words: Sequence[str]) -> str:
    """Returns a key that is equal for servers whose commands differ only in numbers, such as ports."""
    return VARIABLE.sub("#", " ".join([program, *words]))
