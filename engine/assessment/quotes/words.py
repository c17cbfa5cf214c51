"""The words by which applications and their libraries tell what failed."""

import re

from engine.assessment.advice import lasting_errors
from engine.assessment.rules.shared import pools


def _compile_words(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern, re.VERBOSE | re.IGNORECASE)


BREAKER = _compile_words(
    r"""\boffline\b | (circuit|breaker).{0,40}\b(open|opened|opening|tripped)\b | CircuitOpen | OpenCircuit
    | CallNotPermitted | \b(marked|marking)\b.{0,40}\b(down|dead|unhealthy)\b | \bis\ DOWN\b
    | no\ live\ upstreams | temporarily\ disabled"""
)
_WAIT = _compile_words(
    r"""timed[ _]?out | time-?out(?!s?"?\ ?[=:]\ ?\d) | deadline[ _]?exceeded | execution\ expired
    | unreach | no\ route\ to\ host"""
)
_FAILED_CALL = _compile_words(
    r"""refused | \breset\b | \bclosed\b | \bECONN | \bEPIPE\b | broken\ ?pipe | \bEOF | hang\ up | gone\ away | went\ away
    | disconnected | unavailable | not\ (available|connected) | shutting\ down | starting\ up | fetch\ failed
    | (connect(ion)?|socket|network|communications?|I/O)(\ link)?\ ?(error|exception|fail)
    | connection.{0,60}\b(lost|terminated|ended|broken|aborted|failed)\b | (lost|bad|terminating)\ connection
    | (could\ ?n[o']t|can\ ?not|can't|unable\ to|fail\w*\ to|error)\ (re)?(connect|reach|resolve|dial)
    | (acquire|obtain|get|open).{0,20}\ connection | connect\(\)
    | \bENOTFOUND\b | EAI_AGAIN | no\ such\ host | UnknownHost | name\ or\ service\ not | name\ resolution
    | bad\ gateway | too\ many\ requests | \b(5\d\d|429)\ (server|client)\ error
    | (returned|responded|answered|got|unexpected|failed\ with|HTTP\ ?Error:?)(\ (with|status|code|HTTP):?)*\ (5\d\d|429)\b
    | read[-\ ]?only | no\ space\ left | \bENOSPC\b"""
)
# These say that a request to the service failed, and not why.
_OUTCOME = _compile_words(
    r"""\ HTTP/[\d.]+"?\ \d{3}\b  # an access line
    | \b(Service\ Unavailable|Bad\ Gateway|Gateway\ Timeout|Too\ Many\ Requests):\ /  # Django
    | \bCompleted\ \d{3}\  # Rails
    | WORKER\ TIMEOUT | execution\ timed\ out  # gunicorn, PHP-FPM"""
)
# The application's code has failed on a missing result, or in the handler of the first error.
_BUG = re.compile(
    r"\b(Type|Attribute|Key|Index|Name|UnboundLocal|Reference|NoMethod)Error\b(?!: (fetch failed|terminated))"
    r"|NullPointerException|nil pointer dereference|Call to a member function|Undefined (array key|variable|index)"
)
_HANG_UP = _compile_words(
    r"""context\ cancell?ed | (code\ =\ |StatusCode[.=]"?|\b1\ )Cancell?ed | \bCANCELLED: | CancelledError  # Go, gRPC, asyncio
    | (status\w*"?[=:\ ]+|"\ )499\b | client\ (prematurely\ )?closed\ (the\ )?(connection|request)  # nginx, Traefik
    | (sending|writing)\ (response\ )?to\ (the\ )?client | data\ (to|from)\ client | connection\ to\ client\ lost
    | on\ client\ connection | Aborted\ connection\ \d+\ to\ db  # PostgreSQL, MySQL
    | ClientDisconnect | UnreadablePostError | Not\ sending\ response | Socket\ error\ processing\ request  # Python
    | ClientAbortException | AsyncRequestNotUsable | \bio\.EofException | Response\ is\ closed  # Java
    | request\ aborted | ERR_STREAM_PREMATURE_CLOSE | Puma::ConnectionError  # Node.js, Ruby"""
)
# Either end of the service may have these: its clients, or its dependencies.
_LOST_PEER = _compile_words(
    r"""broken\ ?pipe | \bEPIPE\b | closing\ transport | ClosedChannel
    | \b(client|user)\ (has\ )?(disconnected|aborted|went\ away|gone\ away|hung\ up)"""
)
_NO_CONNECTION = _compile_words(
    r"""refused | \breset\b | broken\ ?pipe | \bEOF | unreach | disconnected | connection.{0,60}\b(lost|closed)\b
    | (could\ ?n[o']t|can\ ?not|unable\ to|fail\w*\ to)\ (re)?(connect|reach|dial)"""
)
_SERVER_SOCKET = re.compile(
    r"socketserver\.py|/(http/server|werkzeug/serving|aiohttp/web_protocol)\.py|/(wsgiref|gunicorn/(http|util))"
    r"|node:_http_(server|incoming)|\b(catalina|coyote|tomcat.util|undertow|httpserver|jetty.server|puma|webrick)\b"
)
RAISING = 3  # innermost frames, which tell whose socket has failed
_PATH = re.compile(r"(?<![\w/:.])/[^\s\"']+")
_AROUND_MESSAGE = re.compile(  # of nginx: the time, the process and the connection, and then the request
    r"^[\d/]{10} [\d:]{8} \[\w+\] \d+#\d+: (?:\*\d+ )?|, client: \S+, server: .*"
)


def strip_nginx_fields(line: str) -> str:
    return _AROUND_MESSAGE.sub("", line.strip())


def without_paths(line: str) -> str:
    """Replaces URL paths with as many spaces, since `/cart/reset` names no service and no failure."""
    return _PATH.sub(lambda path: " " * len(path[0]), line)


def failure_at(line: str) -> int | None:
    """Returns the index at which a log line says that a call failed, or None."""
    plain = without_paths(line)
    if found := _WAIT.search(plain) or _FAILED_CALL.search(plain) or BREAKER.search(plain):
        return found.start()
    return 0 if pools.says_exhausted(line) or lasting_errors.fix_for_error(line, "", "") else None


def says_wait(line: str) -> bool:
    plain = without_paths(line)
    return bool(_WAIT.search(plain) or BREAKER.search(plain)) or pools.says_exhausted(line)


def says_no_connection(line: str) -> bool:
    return bool(_NO_CONNECTION.search(line))


def is_consequence(line: str) -> bool:
    """Returns whether the line only reports a failed request, or a bug that follows from the first error."""
    return bool(_OUTCOME.search(line) or _BUG.search(line))


def is_hang_up(message: str, frames: list[str]) -> bool:
    """Returns whether the service's own client hung up, by the message or the innermost library `frames`."""
    return bool(_HANG_UP.search(message)) or any(map(_SERVER_SOCKET.search, frames[:RAISING]))


def may_be_hang_up(message: str) -> bool:
    return bool(_LOST_PEER.search(message))
