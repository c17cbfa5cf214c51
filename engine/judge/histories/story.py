"""A finding as a story: the smallest set of operations that shows it, told in words that need no theory."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import cast

from engine.formats.text import capitalize, count, join
from engine.history import History
from engine.judge import _stored_sentences
from engine.judge.histories import operation_text
from engine.judge.histories._example import example
from engine.judge.histories.anomalies import anomaly
from engine.judge.histories.counterexample import Counterexample, find_counterexample
from engine.judge.histories.operation_text import (
    clause,
    client,
    ended_at,
    extent,
    is_read,
    value,
    value_after,
    what_was_told,
)
from engine.records.updated_keys import NEW_VALUE
from engine.records.verdict import CycleEdge, Finding, ShownOperation, Story, StoryOperation
from engine.runtime.crash import log_wording_errors

MAX_STORIES = 8
Moment = Callable[[int | None], str]


def stories(history: History, findings: Sequence[Finding], zero: int | None = None) -> tuple[Story, ...]:
    """Returns stories of the first finding of each kind, and then of others.

    `zero` is second 0 in ns. By default, it is the first call.
    """
    with log_wording_errors("the anomalies"):
        return _stories(history, findings, zero)
    return ()


def example_lines(told: Iterable[Story]) -> list[str]:
    """Returns a line for a terminal with one example of each kind of anomaly, and its technical names."""
    first: dict[str, str] = {}
    for story in told:
        first.setdefault(story.title, story.example)
    return [
        f"{words} [{', '.join(title for title in first if first[title] == words)}]"
        for words in dict.fromkeys(filter(None, first.values()))
    ]


def _stories(history: History, findings: Sequence[Finding], zero: int | None) -> tuple[Story, ...]:
    if zero is None:
        zero = int(history.columns.invoked.min()) if len(history) else 0
    # No chart shows the time before second 0, so a later write is the better example, if it can be proved.
    early = [f for f in findings if (f.get("acknowledged_at") or zero) < zero]
    later = [f for f in findings if (f.get("acknowledged_at") or zero) >= zero]
    write = next((f for f in later if "acknowledged_at" in f), None) if early else None
    chosen = _choose_findings(
        [*later, *early] if write and tell(history, write, zero).operations else findings
    )
    untold = Counter(finding.get("kind", "") for finding in findings)
    untold -= Counter(finding.get("kind", "") for finding in chosen)
    return tuple(tell(history, finding, zero, untold.pop(finding.get("kind", ""), 0)) for finding in chosen)


def _choose_findings(findings: Sequence[Finding]) -> list[Finding]:
    first: dict[str, int] = {}
    for i, finding in enumerate(findings):
        first.setdefault(finding.get("kind", ""), i)
    others = [i for i in range(len(findings)) if i not in set(first.values())]
    return [findings[i] for i in [*first.values(), *others][:MAX_STORIES]]


def tell(history: History, finding: Finding, zero: int, more: int = 0) -> Story:
    """Returns the story of a finding. If the finding has an unknown shape, it only lists the operations."""
    try:
        proof = find_counterexample(history, finding)
        story = _story(finding, proof, zero, more)
    except (KeyError, TypeError, ValueError, IndexError, AttributeError):
        names = ("operations", "why", "rules_out")
        known = cast("Finding", {name: value for name, value in finding.items() if name in names})
        plain = _story(known, find_counterexample(history, known), zero, more)
        name = anomaly(finding.get("kind", ""))
        return replace(plain, kind=finding.get("kind", ""), title=name.title, means=name.means)
    with log_wording_errors("the example of an anomaly"):
        story = replace(story, example=example(history, finding, proof))
    return story


def _story(finding: Finding, seen: Counterexample, zero: int, more: int) -> Story:
    times = [t for op in seen.operations for t in (op["invoked"], op["completed"]) if t is not None]
    start, end = min(times, default=zero), max(times, default=zero)
    kind = finding.get("kind", "")
    name = anomaly(kind)
    return Story(
        kind=kind,
        title=name.title,
        means=name.means,
        sentences=tuple(_sentences(finding, seen, _time_formatter(zero, start, end))),
        operations=tuple(_operation(op, finding, zero) for op in seen.operations),
        start=(start - zero) / 1e9,
        end=(end - zero) / 1e9,
        culprits=tuple(seen.culprits),
        cycle=tuple(finding.get("cycle", ())),
        rules_out=tuple(finding.get("rules_out", ())),
        key=finding.get("key"),
        more=more,
    )


def story_of(finding: Finding) -> Story:
    """Returns the story of a finding without its history, from a `violation` event with times in seconds."""
    operations: list[ShownOperation] = [
        {
            **op,
            "invoked": round(op["invoked"] * 1e9),
            "completed": None if op["completed"] is None else round(op["completed"] * 1e9),
        }
        for op in finding.get("operations", [])
    ]
    return tell(History([]), {**finding, "operations": operations}, 0)


def _operation(op: ShownOperation, finding: Finding, zero: int) -> StoryOperation:
    end = op["completed"]
    label, answer = _element_in_words(op, finding) or (operation_text.label(op), clause(op))
    steps = operation_text.steps(op["result"] or op["value"]) if operation_text.is_transaction(op) else []
    return StoryOperation(
        index=op["index"],
        process=op["process"],
        f=op["f"],
        type=op["type"],
        label=label,
        told=answer,
        maybe=bool(op.get("maybe")),
        key=op.get("key"),
        error=op.get("error", ""),
        steps=tuple(steps),
        node=op.get("node", ""),
        start=(op["invoked"] - zero) / 1e9,
        end=None if end is None else (end - zero) / 1e9,
    )


def _element_in_words(op: ShownOperation, finding: Finding) -> tuple[str, str] | None:
    """Returns a label and a clause for the write that a finding about a set names, or for a read of the set."""
    if "element" not in finding or op["type"] != "ok":
        return None
    write = _write_name(finding)
    if op["f"] == "add" and op["value"] == finding["element"]:
        return f"{write} → ok", f"got the acknowledgment for {write}"
    if not isinstance(op["result"], list | tuple):
        return None
    times = sum(item == finding["element"] for item in op["result"])
    state = "missing" if not times else "present" if times == 1 else f"present {times} times"
    return f"read → {write} {state}", f"read {extent(op)}, and {write} was {state}"


def _write_name(finding: Finding) -> str:
    """Returns the name of the write that a finding is about, such as `write #7`."""
    element = finding["element"]
    if element == NEW_VALUE and "key" in finding:
        return f"the update of key {finding['key']}"
    return f"write {'#' if isinstance(element, int) else ''}{value(element)}"


def _time_formatter(zero: int, start: int, end: int) -> Moment:
    """Returns a function that formats ns with enough digits to tell `start` from `end`.

    Times may be negative, since clients begin before second 0.
    """
    digits = 3 if end - start >= 1e9 else 4 if end - start >= 1e7 else 6

    def moment(ns: int | None) -> str:
        if ns is None:
            return "never"
        apart = abs(ns - zero)
        time = f"{apart / 1e6:.6g} ms" if abs(end - zero) < 1e9 else f"{apart / 1e9:,.{digits}f} s"
        return f"{time} before the start" if ns < zero else time

    return moment


# Sentences


def _sentences(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    if finding.get("cycle"):
        yield from _explain_cycle(finding["cycle"])
        return
    sentences = _SENTENCES.get(finding.get("kind", ""), _explain_plainly)
    yield from sentences(finding, seen, moment)
    if seen.left_out:
        yield f"{count(seen.left_out, 'more operation')} involved, not shown."


def _explain_cycle(cycle: list[CycleEdge]) -> Iterable[str]:
    for edge in cycle:
        yield f"{edge['why']}, so T{edge['from']} must have come before T{edge['to']}."
    if len(cycle) == 2:
        yield "Each transaction must have come before the other, so no order is possible."
    else:
        yield f"The cycle returns to T{cycle[0]['from']}, so these {len(cycle)} transactions can't be put in any order."


def _certain_operations(seen: Counterexample) -> list[ShownOperation]:
    return [op for op in seen.operations if not op.get("maybe")]


def _culprit(seen: Counterexample) -> ShownOperation | None:
    return next((op for op in seen.operations if op["index"] in seen.culprits), None)


def _sentence(op: ShownOperation, moment: Moment) -> str:
    """Returns a sentence on when the client got which answer."""
    where = f" ({op['key']})" if op.get("key") is not None else ""
    if op["completed"] is None or op["type"] == "info":
        return f"{_capitalized_client(op)} at {moment(op['invoked'])}{where} {clause(op)}."
    return f"At {moment(op['completed'])} {client(op)}{where} {clause(op)}."


def _capitalized_client(op: ShownOperation) -> str:
    return client(op).capitalize()


def _explain_plainly(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    """Yields a sentence for each of the first operations, and then why they are impossible."""
    for op in seen.operations[:6]:
        yield _transaction_sentence(op) if operation_text.is_transaction(op) else _sentence(op, moment)
    if why := finding.get("why"):
        yield f"{why[:1].upper()}{why[1:]}."


def _transaction_sentence(op: ShownOperation) -> str:
    became = {"ok": "", "fail": ", which was rolled back", "info": ", whose outcome is unknown"}
    return f"T{op['index']}, of {client(op)}{became[op['type']]}: {operation_text.request_text(op)}."


def _explain_impossible_order(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    sure, last = _certain_operations(seen), _culprit(seen)
    if last is None:
        yield from _explain_plainly(finding, seen, moment)
        return
    yield _contradiction_sentence(last, sure, seen.operations, moment)
    pending = [op for op in seen.operations if op["type"] == "info"]
    if pending:
        who = join([f"{client(op)} ({operation_text.request_text(op)})" for op in pending[:4]])
        yield f"Outcome unknown: {who}. The result is impossible whether or not these operations took effect."
    if older := _overwritten_write(last, sure):
        yield f"{value(last['result'])} is older: {_earlier_write_clause(older, moment)}."
    if is_read(last):
        where = f"key {finding['key']}" if finding.get("key") is not None else "it"
        yield (
            f"For that result to be correct, {where} had to hold {value(last['result'])} at some moment "
            f"from {moment(last['invoked'])} to {moment(last['completed'])}."
        )
    number = len(seen.operations)
    before = ", whatever was there before" if "whatever" in finding.get("why", "") else ""
    if number > 1:
        yield f"No order of these {number} operations explains all their results{before}."


def _contradiction_sentence(
    last: ShownOperation, sure: list[ShownOperation], every: list[ShownOperation], moment: Moment
) -> str:
    """Describes the last answer, and the newest acknowledged operation that contradicts it."""
    answer = f"{_capitalized_client(last)} {clause(last)} at {moment(last['completed'])}"
    earlier = [
        op
        for op in sure
        if op is not last
        and op["completed"] is not None
        and op["completed"] < last["invoked"]
        and op["type"] == "ok"
        and value_after(op) != value_after(last)
    ]
    if earlier:
        newest = max(earlier, key=ended_at)
        done = f"been told that {news}" if (news := what_was_told(newest)) else clause(newest)
        who = "it" if newest["process"] == last["process"] else client(newest)
        return f"{answer}, although {who} had already {done} at {moment(newest['completed'])}."
    if len(every) == 1:
        return f"{answer}, and no other operation explains that result."
    return f"{answer}."


def _overwritten_write(last: ShownOperation, sure: list[ShownOperation]) -> ShownOperation | None:
    """Returns the write whose value `last` read, if a later write had replaced it, or else None."""
    if not is_read(last):
        return None
    wrote = [
        op for op in sure if not is_read(op) and value_after(op) == last["result"] and op["type"] == "ok"
    ]
    others = [op for op in sure if not is_read(op) and value_after(op) != last["result"]]
    return next((w for w in wrote if any(ended_at(w) < op["invoked"] for op in others)), None)


def _earlier_write_clause(op: ShownOperation, moment: Moment) -> str:
    return f"{client(op)} {clause(op)} at {moment(op['completed'])}, before the other began"


def _explain_set_element(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    write = _write_name(finding)
    for op in seen.operations:
        if not (words := _element_in_words(op, finding)):
            yield _sentence(op, moment)
        elif is_read(op):
            yield f"At {moment(op['completed'])}, {client(op)} {words[1]}."
        else:
            yield f"{capitalize(write)} of {client(op)} was acknowledged at {moment(op['completed'])}."
    yield {
        "lost": f"No client deleted {write}, so it is lost.",
        "stale": f"{capitalize(write)} was stored before the read and was still there afterwards, so the read was stale.",
        "resurrected": f"No client deleted or repeated {write}.",
        "vanished": f"No client deleted {write}.",
        "unexpected": f"{capitalize(write)} must not be there: {finding.get('why', 'no client added it')}.",
        "duplicated": f"{capitalize(write)} must be there only once.",
    }[finding["kind"]]


def _explain_session(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    for op in seen.operations:
        yield _sentence(op, moment)
    last = _culprit(seen)
    if last is not None:
        yield f"The last answer to {client(last)} is older than an earlier one: {finding['why']}."


def _explain_counter(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    last = _culprit(seen)
    if last is None:
        return
    sums: Counter[str] = Counter()
    for op in seen.operations:
        if op["f"] == "add":
            sums[{"ok": "acknowledged", "info": "uncertain", "fail": "refused"}[op["type"]]] += op["value"]
    if sums:
        additions = join([f"{number} {word}" for word, number in sums.items()])
        yield f"Until then clients had added: {additions}."
    yield f"At {moment(last['completed'])} {client(last)} read {value(last['result'])}."
    yield f"{finding['why'][:1].upper()}{finding['why'][1:]}."


def _explain_queue(finding: Finding, seen: Counterexample, moment: Moment) -> Iterable[str]:
    if "element" in finding:
        yield from _explain_set_element(finding, seen, moment)
        return
    yield from _explain_plainly({"kind": ""}, seen, moment)
    yield {
        "unexpected": "{v} was dequeued, and {why}.",
        "duplicated": "{v} was dequeued more often than it was enqueued.",
        "out of order": "{v} was dequeued before an item that was enqueued earlier.",
        "not empty": "The queue had items during the whole call.",
    }[finding["kind"]].format(
        v=value(finding.get("value")),
        why=finding.get("origin") or _stored_sentences.why_unexpected(finding.get("why", "")),
    )


_SENTENCES: dict[str, Callable[[Finding, Counterexample, Moment], Iterable[str]]] = {
    "not linearizable": _explain_impossible_order,
    "lost": _explain_set_element,
    "stale": _explain_set_element,
    "resurrected": _explain_set_element,
    "vanished": _explain_set_element,
    "unexpected": _explain_queue,
    "duplicated": _explain_queue,
    "out of order": _explain_queue,
    "not empty": _explain_queue,
    "out of bounds": _explain_counter,
    "fallen": _explain_plainly,
    "read your writes": _explain_session,
    "monotonic reads": _explain_session,
    "monotonic writes": _explain_session,
    "writes follow reads": _explain_session,
}
