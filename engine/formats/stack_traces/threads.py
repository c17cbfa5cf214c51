"""Recognizes the report that a runtime writes when an uncaught error ends a thread or a task."""

import re

_REPORTS = {
    r"Exception in thread \"(?P<name>.*?)\" ": "thread",  # Java
    r"Exception in thread (?P<name>[^\"\n]+):$": "thread",  # Python
    r"(?i:uncaught (?:exception|error) in thread)(?: ['\"\[](?P<name>[^'\"\]\n]+))?": "thread",  # a handler logs it
    r"Exception ignored in thread started by:? (?:<(?:function|bound method) (?P<name>[\w.]+))?": "thread",
    r"#<Thread:0x\w+(?:@(?P<name>[^\s@/]+)(?=[ @]\S+:\d))?.* terminated with exception": "thread",  # Ruby
    r"future: <Task finished (?:name='(?P<name>(?!Task-\d).*?)' )?": "task",
    r"Task exception was never retrieved": "task",
    # Another thread may log between Python's heading and its traceback. Only an uncaught error reaches this frame.
    r"threading\.py\", line \d+, in _bootstrap_inner$": "thread",
}
_COROUTINE = re.compile(r"coro=<(?:[\w.]*<locals>\.)?([\w.]+)\(")


def ended_thread(text: str) -> tuple[str, str] | None:
    """Returns ("thread" or "task", its name or "") if the text reports an uncaught error, or else None."""
    for report, noun in _REPORTS.items():
        if match := re.search(report, text, re.MULTILINE):
            coroutine = _COROUTINE.search(text)
            return noun, match.groupdict().get("name") or (coroutine[1] if coroutine else "")
    return None
