"""One way to check a node, for the prober, the monitor and the connection test."""

import asyncio
import socket
import time
from contextlib import suppress

from engine import kinds
from engine.errors import EngineError, Refused
from engine.probes import ODD_ANSWER, Probe, Reading, Session, unanswered, untested_reading
from engine.records.causes import Cause, cause_of
from engine.records.samples import Status
from engine.runtime import extras
from engine.target import UDP, WORKER, Node
from engine.wire import (
    NO_TLS,
    WANTS_CERTIFICATE,
    WANTS_LOGIN,
    WANTS_TLS,
    WRONG_PASSWORD,
    Diagnosis,
    NotConnected,
    WireError,
    diagnosis,
    reach,
    reason,
)
from engine.wire.dial import Handshake, is_address, try_tls

ODD = "an odd answer: is it a service of this kind?"
HANDSHAKE_TIMEOUT = 1.0  # seconds, for a node that should not speak TLS
HANDSHAKE_INTERVAL = 60.0  # seconds for which its result is used


class CheckedSession(Session):
    """The session of a probe, which also names the setting of the connection that is wrong.

    If a node closes connections or stays silent, a TLS handshake on another connection shows whether it wants TLS.
    `in_run` omits that once the node has answered well: a fault is the cause then. The caller cancels a check after
    `timeout` seconds, and passes the reading for that through `explain`.
    """

    def __init__(self, probe: Probe, node: Node, timeout: float, *, in_run: bool = False) -> None:
        self._probe, self._node, self._timeout, self._in_run = probe, node, timeout, in_run
        self.session: Session | None = None  # the probe's own
        self._connects = probe.connects and not node.portless
        self._permitted = False
        self.worked = self._works = False  # at any time, and in the last check
        self._handshake: asyncio.Task[Handshake] | None = None
        self._handshake_at = 0.0

    def open(self) -> Session:
        """Returns the probe's session, opened once. Raises EngineError if a secret or port is missing."""
        if self._node.portless and self._probe.needs_port:
            raise Refused(f"{self._node.name} has no port to check.", f"Use the probe {WORKER}.")
        if not self.session:
            self.session = self._probe.session(self._node)
            extras.preload(self._probe.libraries)
        return self.session

    async def look(self) -> Reading:
        """Checks the node, and turns errors into readings. If TLS may be set wrongly, it also tries a handshake."""
        start = time.monotonic()
        timer = None
        if not self._works and self._may_have_wrong_tls():
            timer = asyncio.get_running_loop().call_later(self._timeout * 0.4, self._try_tls, start)
        try:
            if self._connects and not self._permitted:
                await self._check_address_allowed()
            reading = await self.open().look()
        except reach.Forbidden as error:
            reading = Reading(False, str(error.strerror), Status.CONNECTION)
        except OSError as error:
            reading = unanswered(NotConnected(reason(error)))
        except WireError as error:
            reading = unanswered(error)
        except extras.Missing as error:
            return untested_reading(str(error).rstrip("."))
        except EngineError as error:
            reading = Reading(False, str(error))
        except ODD_ANSWER:
            reading = Reading(False, ODD)
        finally:
            if timer:
                timer.cancel()
        if reading.ok:
            if not self._works:
                self.worked = self._works = True
                self._forget_handshake()
            return reading
        if _was_closed(reading) and self._may_have_wrong_tls():
            left = start + self._timeout * 0.9 - time.monotonic()
            await asyncio.wait([self._try_tls(start)], timeout=max(left, 0))
        return self.explain(reading)

    def explain(self, reading: Reading) -> Reading:
        """Rewords a failed reading so that it names the wrong setting, such as the password or TLS."""
        self._works = False
        if not self._connects:
            return self.session.explain(reading) if self.session else reading
        connection, error = self._node.connection, diagnosis(reading.error)
        if error.field == WANTS_LOGIN.field and (connection.user or connection.token):
            text, summary = (part.replace(WANTS_LOGIN, WRONG_PASSWORD) for part in (error, error.summary))
            return reading._replace(error=Diagnosis(text, WRONG_PASSWORD.field, summary))
        task, late = self._handshake, reading.why is Status.TIMEOUT
        if not task or not task.done() or task.cancelled() or not (late or _was_closed(reading)):
            return reading
        found = task.result()
        if not connection.tls and found is Handshake.DONE:
            return Reading(False, WANTS_TLS, Status.BAD if late else reading.why)
        if found is Handshake.NO_CONNECTION:
            return reading
        if not connection.tls or (late and found is Handshake.DONE):
            return reading._replace(error=Diagnosis(error, "timeout")) if late else reading
        if found is Handshake.REFUSED:
            return reading._replace(error=NO_TLS)
        if found is Handshake.SILENCE:
            return reading._replace(error=NO_TLS.within(f"{error}; perhaps "))
        if not connection.certificate:
            return reading._replace(error=WANTS_CERTIFICATE.within(f"{error}; perhaps "))
        return reading

    def sampled_at(self) -> int | None:
        return self.session.sampled_at() if self.session else None

    def _may_have_wrong_tls(self) -> bool:
        """Returns whether the connection's TLS setting may be wrong. It is not if the node has answered over TLS."""
        if not self._connects or self._node.upstream.startswith(UDP):
            return False
        if kinds.facts_of(self._node.kind).ban:  # it would count the attempt as a broken handshake
            return False
        return not self.worked or not (self._in_run or self._node.connection.tls)

    def _try_tls(self, check_began: float) -> "asyncio.Task[Handshake]":
        """Starts a test handshake, unless there is a recent one, and returns its task.

        A node that should speak TLS gets most of the check's time: on a busy host, a short silence proves nothing.
        """
        now = time.monotonic()
        if self._handshake is None or now - self._handshake_at > HANDSHAKE_INTERVAL:
            if self._node.connection.tls:
                seconds = max(check_began + self._timeout * 0.8 - now, self._timeout * 0.4)
            else:
                seconds = min(HANDSHAKE_TIMEOUT, self._timeout * 0.4)
            self._handshake = asyncio.create_task(try_tls(self._node.host, self._node.port, seconds))
            self._handshake_at = now
        return self._handshake

    def _forget_handshake(self) -> None:
        if self._handshake:
            self._handshake.cancel()
        self._handshake = None

    async def _check_address_allowed(self) -> None:
        """Raises reach.Forbidden for a forbidden address, since third-party clients don't check that."""
        host, port = self._node.host, self._node.port
        if self._node.absent:
            await reach.resolve(host, port)  # raises; such a client would quote our placeholder for the host
        elif is_address(host):
            reach.check(host, port)
        else:
            with suppress(socket.gaierror):  # the probe will say so
                await reach.resolve(host, port)
        self._permitted = True

    async def close(self) -> None:
        """Closes the connections. A later check opens new ones."""
        if self._handshake and not self._handshake.done():
            self._forget_handshake()
        session, self.session, self._permitted = self.session, None, False
        if session:
            await session.close()


def _was_closed(reading: Reading) -> bool:
    """Returns whether the node ended the connection. Many client libraries tell that only in words."""
    if reading.why is not Status.CONNECTION:
        return False
    if (cause := cause_of(reading.error)) is not Cause.OTHER:
        return cause in (Cause.CLOSED, Cause.RESET)
    return "reset" in reading.error or "closed" in reading.error
