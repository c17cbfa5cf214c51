"""Fixes for errors that last although the dependency answers again, and that a new connection does not end."""

import re

READ_ONLY = re.compile(
    r"READONLY|NotWritablePrimary|(?i:read[- ]?only (transaction|replica|option)|not primary)"
)
_FIXES = {
    r"no (exchange|queue) '|NO_ROUTE|UnroutableError": (
        "Make {service} declare its exchanges, queues and bindings as durable, or declare them again on each new "
        "connection. {dependency} no longer has them."
    ),
    r"NOSCRIPT|NoScriptError|No matching script": (
        "Make {service} load its script again after `NOSCRIPT`, or fall back to `EVAL`. {dependency} forgets scripts "
        "when it restarts."
    ),
    r"NOGROUP": (
        "Make {service} create its consumer group again after `NOGROUP`, with `MKSTREAM`, or turn on persistence in "
        "{dependency}."
    ),
    r"(?i:prepared statement .*does not exist|unknown prepared statement)": (
        "Make {service} prepare its statements again on each new connection to {dependency}."
    ),
    READ_ONLY.pattern: (
        "Make {service} close a connection to {dependency} that refuses writes, and look up the leader again."
    ),
    r"NOAUTH|(?i:authentication required|\bunauthori[sz]ed\b|\bunauthenticated\b|(invalid|expired) (token|session))": (
        "Make {service} log in to {dependency} again on each new connection, and when its login is rejected."
    ),
    r"NoSuch(Bucket|Key)|UNKNOWN_TOPIC|UnknownTopic|NOT_FOUND|index_not_found|(?i:no such (table|index)"
    r"|\b(relation|table|topic|queue|stream|consumer|subscription|bucket|index|collection|lease)\b.{0,80}"
    r"(not found|does ?n[o']t exist))": (
        "Make {service} re-create whatever {dependency} reports as missing, including after a reconnect. "
        "Or make {dependency} store it durably."
    ),
}


def fix_for_error(error: str, service: str, dependency: str) -> str:
    """Returns the fix for a known lasting error, or "" for any other, such as a broken connection."""
    fixes = (fix for pattern, fix in _FIXES.items() if re.search(pattern, error))
    return next(fixes, "").format(service=service, dependency=dependency)
