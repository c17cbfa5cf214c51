import re

from engine.proxy.call_tracing.names import Named, Refusal
from engine.proxy.call_tracing.protocol import Protocol

START = "DATA (start)"  # the name of the command that announces the mail
MESSAGE = "DATA"  # the name of the exchange that carries the mail
_VERB = re.compile(rb"(?i)(EHLO|HELO|MAIL FROM|RCPT TO|DATA|BDAT|RSET|NOOP|QUIT)\b")
_TRY_LATER = b"451 4.3.0 Temporary local problem, try again later\r\n"
_CLOSING = b"421 4.3.2 Service not available, closing transmission channel\r\n"


class Smtp(Protocol):
    def __init__(self) -> None:
        self._awaits_message = False

    @staticmethod
    def begins(data: bytes) -> bool:
        return bool(re.match(rb"(?i)(?:(?:EHLO|HELO) \S+|MAIL FROM:.*)\r\n", data))

    def read(self, data: bytes) -> Named | None:
        """Names an SMTP command or message. Returns None for the lines of a login and STARTTLS, which are no calls."""
        verb = found[1].decode().upper() if (found := _VERB.match(data)) else ""
        if self._awaits_message or verb == "BDAT":
            # Only a close keeps the server from sending the mail.
            return Named(MESSAGE, "smtp", True, Refusal(_TRY_LATER))
        # After a refused recipient the session goes on, and the others get the mail.
        goes_on = verb in ("MAIL FROM", "RCPT TO", "DATA") and data.find(b"\n") == len(data) - 1
        refusal = Refusal(_TRY_LATER, closes=False) if goes_on else Refusal(_CLOSING)
        return Named(START if verb == "DATA" else verb, "smtp", False, refusal) if verb else None

    def answered(self, data: bytes) -> None:
        self._awaits_message = data.startswith(b"354") or b"\n354" in data
