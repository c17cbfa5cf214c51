"""Finds the client library that evidence names, and its fix for a finding. The data is in libraries.yaml."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import takewhile
from pathlib import Path

import yaml

from engine.assessment import rules
from engine.assessment.advice.advice import Advice
from engine.assessment.kinds import NO_TIMEOUT
from engine.assessment.rules import About
from engine.formats import stack_traces

DATA = Path(__file__).with_suffix(".yaml")
CONNECTING = "connecting"  # the key of the fix for `no-timeout`, if the caller waited to connect
ANY_PROTOCOL = "tcp"  # the kind of a service that names none
_NOTHING = "(?!)"
# Frames that pass a call on with the application's own arguments.
_PASSING = re.compile(
    r"(^|/)(contextlib\.py|threading\.py|(concurrent|sentry_sdk|opentelemetry|ddtrace|newrelic|wrapt|tenacity)/)"
    r"|(^|\dt?/)asyncio/"  # not that of a library, such as redis/asyncio
)
_JAVA_SDK = re.compile(
    r"(org/(springframework|apache|glassfish|jboss|jsoup)|feign|com/(google|stripe|azure|nimbusds)|software/amazon)/"
)


@dataclass(frozen=True)
class Variant:
    """A driver beneath a library, or its async form. Its fixes replace those of the library."""

    name: str
    signs: str
    fixes: Mapping[str, str]
    kinds: Sequence[str] = ()
    catch: str = ""


@dataclass(frozen=True)
class Library:
    name: str
    docs: str
    kinds: Sequence[str]
    fixes: Mapping[str, str | Mapping[str, str]]
    frames: str = _NOTHING
    messages: str = _NOTHING
    direct: bool = False
    catch: str = ""
    framework: str = ""
    around: bool = False
    program: str = ""
    variants: Sequence[Variant] = ()
    empties_pool: bool = False
    pings: bool = False
    times_out: bool = False
    skips_nodes: Mapping[str, str] | None = None

    def with_variant(self, variant: Variant) -> "Library":
        return replace(
            self,
            kinds=variant.kinds or self.kinds,
            fixes={**self.fixes, **variant.fixes},
            catch=variant.catch or self.catch,
        )

    def talks_to(self, dependency_kind: str) -> bool:
        return dependency_kind in (*self.kinds, ANY_PROTOCOL)

    def fix(self, kind: str, dependency_kind: str) -> str:
        """Returns the library's fix for a kind of finding, or "" if it adds nothing to the rule's own."""
        fix = self.fixes.get(kind) or (self.catch and rules.get_rule(kind).catching.format(self.catch))
        return fix if isinstance(fix, str) else fix.get(dependency_kind, "")

    @property
    def findings(self) -> list[str]:
        """Returns the kinds of finding for which the library has a fix."""
        caught = [kind for kind, rule in rules.REGISTRY if self.catch and rule.catching]
        return sorted({*self.fixes, *caught} - {CONNECTING})


@cache
def libraries(file: Path = DATA) -> tuple[Library, ...]:
    return tuple(
        Library(**entry | {"variants": [Variant(**each) for each in entry.get("variants", ())]})
        for entry in yaml.safe_load(file.read_text(encoding="utf-8"))
    )


def advise_on_library(
    kind: str,
    dependency_kind: str,
    texts: Sequence[str],
    *,
    connecting: bool = False,
    has_hung: bool = False,
    programs: Collection[str] = (),
) -> Advice | None:
    """Returns the fix of the first library that `texts` name. Returns None if it has none for `kind`.

    A library that has called the application adds its own fix, or gives the only one.
    `programs` are the names of the caller's processes, if they are known.
    A balancer also needs a timeout to use another node, but only if a call `has_hung`.
    """
    found, is_timeout = None, About.TIMEOUT in rules.get_rule(kind).about
    if library := recognize(dependency_kind, texts, programs):
        fix = library.fix(CONNECTING, dependency_kind) if connecting and is_timeout else ""
        fix = fix or library.fix(kind, dependency_kind)
        if fix and has_hung and About.SPARE_NODES in rules.get_rule(kind).about:
            fix = f"{fix} {library.fix(NO_TIMEOUT, dependency_kind)}".rstrip()
        found = Advice(fix, library=library.name) if fix else None
    for outer in libraries():
        fix = outer.fix(kind, dependency_kind) if outer.around and dependency_kind in outer.kinds else ""
        if fix and any(re.search(outer.messages, text) for text in texts):
            if found:
                return found.followed_by(fix)
            # A remark on a timeout does not say how to set one.
            return None if is_timeout else Advice(fix, library=outer.name)
    return found


def fix_for_skipped_nodes(line: str) -> Advice | None:
    """Returns the fix for a balancer whose log line says that it has no node left to try."""
    for library in libraries():
        if library.skips_nodes and re.search(library.skips_nodes["message"], line):
            return Advice(library.skips_nodes["fix"], library=library.name)
    return None


def recognize(dependency_kind: str, texts: Sequence[str], programs: Collection[str] = ()) -> Library | None:
    """Returns the library that made the call, with the fixes of the variant that `texts` show."""
    library = next((each for each in libraries() if set(programs) == {each.program}), None)
    if not library:
        # If another program runs, a proxy's log lines are about calls to the service, not from it.
        possible = [each for each in libraries() if not each.around and not (programs and each.program)]
        possible.sort(key=lambda each: not each.program)  # a proxy's errors quote those of its HTTP client
        library = _find_named_library(possible, dependency_kind, texts)
    if not library or not library.talks_to(dependency_kind):
        return None
    variant = _find_variant(library, dependency_kind, texts)
    return library.with_variant(variant) if variant else library


def _find_named_library(
    possible: Sequence[Library], dependency_kind: str, texts: Sequence[str]
) -> Library | None:
    """Returns the first library that the logs or stacks name, or None if an SDK hides it from the caller."""
    inner = [each for each in possible if any(re.search(each.framework, text) for text in texts)]
    if dependency_kind == ANY_PROTOCOL:
        if agent := next((text for text in texts if text.startswith("User-Agent: ")), ""):
            return _find_named_library(
                possible, "grpc" if agent.startswith("User-Agent: grpc-") else "http", texts
            )
        texts = texts[:1]  # the others may be about another dependency, and no kind tells them apart
    candidates = [each for each in inner if each.talks_to(dependency_kind)]
    for text in texts:
        trace = stack_traces.read(text)
        for library in candidates:
            if _is_named(library, text, trace):
                return None if library.direct and trace and _is_behind_sdk(library, trace) else library
    return None


def _is_named(library: Library, text: str, trace: stack_traces.Trace | None) -> bool:
    frames = _called_frames(trace) if trace else []
    return bool(re.search(library.messages, text)) or any(re.search(library.frames, each) for each in frames)


def _find_variant(library: Library, dependency_kind: str, texts: Sequence[str]) -> Variant | None:
    """Returns the library's variant, such as its async form, that the logs or stacks clearly show."""
    variants = [each for each in library.variants if library.with_variant(each).talks_to(dependency_kind)]
    relevant = [text for text in texts if variants and _is_named(library, text, stack_traces.read(text))]
    for group in (relevant[:1], relevant):
        shown = [each for each in variants if any(re.search(each.signs, text) for text in group)]
        if len(shown) == 1:
            return shown[0]
    return None


def _called_frames(trace: stack_traces.Trace) -> list[str]:
    """Returns the library frames below the application's innermost frame, innermost first."""
    inner = takewhile(lambda frame: not frame.is_own, trace.frames)
    return [f"{frame.file} {frame.function}" for frame in inner if not _PASSING.search(frame.file)]


def _is_behind_sdk(library: Library, trace: stack_traces.Trace) -> bool:
    """Returns whether another library stands between the application and this one."""
    outer = list(takewhile(lambda frame: not re.search(library.frames, frame), _called_frames(trace)[::-1]))
    if outer and trace.language == "java":  # a Java trace alone doesn't tell which packages are own
        return bool(_JAVA_SDK.match(outer[-1]))
    return bool(outer)
