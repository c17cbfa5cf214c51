"""The engine in a container of a pod: JSON lines over the websocket of an exec, which is kept open."""

import contextlib
import itertools
import json
import os
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future

from engine.drivers import Message, RemoteAnswer
from engine.drivers.kubernetes.answers import Place
from engine.drivers.kubernetes.api import Api
from engine.drivers.kubernetes.exec import MAX_OUTPUT, open_session
from engine.errors import EngineError, Unreachable

STDIN, STDOUT, STDERR = b"\0", b"\1", b"\2"  # the first byte of a message names its channel
RENEW_TIMEOUT = 5.0  # seconds after which a silent connection is replaced; a third of the lease


class Line:
    """Exchanges JSON messages with the engine in a pod. Any number of threads may ask at once."""

    def __init__(self, api: Api, pod: Place, container: str, command: Sequence[str]) -> None:
        at = {"namespace": pod.namespace, "pod": pod.name, "container": container}
        self._socket = open_session(api, at, command, stdin=True).sock
        self._socket.settimeout(None)
        self._broke = f"The connection to pod {pod.name} broke."
        self._last_words = ""  # of the program or of Kubernetes
        self._numbers = itertools.count()
        self._waiting: dict[int, Future[RemoteAnswer | None]] = {}
        self.open = True
        threading.Thread(target=self._dispatch_answers, name=f"pod {pod.name}", daemon=True).start()

    def ask(self, message: Message, seconds: float) -> RemoteAnswer:
        """Sends a message and returns its answer. Raises Unreachable and drops the connection on timeout."""
        from websocket import WebSocketException

        n = next(self._numbers)
        self._waiting[n] = Future()
        try:
            self._socket.send_binary(STDIN + f"{json.dumps({**message, 'n': n})}\n".encode())
            answer = self._waiting[n].result(seconds)
        except (OSError, WebSocketException):
            answer = None
        finally:
            del self._waiting[n]
        if answer is None:
            self.open = False
            raise Unreachable(self._broke, self._last_words)
        return answer

    def _dispatch_answers(self) -> None:
        from websocket import WebSocketException

        rest = b""
        with contextlib.suppress(OSError, ValueError, WebSocketException):
            while data := self._socket.recv():
                if data[:1] == STDOUT:
                    *complete, rest = (rest + data[1:]).split(b"\n")
                    for answer in map(json.loads, complete):
                        if waiting := self._waiting.get(answer.pop("n")):
                            waiting.set_result(answer)
                elif (words := data[1:].decode(errors="replace").strip()) and (
                    data[:1] == STDERR or not self._last_words
                ):
                    self._last_words = f"`{words.splitlines()[-1][:MAX_OUTPUT]}`"
        self.open = False
        self._socket.shutdown()
        for waiting in list(self._waiting.values()):
            if not waiting.done():
                waiting.set_result(None)


_lines: dict[str, Line] = {}
_telling: set[tuple[str, str]] = set()
os.register_at_fork(after_in_child=_lines.clear)


def get_or_open(key: str, start: Callable[[], Line]) -> Line:
    """Returns the open connection cached under `key`, or opens one with `start`."""
    for broken in [name for name, line in list(_lines.items()) if not line.open]:
        _lines.pop(broken, None)
    return _lines.get(key) or _lines.setdefault(key, start())


def send_in_background(key: str, line: Callable[[], Line], message: Message) -> None:
    """Sends a message from a thread, as connecting is slow. Skips it if the same one is under way."""

    def send() -> None:
        with contextlib.suppress(EngineError):
            line().ask(message, RENEW_TIMEOUT)
        _telling.discard(under_way)

    if (under_way := (key, repr(message))) not in _telling:
        _telling.add(under_way)
        threading.Thread(target=send, daemon=True).start()
