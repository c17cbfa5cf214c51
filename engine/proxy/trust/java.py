"""Gives Java a copy of each trust store that it would read, with chaosboard's CA in it.

The option for a copy follows the option for its original. So the same store wins as before, wherever they are set.
"""

import re
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path

from engine.proxy.trust import certificates, java_stores
from engine.proxy.trust.caller import Caller

OPTIONS = "JAVA_TOOL_OPTIONS"  # every JVM reads it, and all other options win over it
STORE, TYPE, PASSWORD = (f"-Djavax.net.ssl.trustStore{part}=" for part in ("", "Type", "Password"))
COPY = "chaosboard-cacerts.p12"
UNTRUSTING = "Java won't trust chaosboard's CA: {}. Faults inside its HTTPS calls are not tested."
OTHER_JAVA = (
    "Can't tell which Java the command starts. "
    "If you added private CAs to that Java's cacerts file, set JAVA_HOME to its directory."
)
_OURS = re.compile(rf"\s*{STORE}('[^']*{COPY}'|\S*{COPY})")  # from an earlier start
_HOME = re.compile(r"""([^\s"'=:]+)["']?/bin/java\b|\bJAVA_HOME=["']?([^\s"';]+)""")
_DEFAULT_STORES = [f"{jre}lib/security/{name}" for jre in ("", "jre/") for name in ("jssecacerts", "cacerts")]


def extend(caller: Caller, copies: certificates.Copies) -> None:
    """Changes the caller's command and variables so that Java reads copies of its trust stores with the CA in them."""
    options = {OPTIONS: ""} | {
        name: _OURS.sub("", value).strip()
        for name, value in caller.environ.items()
        if name.endswith(("_OPTIONS", "_OPTS"))  # start scripts pass on those like JAVA_OPTS
    }
    command = [word for word in caller.command if not _OURS.fullmatch(word)]
    scripts = "\n".join([caller.scripts(), *(word for word in command if not word.startswith("-D"))])
    words = [*command, *(word for text in (*options.values(), scripts) for word in _split(text))]
    passwords = _values(PASSWORD, words)
    if others := {each.upper() for each in _values(TYPE, words)} - {"JKS", "PKCS12"}:
        return caller.warnings.append(UNTRUSTING.format(f"its trust store has the type {min(others)}"))
    if STORE in scripts:
        caller.warnings.append(UNTRUSTING.format("a script names its trust store"))

    def publish(name: str, roots: Sequence[str]) -> str:
        return copies.publish(name, java_stores.serialize(copies.with_authority(roots)))

    def copy(store: str, source: str) -> str:
        if roots := java_stores.read(Path(store), passwords):
            return publish(f"{source.lower()}-{COPY}", roots)
        caller.warnings.append(UNTRUSTING.format(f"can't read its trust store {store}"))
        return ""

    for name, given in options.items():
        if stores := _values(STORE, _split(given)):
            file = copy(stores[-1], name)
        else:
            file = publish(COPY, _default_roots(caller, scripts, passwords)) if name == OPTIONS else ""
        if file:
            caller.changed[name] = f"{given} {STORE}{shlex.quote(file)}".strip()
    caller.command = []
    for number, word in enumerate(command):
        file = copy(word.removeprefix(STORE), str(number)) if word.startswith(STORE) else ""
        caller.command += [word, STORE + file] if file else [word]
    return None


def _default_roots(caller: Caller, scripts: str, passwords: Sequence[str]) -> list[str]:
    """Returns the certificates in the default trust store of each Java that the caller may start."""

    def roots_of(java: str) -> list[str]:
        home = Path(java).resolve().parent.parent
        return next(
            filter(None, (java_stores.read(home / store, passwords) for store in _DEFAULT_STORES)), []
        )

    if caller.command and caller.command[0].endswith("/java") and (own := roots_of(caller.command[0])):
        return own
    roots = []
    for home in dict.fromkeys(map("".join, _HOME.findall(scripts))):
        roots += (found := roots_of(f"{home}/bin/java"))
        if not found and "JAVA_HOME" not in home:
            caller.warnings.append(OTHER_JAVA)
    if home := caller.environ.get("JAVA_HOME", ""):
        roots += roots_of(f"{home}/bin/java")
    if java := shutil.which("java", path=caller.environ.get("PATH")):
        roots += roots_of(java)
    return roots or certificates.default_roots()


def _values(option: str, words: Sequence[str]) -> list[str]:
    return [word.removeprefix(option) for word in words if word.startswith(option)]


def _split(options: str) -> list[str]:
    """Splits options into words as the JVM does: quotes hold a word together, and nothing escapes."""
    return [
        re.sub(r"""(["'])(.*?)\1""", r"\2", word)
        for word in re.findall(r"""(?:"[^"\n]*"|'[^'\n]*'|\S)+""", options)
    ]
