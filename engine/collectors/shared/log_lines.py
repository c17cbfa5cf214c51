"""One line of a log: its level, its text without colors, and what a JSON line holds."""

import json
import re
from typing import Any

_ESCAPE = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b\n]*(?:\x07|\x1b\\)|\(B)")
_CONTROL = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\ufeff\u202a-\u202e\u2066-\u2069\ud800-\udfff]")
_ERROR = "ERROR|ERR|FATAL|CRITICAL|CRIT|SEVERE|PANIC|ALERT|EMERG"
_WARNING = "WARNING|WARN|WRN"
LEVELS = f"{_ERROR}|{_WARNING}|INFO|INF|NOTICE|DEBUG|DBG|TRACE|LOG"
_STATED = re.compile(rf"\b({LEVELS})\b|(?:^|\[|\t|level=\"?)(?i:({LEVELS}))(?:[\]\t\":]|\s+\]|\s\w+=)")
# Redis marks a warning with `#`, which older versions also put before their greeting. etcd 3.4 has a letter for it.
_REDIS, _ETCD = r"\d+:[MSCX] \d+ \w+ \d+ [\d:.]+ ", r"[\d-]+ [\d:.]+ "
_NOTICE = re.compile(
    rf"{_REDIS}([*.-] |# (oO0|Redis version|Configuration loaded|Server initialized))|{_ETCD}[DIN] \| "
)
_MARKED = re.compile(rf"{_REDIS}# |{_ETCD}[WEC] \| ")
_FAILURE = re.compile(
    r"(?<!no )(?<!\b0 )(?:error|exception|\bfail(?:ed|ure)|\bfatal|\bpanic|\btraceback|\bsegmentation fault"
    r"|\bout of memory|\beconn[a-z]+)\b(?!\"?[=:] ?(?:0\b|null|none|false|<nil>|\"\"))"
    r"(?!(?<=_error)\()"  # the name of a function, as in the source line below a Python warning
)
_TROUBLE = re.compile(
    r"warning\b|\b(?:warn|offline|timed out|timeout(?![=:])|refused|reset by|broken pipe|unavailable|unreachable|retrying"
    r"|reconnecting|lost|cannot|can't|could not|unable to|deadline exceeded)\b"
)
STATUS = re.compile(r"(?:\" |status(?:_?[cC]ode)?\"?[=:] ?)([1-5]\d\d)\b")  # of an HTTP response
_ALARMS = ("err", "exception", "traceback", "fatal", "panic", "fail", "warn", "crit", '":50', '":60')
_NUMBERED_LEVELS = {"10": "TRACE", "20": "DEBUG", "30": "INFO", "40": "WARN", "50": "ERROR", "60": "FATAL"}
_LETTERED_LEVELS = {"F": "FATAL", "E": "ERROR", "W": "WARN"}
_PID = re.compile(r"(?:[(\[]|\b(?i:pid)\"?[=: ] ?| #)(\d{1,7})(?=[)\],\s}])")
_STACK_FIELD = re.compile("stack|trace|exc|err|throw|cause", re.IGNORECASE)


def clean_text(text: str) -> str:
    """Removes colors and control characters. Bytes that are not UTF-8 are read as Windows-1252."""
    text = _ESCAPE.sub("", text.replace("\0", "")).replace("\r\n", "\n").replace("\r", "\n")
    return _CONTROL.sub(_replacement, text)


def _replacement(character: re.Match[str]) -> str:
    byte = ord(character[0]) - 0xDC00  # where Python's surrogateescape puts it
    return bytes([byte]).decode("cp1252", "replace") if 0x80 <= byte <= 0xFF else ""


def level_of(line: str) -> str:
    """Returns error, warning or info: the level that the line states, or else what its words suggest."""
    if stated := _STATED.search(line, 0, 120):
        word = (stated[1] or stated[2]).upper()
        if word in _ERROR.split("|"):
            return "error"
        return "warning" if word.startswith("W") else "info"
    if _NOTICE.match(line):
        return "info"
    if " HTTP/" in line and (status := STATUS.search(line)):
        return "warning" if status[1] >= "500" else "info"
    words = line[:500].lower()
    if _FAILURE.search(words):
        return "error"
    return "warning" if _TROUBLE.search(words) or _MARKED.match(line) else "info"


def pids_in(message: str) -> set[int]:
    """Returns the pids that a message names in its first two lines, as in `[412]` or `pid=412`."""
    found = (_PID.search(line, 0, 80) for line in message.split("\n", 2)[:2])
    return {int(match[1]) for match in found if match}


def may_alarm(text: str) -> bool:
    """Returns whether the text may hold an error or a warning, by a fast, rough test."""
    return any(map(text.lower().__contains__, _ALARMS))


def unfold_json_line(line: str) -> tuple[str, str] | None:
    """Returns a JSON log line as text with its stacks, and the part to group it by. None for other lines."""
    try:
        fields = json.loads(line)
        message = _pop_first_field(fields, "msg", "message", "event", "@m", "log").rstrip()
        stacks = _pop_stacks(fields) if "\\n" in line or '"frames"' in line else []
    except (ValueError, RecursionError, LookupError, TypeError):
        return None
    level = _pop_first_field(fields, "level_name", "levelname", "level", "severity", "log.level", "@l")
    if not level and "ctx" in fields:  # MongoDB
        level = _LETTERED_LEVELS.get(_pop_first_field(fields, "s"), "INFO")
    first, *more = message.split("\n")
    head = f"{_NUMBERED_LEVELS.get(level, level.upper())} {first}".strip()
    rest = json.dumps(fields, ensure_ascii=False) if fields else ""
    error, status = fields.get("err") or fields.get("error"), STATUS.search(rest)
    details = [
        json.dumps(error, ensure_ascii=False) if error else "",
        f"status={status[1]}" if status else "",
    ]
    gist = " ".join(filter(None, [head, *(details if first else [rest])]))
    text = "\n".join([f"{head} {rest}".strip(), *more, *stacks])
    return (clean_text(text), clean_text(gist)) if "\\" in line else (text, gist)


def _pop_first_field(fields: dict[str, Any], *names: str) -> str:
    for name in names:
        if isinstance(fields.get(name), str | int):
            return str(fields.pop(name))
    return ""


def _pop_stacks(fields: dict[str, Any]) -> list[str]:
    stacks = []
    for name, value in list(fields.items()):
        if not _STACK_FIELD.search(name):
            continue
        if isinstance(value, dict):
            stacks += _pop_stacks(value)
        elif isinstance(value, str) and "\n" in value:
            stacks.append(fields.pop(name).rstrip())
        elif isinstance(value, list) and value and isinstance(value[0], dict) and "frames" in value[0]:
            chain = "\n\nDuring handling of the above exception, another exception occurred:\n\n"
            stacks.append(chain.join(map(_format_traceback, reversed(fields.pop(name)))))
    return stacks


def _format_traceback(error: dict[str, Any]) -> str:
    """Formats one exception of structlog's `dict_tracebacks` as Python prints it."""
    frames = [f'  File "{f["filename"]}", line {f["lineno"]}, in {f["name"]}' for f in error["frames"]]
    last = f"{error['exc_type']}: {error['exc_value']}"
    return "\n".join(["Traceback (most recent call last):", *frames, last])
