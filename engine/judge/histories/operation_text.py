"""Operations in words: what a client asked for, what it was told, and when."""

import json
from typing import Any, cast

from engine.records.verdict import ShownOperation

MAX_ELEMENTS = 6
MAX_LETTERS = 60
READS = ("read", "get", "dequeue", "drain")
ASKED = {
    "write": "write {v}",
    "put": "write {v}",
    "add": "add {v}",
    "enqueue": "put {v} in",
    "append": "append {v}",
    "read": "read",
    "get": "read",
    "dequeue": "take one out",
    "drain": "take all out",
    "acquire": "take the lock",
    "release": "release the lock",
}
DONE = {
    "write": "{v} was written",
    "put": "{v} was written",
    "add": "{v} was added",
    "enqueue": "{v} was put in",
    "append": "{v} was appended",
    "acquire": "it has the lock",
    "release": "the lock was released",
}


def ended_at(op: ShownOperation) -> int:
    """Returns when an operation ended. It must have been answered."""
    return cast("int", op["completed"])


def client(op: ShownOperation) -> str:
    return f"client {op['process']}"


def on_node(op: ShownOperation) -> str:
    return f" on {op['node']}" if op.get("node") else ""


def value_after(op: ShownOperation) -> Any:
    """Returns the value that the operation read or wrote."""
    if is_read(op):
        return op["result"]
    given = op["value"]
    return given[1] if op["f"] == "cas" and isinstance(given, list | tuple) and len(given) == 2 else given


def value(data: Any) -> str:
    """Returns a value as a text that is short enough for a sentence."""
    if data is None:
        return "nothing"
    if isinstance(data, list | tuple) and len(data) > MAX_ELEMENTS:
        first = ", ".join(_json(element) for element in data[: MAX_ELEMENTS // 2])
        return f"[{first}, … {_json(data[-1])}: {len(data):,} in all]"
    if isinstance(data, dict):
        parts = [f"{name}: {_json(element)}" for name, element in data.items()]
        more = f", … {len(parts):,} in all" if len(parts) > MAX_ELEMENTS else ""
        return f"{', '.join(parts[:MAX_ELEMENTS])}{more}"
    return _json(data)


def _json(data: Any) -> str:
    text = json.dumps(data, ensure_ascii=False, default=str)
    return text if len(text) <= MAX_LETTERS else f"{text[: MAX_LETTERS - 1]}…"


def steps(transaction: Any) -> list[str]:
    return [
        f"read {_name(key)} → {value(what)}" if f == "r" else f"{_verb(f)} {_name(key)} {value(what)}"
        for f, key, what in transaction
    ]


def _verb(f: str) -> str:
    return {"w": "write", "append": "append to"}.get(f, f)


def _name(key: Any) -> str:
    return key if isinstance(key, str) else _json(key)


def is_transaction(op: ShownOperation) -> bool:
    asked = op["value"]
    return (
        op["f"] == "txn"
        and isinstance(asked, list | tuple)
        and all(isinstance(step, list | tuple) and len(step) == 3 for step in asked)
    )


def request_text(op: ShownOperation) -> str:
    """Returns what the client asked for, such as `write 9`, `read` or `change 1 to 2`."""
    f, what = op["f"], op["value"]
    if is_transaction(op):
        return "; ".join(steps(op["result"] if op["type"] == "ok" and op["result"] else what))
    if f == "cas" and isinstance(what, list | tuple) and len(what) == 2:
        return f"change {value(what[0])} to {value(what[1])}"
    if f == "transfer" and isinstance(what, dict):
        return f"move {value(what.get('amount'))} from {what.get('from')} to {what.get('to')}"
    if f == "update" and isinstance(what, dict):
        return f"write {value(what.get('to'))}"
    form = ASKED.get(f, f if what is None else f"{f} {{v}}")
    return form.format(v=value(what))


def label(op: ShownOperation) -> str:
    """Returns the label of an operation's bar in a chart: what was asked, and what came back."""
    text = request_text(op)
    if op["type"] == "info":
        return f"{text}, outcome unknown"
    if op["type"] == "fail":
        return f"{text}, refused"
    if is_transaction(op):
        return text
    return f"{text} → {value(op['result'])}" if is_read(op) else f"{text} → ok"


def extent(read: ShownOperation) -> str:
    """Returns in words how much of a set a read asked for."""
    return "the newest elements" if isinstance(read["value"], dict) else "all data"


def is_read(op: ShownOperation) -> bool:
    return op["f"] in READS


def clause(op: ShownOperation) -> str:
    """Returns what happened to the client, such as `was told that 9 was written`."""
    if op["type"] == "info":
        return f"asked to {request_text(op)}, with an unknown outcome"
    if op["type"] == "fail":
        return f"asked to {request_text(op)}, and was refused"
    if news := what_was_told(op):
        return f"was told that {news}"
    return f"{'took out' if op['f'] in ('dequeue', 'drain') else 'read'} {value(op['result'])}"


def what_was_told(op: ShownOperation) -> str:
    """Returns what a successful operation confirmed, such as `9 was written`, or "" if it got a value."""
    if is_read(op):
        return "the queue was empty" if op["f"] == "dequeue" and op["result"] is None else ""
    if op["f"] == "cas":
        return f"{value(op['value'][0])} was changed to {value(op['value'][1])}"
    if op["f"] == "update" and isinstance(op["value"], dict):
        return DONE["write"].format(v=value(op["value"].get("to")))
    if op["f"] in DONE:
        return DONE[op["f"]].format(v=value(op["value"]))
    return f"this was done: {request_text(op)}"
