"""The types of errors and notes. People read the text, and code reads its cause, so any text may be reworded."""

from enum import StrEnum
from typing import Self

from engine.records.causes import aborts

__all__ = ["OF_STATUS", "Cause", "Reason", "aborts", "cause_of", "subject_of", "with_same_cause"]


class Cause(StrEnum):
    """Runs store the values."""

    OTHER = "other"

    # A request has failed.
    CLOSED = "closed"  # the server closed the connection before the end of its answer, and did not reset it
    RESET = "reset"
    OTHER_PROTOCOL = "other protocol"  # the answer can't be read
    STATUS = "status"  # a wrong one below 500
    SERVER_ERROR = "server error"
    UNAVAILABLE = "unavailable"  # status 503
    NGINX_UNAVAILABLE = "nginx unavailable"  # its own page for 503, with which `limit_req` answers by default
    RATE_LIMIT = "rate limit"
    LOGGED_OUT = "logged out"
    NO_REDIRECT = "no redirect"
    OTHER_REDIRECT = "other redirect"
    MISSING_TEXT = "missing text"
    FAILED_CHECK = "failed check"
    NOT_KEPT = "not kept"  # the subject is the name of the value
    HIDDEN_ERROR = "hidden error"  # a refusal with a good status

    # A fault has not tested what it is for.
    NO_HITS = "no hits"  # it was in place, and met no request, connection or packet
    NEVER_ACTIVE = "never active"
    CUT_SHORT = "cut short"  # it ended early, or its measurements did
    UNREAD = "unread"  # TLS kept it from the calls
    LEAKED = "leaked"  # traffic got past it

    # A node does no work. Remote hosts and plug-ins begin their answer with this value.
    NOT_RUNNING = "not running"  # it has no process

    # chaosboard has no access to a node on another host.
    HOST_DOWN = "host down"
    JUMP_HOST_DOWN = "jump host down"
    UNKNOWN_HOST_KEY = "unknown host key"
    CHANGED_HOST_KEY = "changed host key"
    LOGIN_REFUSED = "login refused"
    SUDO_PASSWORD = "sudo password"
    NO_SUDO = "no sudo"  # it is missing, or the user may not use it
    NO_PYTHON = "no python"  # or one that is too old
    OTHER_USER = "other user"  # the node's process belongs to another user
    NEEDS_ROOT = "needs root"  # the fault does, and the engine on that host runs as another user
    NO_AGENT = "no agent"

    # A fault is refused.
    BLAST_RADIUS = "blast radius"

    # A checker has no verdict.
    UNDECIDED = "undecided"  # its time ran out

    # A run has not answered a question.
    NO_EFFECT = "no effect"
    BUSY_HOST = "busy host"  # overload or a gap may explain what a journey met
    NO_REQUEST = "no request"  # a journey sent none during the fault
    NO_TIMEOUT = "no timeout"  # the fault would only show a missing timeout again

    # A note on a proposed journey.
    BLANK = "blank"  # the subject is the name of a variable without a value
    UNPROVED = "unproved"  # something to do, unless a replay proves the journey
    CUT_OFF = "cut off"  # a list has a usual size, maybe by chance
    PASSES_SENT = "passes sent"


OF_STATUS = (Cause.STATUS, Cause.SERVER_ERROR, Cause.UNAVAILABLE, Cause.NGINX_UNAVAILABLE, Cause.RATE_LIMIT)


class Reason(str):
    """A text with its cause. It is a `str`, since many functions return their errors as texts."""

    cause: Cause
    subject: str

    def __new__(cls, text: str, cause: Cause = Cause.OTHER, subject: str = "") -> Self:
        reason = super().__new__(cls, text)
        reason.cause, reason.subject = cause, subject
        return reason

    def __str__(self) -> str:
        return self  # so that `str(error)` keeps the cause


def cause_of(text: str) -> Cause:
    return text.cause if isinstance(text, Reason) else Cause.OTHER


def subject_of(text: str) -> str:
    return text.subject if isinstance(text, Reason) else ""


def with_same_cause(old: str, text: str) -> Reason:
    return Reason(text, cause_of(old), subject_of(old))
