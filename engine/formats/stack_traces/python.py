"""Python's tracebacks with their causes and groups, and stacks in the form of faulthandler."""

import re
from collections.abc import Sequence

from engine.formats.stack_traces import known
from engine.formats.stack_traces.trace import Application, Frame, Stack, resolve_parent_steps

_FRAME = re.compile(r'File "([^"]+)", line (\d+),? in (\S+)')
_GROUP_MARGIN = re.compile(r"^ *[|+] ")
_LIBRARIES = r"/(?:site-packages|dist-packages|[^/]+\.(?:egg|whl))/"
_INSTALLED = re.compile(rf".*{_LIBRARIES}(\w+)(.*)")
_STANDARD = r"/lib(?:64)?/(?:python|pypy)\d[\d.]*t?(?:\.zip)?/"
# Python 3.13 calls a constructor through a frame whose file is `__init__`.
_FOREIGN = re.compile(
    rf"{_LIBRARIES}|{_STANDARD}|^<|^__init__$|\.(pyx|pxi|c)$|^src/gevent/|(^|/)(_?vendor(ed)?|third_party|__pypackages__)/"
)
# These files give away a folder that `pip install --target` has filled.
_WELL_KNOWN = re.compile(
    r"(.*?/)(?:urllib3/|httpcore/|httpx/_|werkzeug/|gunicorn/(?:workers|app)/|uvicorn/|starlette/|botocore/|kombu/"
    r"|requests/(?:api|sessions|adapters)\.py|sqlalchemy/(?:engine|pool|orm)/|django/(?:core|db)/|redis/_parsers/"
    r"|psycopg/(?:_?connection|cursor|waiting))"
)


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses a traceback into one stack for each exception, outermost first."""
    libraries = _library_folders(lines, application)
    chain, members = [Stack()], list[Stack]()
    handling = reraised = innermost_first = False
    indent = ""  # of a whole traceback within a message
    for marked in lines:
        line, stack = _GROUP_MARGIN.sub("", marked).removeprefix(indent), chain[0]
        if "(most recent call " in line:
            indent += line.removesuffix(line.lstrip())
            innermost_first = "call first" in line
            if stack.frames and innermost_first:
                break
            if stack.frames:
                chain.insert(0, Stack())
        elif marked.lstrip().startswith("+-+--"):  # the first member of a group counts as its cause
            members += chain[:1]
            chain, handling = [Stack()], False
        elif marked.lstrip().startswith("+---"):
            break
        elif match := _FRAME.search(line):
            file, function = resolve_parent_steps(match[1]), match[3]
            is_own = _is_own_frame(file, function, application, libraries)
            frame = Frame(file, int(match[2]), function, is_own)
            stack.frames.insert(len(stack.frames) if innermost_first else 0, frame)
            stack.error, reraised = "", False
        elif line.startswith(("During handling of", "The above exception")):
            handling = line.startswith("During")
        elif line.startswith(" "):
            reraised |= line.lstrip().startswith("raise ") and bool(stack.frames) and stack.frames[0].is_own
        elif stack.frames and not stack.error:
            stack.error = line
            # A call that fails in an `except` block is an error of its own, such as a request after a cache miss.
            if handling and not reraised and any(frame.is_own for frame in stack.frames):
                del chain[1:]
    return members + chain


def call(frame: Frame) -> str:
    """Returns the name of a library frame's function, after its package or standard module."""
    function = frame.function.rpartition("<locals>.")[2]  # py-spy also names the functions around it
    if name := package(frame):
        return f"{name}.{function}"
    if match := re.search(rf"{_STANDARD}(.+?)(?:/__init__)?\.py", frame.file):
        return f"{match[1].replace('/', '.')}.{function}"
    return function


def package(frame: Frame) -> str:
    return match[1] if (match := _INSTALLED.match(frame.file)) else ""


def _library_folders(lines: Sequence[str], application: Application) -> tuple[str, ...]:
    """Returns the folders that hold libraries, as the frames of well-known ones reveal."""
    folders = set()
    for line in lines:
        if (frame := _FRAME.search(line)) and (match := _WELL_KNOWN.match(frame[1])):
            package = frame[1].removeprefix(match[1]).partition("/")[0]
            shared = f"{application.root}/".startswith(match[1])
            folders.add(f"{match[1]}{package}/" if shared else match[1])
    return tuple(folders)


def _is_own_frame(file: str, function: str, application: Application, libraries: tuple[str, ...]) -> bool:
    if (installed := _INSTALLED.match(file)) and application.has(name := installed[1]):
        return (name in application.packages or not known.PYTHON.has(name)) and not _FOREIGN.search(
            installed[2]
        )
    is_launcher = function in ("<module>", "main") and file.rpartition("/")[2] == "manage.py"
    is_launcher |= function == "<module>" and bool(re.search(r"(^|/)s?bin/[^/]+(?<!\.py)$", file))
    return not is_launcher and not file.startswith(libraries) and application.owns(file, _FOREIGN)
