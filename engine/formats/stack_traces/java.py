"""Stack traces and thread dumps of the JVM.

A frame does not say which jar it is from, and no list has all libraries. So a class is own only with a witness:
the packages read from the process and their organization's, or the unnamed package. Where the process names none,
the log's word counts: its note `[classes/]`, or the package of `main`.
"""

import re
from collections.abc import Sequence

from engine.formats.stack_traces import known
from engine.formats.stack_traces.trace import ANY_PACKAGE, Application, Frame, Stack

_FRAME = re.compile(
    r"\s+(?:at )?(?:[\w.@+-]*/){0,2}(?P<type>[\w.$]+(?:/0x\w+)?)\.(?P<method>[\w$<>-]+)\((?:[\w.@+-]*/)?"
    r"(?:(?P<file>[\w$-]+\.(?:java|kt|scala|groovy|clj))(?::(?P<line>\d+))?|Native Method|Unknown Source|<generated>)\)"
    r"(?P<classes> ~?\[(?:classes!?|main|!)/)?"
)
_GENERATED_OR_SHADED = re.compile(
    r"\$\$(Lambda|\w*CGLIB|Enhancer|FastClass)|\$Proxy|\$HibernateProxy|_ClientProxy|_Subclass|\.shaded\."
)
_LAUNCHERS = re.compile(
    r"(javax?|jdk|sun|com\.sun|jakarta|kotlinx?|scala|clojure|groovy|play|akka|winstone|weblogic|fish\.payara"
    r"|org\.(apache|eclipse|jboss|wildfly|glassfish|codehaus|gradle|junit|tanukisoftware|jruby|springframework\.boot)"
    r"|io\.(quarkus|vertx|ktor|helidon|micronaut|dropwizard)|com\.(intellij|ibm\.ws))(\.|$)"
)
_DOMAIN = re.compile(r"(com|org|net|dev|edu|gov|info|[a-z]{2})\.")
_SHARED_DOMAIN = re.compile(
    r"\w+\.(apache|eclipse|github|gitlab|google|springframework|sf|co|com|org|gov|ac)\."
)


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses an exception and its causes, outermost first. Suppressed exceptions are left out."""
    matches = [_FRAME.match(line) for line in lines]
    packages = list(application.packages) or _package_of_main([match for match in matches if match])
    chain, suppressed = [Stack()], False
    for line, match in zip(lines, matches, strict=True):
        if match:
            if not suppressed:
                chain[-1].frames.append(_make_frame(match, packages, certain=bool(application.packages)))
        elif line.startswith("Caused by: "):
            chain.append(Stack(line.removeprefix("Caused by: ")))
            suppressed = False
        elif line.lstrip().startswith("Suppressed: "):
            suppressed = True
        elif not chain[0].frames and (
            error := re.search(r"(?<!\S)[\w.]+\.[\w$]*(Exception|Error|Throwable)[\w$]*(:.*|$)", line)
        ):
            chain[0].error = error[0]
    return chain


def call(frame: Frame) -> str:
    """Returns the frame's class and method, without the package."""
    return ".".join(frame.function.split(".")[-2:])


def package(frame: Frame) -> str:
    return "" if _GENERATED_OR_SHADED.search(frame.function) else ".".join(frame.function.split(".")[:-2])


def is_launcher(name: str) -> bool:
    """Returns whether the class or package is of a runtime, server or tool that starts applications."""
    return bool(_LAUNCHERS.match(name))


def has_domain(package: str) -> bool:
    return bool(_DOMAIN.match(package))


def organization(package: str) -> str:
    """Returns `com.shop` for `com.shop.prices`, and `io.github.anna` for `io.github.anna.shop`."""
    parts = package.split(".")
    if _SHARED_DOMAIN.match(package):
        return ".".join(parts[:3])
    return ".".join(parts[:2]) if has_domain(package) else parts[0]


def _package_of_main(matches: Sequence[re.Match[str]]) -> list[str]:
    """Returns the package of the innermost `main` as a list, since an outer `main` is a launcher."""
    mains = [match for match in matches if match["method"] == "main" and not is_launcher(match["type"])]
    return [match["type"].rpartition(".")[0] for match in mains[:1]]


def _make_frame(match: re.Match[str], packages: Sequence[str], *, certain: bool) -> Frame:
    """Builds a frame and decides whether it is the application's. `certain` says the process named `packages`."""
    package, line = match["type"].rpartition(".")[0], int(match["line"] or 0)
    is_noted = bool(match["classes"]) and (not certain or any(p.startswith(ANY_PACKAGE) for p in packages))
    is_own = not package or is_noted or any(f"{package}.".startswith(f"{p}.") for p in packages)
    if not is_own and organization(package) in map(organization, packages) and not known.JAVA.has(package):
        is_own = True
        line *= certain  # a `main` in a trace may be a library's: neither this frame nor its caller is the location
    file = "/".join(filter(None, [*package.split("."), match["file"]]))
    is_own = is_own and not _GENERATED_OR_SHADED.search(match["type"])
    return Frame(file, line, f"{match['type']}.{match['method']}", is_own)
