"""What a fault on a call could not do or see."""

from engine.judge.result_parts import traced_calls
from engine.judge.result_parts.traced_calls import CallResult, TracedCall
from engine.target.disturbances import RESPONSE_CUT

SHORTENED = "shortened"  # a loss of a `Reply`: a text of the answer lacks its end
NO_BODY = "no-body"  # the response has nothing to cut


def is_unverified_cut(result: CallResult) -> bool:
    """Returns whether it is unknown if the caller mistakes a cut-off response for a whole one."""
    return result.fault == RESPONSE_CUT and result.result in (traced_calls.PART_USED, traced_calls.ENCRYPTED)


def may_use_a_part(row: TracedCall) -> bool:
    return any(map(is_unverified_cut, row.results))
