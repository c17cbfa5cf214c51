"""Words the fault on a single call, and removes the name of that call from stored texts.

Runs, findings and notices store these clauses within longer sentences, so only the words show where the name stands.
Stored texts keep their words: to reword a clause, add a pattern and keep the old one.
"""

import re

from engine.formats import text
from engine.journeys.call_tries import OPEN_CONNECTIONS
from engine.judge.result_parts.traced_calls import CallResult, TracedCall
from engine.target.disturbances import CALL_FAULTS

_GRPC_CODES = {8: "RESOURCE_EXHAUSTED", 14: "UNAVAILABLE"}
_NAMED = (
    (re.compile(r"(?<= when ).+?(?= did not reach )"), "a call"),
    (re.compile(r"( when the response of .+? to ).+?(?= was (?:lost|cut off))"), r"\1a call"),
    (re.compile(r"( when .+? answered ).+?(?= with (?:status \d|an error))"), r"\1a call"),
    (re.compile(r", in its call \S+/\w+"), ""),
    (re.compile(r"(?<= when )(?:(?! when ).)*…(?=\.?$|; \+| \()"), "…"),  # a headline that was cut off
)


def circumstance(row: TracedCall, result: CallResult) -> str:
    """Words the fault on a call as a clause, such as `when the response to POST /charges was lost`."""
    if row.call == OPEN_CONNECTIONS:
        return f"after the connections from {row.service} to {row.dependency} were reset once"
    call = row.call if row.protocol else text.uncapitalize(row.call)
    if row.number > 1:
        call += f" (no. {row.number})"
    error = f"status {result.status}" if result.status else "an error"
    if row.protocol == "grpc" and result.status in _GRPC_CODES:
        error += f" ({_GRPC_CODES[result.status]})"
    clause = (
        f"when {call} did not reach {row.dependency}",
        f"when the response of {row.dependency} to {call} was lost",
        f"when the response of {row.dependency} to {call} was cut off",
        f"when {row.dependency} answered {call} with {error}",
    )[CALL_FAULTS.index(result.fault)]
    return f"{clause} {result.times} times in a row" if result.times > 1 else clause


def with_call_name(sentence: str, row: TracedCall) -> str:
    """Ends a sentence about a wait with the gRPC call: `…, in its call shop.v1.Orders/Create.`"""
    is_named = "/" in row.call  # `logs: false` only numbers it
    return f"{sentence.removesuffix('.')}, in its call {row.call}." if is_named else sentence


def without_call_names(stored: str) -> str:
    for pattern, neutral in _NAMED:
        stored = pattern.sub(neutral, stored)
    return stored
