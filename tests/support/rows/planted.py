"""Logs, stacks and responses with a known word, in every place where a run stores such text."""

import json
from typing import Any

from apps.runs.models import Run
from tests.support.records import assessed

ZERO = 7 * 10**9  # the start of the baseline, in monotonic ns
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


def traceback(word: str) -> str:
    return (
        "Traceback (most recent call last):\n"
        f'  File "/srv/app/{word}.py", line 41, in price\n'
        '  File "/usr/lib/python3/site-packages/requests/api.py", line 73, in get\n'
        f"TimeoutError: <b>{word}</b>"
    )


def line(word: str, **more: Any) -> dict[str, Any]:
    return {"pattern": word, "count": 3, "new": True, "level": "error", "text": traceback(word), **more}


def in_result(service: str, word: str) -> dict[str, Any]:
    """Keys to add to a stored result."""
    row = {"service": service, "node": "n1", "fault": "f0", "at": 1.5, "root": "/srv/app"}
    error = f"status 500: {word}"
    result = assessed.tried(assessed.shop_plan(), "api -> db#down", {}, "1").result
    journey = json.loads(json.dumps(result.journeys[0].to_dict())) | {"service": service}
    failure = {"at": 1.2, "node": "n1", "text": f"GET /\n500 {word}", "trace_id": TRACE}
    journey["faults"][0] |= {
        "first_failure": failure,
        "first_failure_after": failure,
        "changed_answer": failure,
        "first_blamed": failure,
    }
    return {
        "journeys": [journey],
        "own_load": {
            "rejections": [{"of": "passes", "error": error}],
            "blocked": error,
            "refused_login": error,
        },
        "measurements": {
            "exits": [row | {"back_at": 3.5, "status": 1, "how": "exited with status 1"}],
            "logs": [
                row | line(word, last_at=1.5),
                row | line(word, fault="f1", at=2.5, last_at=2.5),
                row | {"dropped": 1200},
            ],
            "stacks": [
                row | {"count": 8, "total": 9, "new": True, "text": traceback(word), "source_line": word},
                row | {"node": "n2", "missing": f"`{word}` is not installed."},
            ],
        },
    }


def record(run: Run, service: str, *entries: dict[str, Any]) -> None:
    """Appends to the run's recording of logs, at second 1.5."""
    run.directory.mkdir(parents=True, exist_ok=True)
    with (run.directory / "collected-logs.jsonl").open("a") as file:
        for data in entries:
            entry = {"time": ZERO + 1_500_000_000, "service": service, "node": "n1", "data": data}
            file.write(json.dumps(entry) + "\n")
