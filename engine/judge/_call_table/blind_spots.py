"""What a fault on a call could not do or see. The records of earlier releases lack these keys."""

from engine.journeys._each_call import recording
from engine.judge._call_table import traced_calls
from engine.judge._call_table.traced_calls import CallResult, TracedCall
from engine.target.disturbances import RESPONSE_CUT

SHORTENED = "shortened"  # a loss of a `Reply`: a text of the answer lacks its end
NO_BODY = "no-body"  # the response has nothing to cut


class Call(recording.Call, total=False):
    unread: str  # ENCRYPTED or COMPRESSED


class Try(recording.Try, total=False):
    sent_status: int  # that the caller got, where its provider never sends `status`
    unverified: str  # of a cut: PART_USED, ENCRYPTED or NO_BODY


def is_unverified_cut(result: CallResult) -> bool:
    """Whether the cut was tried, and left open if the caller takes a part of the response for the whole."""
    return result.fault == RESPONSE_CUT and result.result in (traced_calls.PART_USED, traced_calls.ENCRYPTED)


def may_use_a_part(row: TracedCall) -> bool:
    return any(map(is_unverified_cut, row.results))
