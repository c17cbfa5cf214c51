import re

from engine.proxy._exchanges.names import Named, Refusal
from engine.proxy._exchanges.protocol import Protocol

START = "DATA (start)"  # the name of the command that announces the mail
MESSAGE = "DATA"  # the name of the exchange that carries the mail
_VERB = re.compile(rb"(?i)(EHLO|HELO|MAIL FROM|RCPT TO|DATA|BDAT|RSET|NOOP|QUIT)\b")
_REFUSAL = Refusal(b"451 4.3.0 Temporary local problem, try again later\r\n")


class Smtp(Protocol):
    def __init__(self) -> None:
        self._awaits_message = False

    @staticmethod
    def begins(data: bytes) -> bool:
        return bool(re.match(rb"(?i)(?:(?:EHLO|HELO) \S+|MAIL FROM:.*)\r\n", data))

    def read(self, data: bytes) -> Named | None:
        """The lines of a login and STARTTLS have no verb of these, and are no calls."""
        verb = found[1].decode().upper() if (found := _VERB.match(data)) else ""
        if self._awaits_message or verb == "BDAT":
            return Named(MESSAGE, "smtp", True, _REFUSAL)
        return Named(START if verb == "DATA" else verb, "smtp", False, _REFUSAL) if verb else None

    def answered(self, data: bytes) -> None:
        self._awaits_message = data.startswith(b"354") or b"\n354" in data
