"""The backends that nginx or Apache passes requests to, by its configuration with all includes."""

import glob
import os
import re
from contextlib import suppress
from pathlib import Path

import psutil

from engine.inspection.configuration.balancers import MAX_CONFIGURATION, MAX_FILES

UNIX = "unix:"
_USUAL = {
    "nginx": ("/etc/nginx/nginx.conf", "/usr/local/nginx/conf/nginx.conf"),
    "openresty": ("/usr/local/openresty/nginx/conf/nginx.conf",),
    "apache2": ("/etc/apache2/apache2.conf",),
    "httpd": ("/etc/httpd/conf/httpd.conf", "/usr/local/apache2/conf/httpd.conf"),
}
_COMMENT = re.compile(r"(?m)(^|(?<=[\s;{}]))#.*")
_INCLUDE = re.compile(r"""(?im)(?:^|(?<=[;{}]))\s*include(?:optional)?\s+["']?([^\s;"']+)["']?;?""")
_PASS = re.compile(r"""\b(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached)_pass\s+["']?(?:\w+://)?([^\s;"']+)""")
_UPSTREAM = re.compile(r"\bupstream\s+([^\s{]+)\s*\{([^{}]*)")
_SERVER = re.compile(r"""\bserver\s+["']?([^\s;"']+)""")
_OF_APACHE = re.compile(r"""(unix:[^\s|"']+)\||(?<!\|)\b(?:fcgi|ajp|uwsgi|scgi)://([^\s/"']+)""")


def backends_of(pid: int) -> list[str]:
    """Returns the backends of a running nginx or Apache as `host:port` or `unix:PATH`, or [] for other programs and
    unreadable files.
    """
    with suppress(psutil.Error, OSError):
        process = psutil.Process(pid)
        if (program := process.name()) in _USUAL:
            return backends(_configuration(pid, program, " ".join(process.cmdline())))
    return []


def backends(configuration: str) -> list[str]:
    groups = {name: _SERVER.findall(body) for name, body in _UPSTREAM.findall(configuration)}
    found = [path or address for path, address in _OF_APACHE.findall(configuration)]
    for to in _PASS.findall(configuration):
        if to.startswith(UNIX):
            found.append(UNIX + to.split(":")[1])  # a URI may follow the path
        else:
            name = re.split(r"[/$]", to)[0]
            found += groups.get(name, [name])
    return [each for each in dict.fromkeys(found) if ":" in each]


def sockets_of(pid: int) -> list[str]:
    return [each.removeprefix(UNIX) for each in backends_of(pid) if each.startswith(UNIX)]


def is_same_socket(pid: int, path: str, other: str) -> bool:
    """Whether both paths are one file for the process, as through /var/run or a link to a version."""
    with suppress(OSError, ValueError):
        return path == other or os.path.samefile(_path_in_process(pid, path), _path_in_process(pid, other))
    return False


def _path_in_process(pid: int, path: str) -> str:
    return f"/proc/{pid}/root{path}" if path.startswith("/") else f"/proc/{pid}/cwd/{path}"


def _configuration(pid: int, program: str, line: str) -> str:
    """Returns the configuration of a running nginx or Apache as one text, with all includes and without comments."""
    options = dict(re.findall(r"\s-([cfpd])\s*(\S+)", line))
    prefix = options.get("p") or options.get("d", "")
    named = options.get("c" if program in ("nginx", "openresty") else "f")
    paths = [os.path.join(prefix, named)] if named else _USUAL[program]
    main = next((path for path in paths if os.path.isfile(_path_in_process(pid, path))), "")
    folder, seen = os.path.dirname(main), set[str]()
    root = options.get("d") or (os.path.dirname(folder) if program == "httpd" else folder)

    def read_with_includes(file: str) -> str:
        own = ""
        with suppress(OSError):
            if file not in seen and len(seen) < 5 * MAX_FILES and Path(file).is_file():
                seen.add(file)
                with open(file, encoding="utf-8", errors="replace") as lines:
                    own = _COMMENT.sub("", lines.read(MAX_CONFIGURATION))
        return _INCLUDE.sub(
            lambda match: "\n".join(["", *map(read_with_includes, matching_files(match[1])), ""]), own
        )

    def matching_files(pattern: str) -> list[str]:
        return sorted(glob.glob(_path_in_process(pid, os.path.join(root, pattern))))

    return read_with_includes(_path_in_process(pid, main)) if main else ""
