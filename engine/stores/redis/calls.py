import re
from collections.abc import Iterator

from engine.proxy.call_tracing.names import Named, Refusal, join_names, without_values
from engine.proxy.call_tracing.protocol import Protocol

_COMMAND = re.compile(rb"\*(\d{1,7})\r\n\$\d{1,3}\r\n([A-Za-z_.]{1,30})\r\n")
_ARGUMENT = re.compile(rb"\$(\d{1,10})\r\n")
_VALUES = re.compile(r"\{\?(?:[:{}]+\?){3,}\}*")
_SETUP = ("AUTH", "CLIENT", "HELLO", "QUIT", "READONLY", "SELECT")
_NEVER_FAIL = (*_SETUP, "MULTI", "DISCARD", "WATCH", "UNWATCH", "RESET")
_NOT_ABOUT_DATA = re.compile(
    r"S?PUBLISH|[PS]?(UN)?SUBSCRIBE|PUBSUB|INFO|CONFIG|COMMAND|TIME|ROLE|ECHO|SCRIPT|CLUSTER|ACL|WAIT"
)
_WITHOUT_KEY = re.compile(
    r"EVAL.*|FCALL.*|SCRIPT|PING|ECHO|INFO|CONFIG|COMMAND|CLUSTER|XREAD.*|SCAN|MIGRATE|ACL"
)
_READS = re.compile(
    r"[HM]?GET(ALL|RANGE|BIT)?|HMGET|H?EXISTS|P?TTL|TYPE|[HLX]LEN|STRLEN|[SZ]CARD|[LXZ](REV)?RANGE(BY.*)?|LINDEX|"
    r"H(KEYS|VALS)|KEYS|[HSZ]?SCAN|SM?ISMEMBER|SMEMBERS|Z(SCORE|COUNT|RANK)|XREAD|PING|INFO|MULTI|(UN)?WATCH|"
    r"[HSZ]RAND(FIELD|MEMBER)|[SZ](INTER|UNION|DIFF)|Z(MSCORE|REVRANK)|(PF|BIT)COUNT|GEO(POS|DIST|SEARCH)|LPOS|"
    r"X(INFO|PENDING)|DBSIZE|JSON\.M?GET|FT\.SEARCH|\w+_RO"
)
READ_ONLY = b"-READONLY You can't write against a read only replica.\r\n"
# The server gets an unknown command in place of each one that fails, and its error is replaced by one of these.
# So the replies of a pipeline keep their order, and the server itself aborts a transaction.
_ERRORS = {
    b"READONLY": READ_ONLY,
    b"LOADING": b"-LOADING Redis is loading the dataset in memory\r\n",
    b"BUSY": b"-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.\r\n",
    b"HIDDEN": b"",
}
_UNKNOWN = b"CHAOSBOARD:"
_ITS_ERROR = re.compile(rb"-ERR unknown command .%s(%s)[^\r]*\r\n" % (_UNKNOWN, b"|".join(_ERRORS)))


class Redis(Protocol):
    @staticmethod
    def begins(data: bytes) -> bool:
        return bool(_COMMAND.match(data))

    def read(self, data: bytes) -> Named | None:
        sent = list(commands(data))
        if not (own := [(verb, key) for verb, key, _ in sent if verb not in _SETUP]):
            return None
        writes = not all(_READS.fullmatch(verb) for verb, _ in own)
        names = (verb if _WITHOUT_KEY.fullmatch(verb) else f"{verb} {key}".strip() for verb, key in own)
        is_pipeline = len(own) > 2 and own[0][0] == "MULTI" and own[-1][0] == "EXEC"
        name = join_names(name for name in names if not (is_pipeline and name in ("MULTI", "EXEC")))
        return Named(name, "redis", writes, _refusal(sent, data))


def _refusal(sent: list[tuple[str, str, int]], data: bytes) -> Refusal | None:
    """Returns how to fail the commands. As on a replica, reads in a pipeline with a write still succeed."""
    verbs = [verb for verb, _, _ in sent]
    errors = {verb: _error_of(verb) for verb in verbs if verb not in (*_NEVER_FAIL, "EXEC")}
    if sent[-1][2] > len(data) and errors:  # the rest of a large value is still to come
        first = next(iter(errors))
        return Refusal(b"+OK\r\n" * verbs.index(first) + _ERRORS[errors[first]])
    if not errors:
        aborted = _placeholder_command(b"HIDDEN") + data
        return Refusal(instead=aborted, answers=_replace_placeholder_errors) if verbs[0] == "EXEC" else None
    error = next(each for each in (b"READONLY", b"BUSY", b"LOADING") if each in errors.values())
    failing = {verb for verb in errors if error == b"BUSY" or errors[verb] == error}
    instead, at = [], 0
    for verb, _, end in sent:
        instead.append(_placeholder_command(error) if verb in failing else data[at:end])
        at = end
    return Refusal(instead=b"".join(instead) + data[at:], answers=_replace_placeholder_errors)


def _error_of(verb: str) -> bytes:
    if _NOT_ABOUT_DATA.fullmatch(verb):
        return b"BUSY"
    return b"LOADING" if _READS.fullmatch(verb) else b"READONLY"


def _placeholder_command(error: bytes) -> bytes:
    return b"*1\r\n$%d\r\n%s\r\n" % (len(_UNKNOWN + error), _UNKNOWN + error)


def _replace_placeholder_errors(data: bytes) -> bytes:
    return _ITS_ERROR.sub(lambda found: _ERRORS[found[1]], data)


def commands(data: bytes) -> Iterator[tuple[str, str, int]]:
    """Yields each command with its key and the offset of its end."""
    at = 0
    while command := _COMMAND.match(data, at):
        at, key = command.end(), ""
        for number in range(int(command[1]) - 1):
            if not (argument := _ARGUMENT.match(data, at)):
                at = len(data) + 1
                break
            at = argument.end() + int(argument[1]) + 2
            key = key if number else _key_pattern(data[argument.end() : at - 2].decode("latin-1"))
        yield command[2].decode().upper(), key, at


def _key_pattern(text: str) -> str:
    """Returns the key with its variable parts masked. Several in a row, as in JSON, count as one."""
    return _VALUES.sub("{?}", without_values(text, ":/|{}"))


PROTOCOLS = (Redis,)
