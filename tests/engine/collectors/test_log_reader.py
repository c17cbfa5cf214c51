"""How the text of a log becomes messages and patterns."""

import json
from pathlib import Path

import pytest

from engine.collectors.shared.log_lines import level_of
from engine.collectors.shared.log_patterns import MAX_TEXT, MIN_VARIANTS, Patterns
from engine.collectors.shared.log_reader import LogReader, Message
from engine.formats import stack_traces
from engine.secrets import Masker

SAMPLES = Path(__file__).parents[1] / "frames" / "samples"
TRACES = {path.stem: path.read_text().strip("\n") for path in sorted(SAMPLES.glob("*.txt"))}
PYTHON = 'Traceback (most recent call last):\n  File "/srv/app.py", line 7, in rate\nTimeoutError: timed out'
TRACES["httpx"] = f"{PYTHON}\nFor more information check: there"
TRACES["sqlalchemy"] = f"{PYTHON}\n[SQL: SELECT a\nFROM b]\n(Background on this error at: there)"


def messages(text: str, size: int = 100) -> list[Message]:
    reader = LogReader()
    fed = [message for i in range(0, len(text), size) for message in reader.feed(text[i : i + size], 1)]
    return [*fed, *reader.finish()]


def patterns(*texts: str) -> set[str]:
    known = Patterns(Masker())
    return {known.pattern_for(message, 0).text for message in messages("\n".join(texts))}


@pytest.mark.parametrize("name", TRACES)
def test_a_traceback_stays_whole_behind_any_prefix(name: str) -> None:
    trace = "\n".join(line.rstrip() for line in TRACES[name].split("\n"))
    for prefix in (
        "",
        "2026-03-01T10:00:00: ",
        "web-1  | ",
        "Mar  1 10:00:00 host web[7]: ",
        "[10:00: INFO/W-1] ",
        "000-017 - ERROR   - ",
        "10:00:00,123 ERROR [stderr] (default task-1) ",
        "2026-03-01 10:00:00.123 77 ERROR nova.compute ",
        "2026-03-01 10:00:00.123 | ERROR    | jobs:run:7 - ",
        "E, [2026-03-01T10:00:00.1 #7] ERROR -- : ",
        "App 712 output: ",
        "ERROR:root:",
    ):
        lines = f"listening\n{trace}\nlistening\n{trace}\nlistening".split("\n")
        found = messages("".join(f"{prefix}{line} \r\n" for line in lines))
        texts = [message.text.removeprefix(prefix) for message in found]
        if level_of(f"{prefix}listening") == "error":  # an error right above a traceback is its heading
            assert [text.removeprefix("listening\n") for text in texts if text != "listening"] == [trace] * 2
        else:
            assert texts == [*["listening", trace] * 2, "listening"]
        assert [message.is_trace for message in found] == [text != "listening" for text in texts]


@pytest.mark.parametrize("name", ["python-chained", "java", "node-module", "go"])
def test_the_prefixed_tracebacks_of_two_threads_are_told_apart(name: str) -> None:
    lines = [line.rstrip() for line in TRACES[name].split("\n")]
    log = "".join(
        f"10:00:{second:02} job-1 - ERROR - {line}\n"
        f"10:00:{second:02} main - INFO - polling\n"
        f"10:00:{second:02} job-2 - ERROR - {line}\n"
        for second, line in enumerate(lines)
    )
    traces = [stack_traces.read(message.text) for message in messages(log, 4096) if message.is_trace]
    assert traces == [stack_traces.read(TRACES[name])] * 2


def test_a_traceback_keeps_its_message_but_not_the_lines_of_other_threads() -> None:
    mixed = PYTHON.replace("\nTime", "\nINFO served\nTime")
    assert [m.text for m in messages(f"ERROR no rate\n{mixed}")] == [
        f"ERROR no rate\n{PYTHON}",
        "INFO served",
    ]


@pytest.mark.parametrize(
    "fields",
    [
        {"level": 50, "msg": "no rate", "err": {"stack": "Error: gone\n    at rate (/srv/app.js:7:1)"}},
        {
            "level": "ERROR",
            "message": "no rate",
            "stack_trace": "java.io.IOException\n\tat App.rate(App.java:7)\n",
        },
        {"level": "error", "event": "no rate", "exception": PYTHON},
        {
            "level": "error",
            "event": "no rate",
            "exception": [
                {
                    "exc_type": "OSError",
                    "exc_value": "",
                    "frames": [{"filename": "a.py", "lineno": 7, "name": "f"}],
                }
            ],
        },
    ],
    ids=["pino", "logback", "structlog", "dict_tracebacks"],
)
def test_a_stack_in_json_is_unfolded(fields: dict) -> None:
    (message,) = messages(json.dumps(fields))
    assert message.text.startswith("ERROR no rate")
    assert stack_traces.read(message.text).frames[0].line == 7


def test_broken_json_stays_text() -> None:
    lines = ['{"msg": "cut', '{"a":' * 5000, '{"exception": [{"frames": 1}]}']
    assert [message.text for message in messages("\n".join(lines))] == lines


def test_values_make_no_new_pattern_but_frames_and_statuses_do() -> None:
    assert patterns("Mar 1 10:00:01 job a3f9 took 3.5 s", "Apr 12 11:00:02 job 77b took 12 s") == {
        "<*> job <*> took <*> s"
    }
    assert (
        len(patterns('"GET /a/1 HTTP/1.1" 200 5', '"GET /a/2 HTTP/1.1" 200 7', '"GET /a/1 HTTP/1.1" 500 5'))
        == 2
    )
    assert len(patterns(PYTHON, f"{PYTHON} for anna", PYTHON.replace("line 7", "line 8"))) == 2
    assert len(patterns(*(f"user {name} signed in" for name in "ghijklmnop"))) == MIN_VARIANTS


def test_an_endless_traceback_keeps_its_ends() -> None:
    (message,) = messages(
        PYTHON.replace("\nTime", '\n  File "/srv/shop/prices/deep.py", line 1, in f' * 5000 + "\nTime"), 8192
    )
    text = Patterns(Masker()).example(message.text)
    assert len(text) <= MAX_TEXT
    assert "line 7" in text
    assert text.endswith("timed out")


def test_the_stated_level_counts_before_the_words() -> None:
    levels = {
        "INFO retried after an error": "info",
        "synced, errors=0 error=null": "info",
        '"GET /error HTTP/1.1" 200 3': "info",
        'level=warn msg="failed"': "warning",
        "Connection with master lost.": "warning",
        "2026/03/01 [error] 7#7: no live upstreams": "error",
        "connect ECONNREFUSED": "error",
        "  _warn_or_raise_security_error(egid, euid, gid, uid,": "info",
        "2027-01-08 19:50:01.123456 N | etcdmain: failed to detect default host": "info",
        "5:M 08 Jan 2027 19:50:01.123 # Client id=9 scheduled to be closed ASAP": "warning",
        "5:M 08 Jan 2027 19:50:01.123 * Reconnecting to MASTER after failure": "info",
        "5:C 08 Jan 2027 19:50:01.123 # Configuration loaded": "info",
        "2027-01-08 19:50:01.123456 W | etcdserver: read-only range request took too long": "warning",
    }
    assert {line: level_of(line) for line in levels} == levels
