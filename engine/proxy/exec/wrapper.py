"""The three processes of `exec`, from their start to their end.

Wrapper and relay talk over a pair of sockets: the wrapper sends signals to pass on, and the relay the command's status.
"""

import contextlib
import fcntl
import os
import resource
import select
import signal
import socket
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

from engine.host import under_exec
from engine.host.network import seccomp
from engine.host.process_tracking import descriptors
from engine.proxy.exec import _folders, _preloading, _trusting, relay
from engine.proxy.loop import Loop
from engine.proxy.trust import Grant
from engine.runtime.installation import ENGINE

HELP = "Runs the command so that chaosboard can inject faults into its outgoing calls without root."
BAD_INPUT, CANNOT_RUN, NOT_FOUND = 3, 126, 127
PASSED_ON = frozenset(
    signal.Signals[f"SIG{name}"]
    for name in ("HUP", "INT", "QUIT", "ABRT", "USR1", "USR2", "ALRM", "TERM", "WINCH", "PWR")
)
PASS_ON_AFTER = 0.05  # seconds in which a signal to the whole group or unit also reaches the relay
SAME_SIGNAL = 10.0  # seconds within which that counts as the same signal
FLUSH_TIMEOUT = 0.5  # seconds that the wrapper waits for the relay to deliver the command's last data
_SET_NAME, _SET_SUBREAPER = 15, 36  # for prctl
MakeLink = Callable[[Loop, seccomp.Listener, Grant | None], relay.Relay]


def main(arguments: Sequence[str], link: MakeLink = relay.Relay) -> int:
    """Runs the command under the relay that `link` makes, and ends with the command's exit status or signal."""
    try:
        hosts, arguments = _trusting.split(arguments)
    except ValueError as error:
        print(f"error: --trust: {error}", file=sys.stderr)
        return BAD_INPUT
    command = list(arguments[1:] if arguments[:1] == ["--"] else arguments)
    if not command or (arguments[0].startswith("-") and arguments[0] != "--"):
        asked = arguments[:1] in (["-h"], ["--help"])
        print(
            f"usage: {ENGINE} exec [--trust HOST]... -- COMMAND [ARGUMENT ...]\n\n{HELP}\n{_trusting.HELP}",
            _preloading.HELP,
            "\nExit codes: the same as for COMMAND, or 3 bad input, 126 not executable, 127 not found.",
            sep="\n",
            file=None if asked else sys.stderr,
        )
        return 0 if asked else BAD_INPUT
    if why := seccomp.why_not_started(command[0]):
        print(f"error: Can't run {command[0]}: {why}", file=sys.stderr)
        return CANNOT_RUN
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, PASSED_ON | {signal.SIGCHLD})
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    listener = seccomp.Listener()
    to_relay, to_wrapper = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    environ, lifeline = _original_environ(), os.pipe()
    questions = _preloading.begin(command, environ)
    grant, bundles = _trusting.begin(hosts, command, environ) if hosts else (None, None)
    folders = (bundles, questions)
    _become_subreaper(under_exec.WRAPPER)

    def run_relay() -> None:
        to_relay.close()
        _become_subreaper(under_exec.RELAY)
        _Relay(listener, to_wrapper, lifeline, grant, folders).run(
            lambda parent: _execute(command, environ, mask, parent), link
        )

    _fork(run_relay)
    to_wrapper.close()
    return _end_as(_Wrapper(listener, to_relay).run())


def _original_environ() -> dict[bytes, bytes]:
    """Returns the environment with which this process started, without what Python has added since."""
    pairs = (entry.partition(b"=") for entry in Path("/proc/self/environ").read_bytes().split(b"\0"))
    environ = {name: value for name, equals, value in pairs if name and equals}
    if environ.get(b"LISTEN_PID") == b"%d" % os.getpid():  # socket activation
        environ[b"LISTEN_PID"] = b""
    return environ


def _become_subreaper(name: str) -> None:
    seccomp.call("prctl", _SET_NAME, name.encode(), 0, 0, 0)
    seccomp.call("prctl", _SET_SUBREAPER, 1, 0, 0, 0)


def _fork(work: Callable[[], None]) -> int:
    if pid := os.fork():
        return pid
    try:
        work()
    except Exception:  # the child must never return into the code of its parent
        traceback.print_exc()
    finally:
        os._exit(CANNOT_RUN)


def _execute(
    command: list[str], environ: dict[bytes, bytes], mask: set[int | signal.Signals], parent: socket.socket
) -> None:
    """Replaces this process with the command, once the relay has taken over the listener for its connect() calls."""
    try:
        parent.send(b"%d" % seccomp.intercept_connect())
    except OSError as error:
        return _print_intercept_error(error)
    if not parent.recv(1):
        return None
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # which Python ignores
        signal.signal(number, signal.SIG_DFL)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    if environ.get(b"LISTEN_PID") == b"":
        environ[b"LISTEN_PID"] = b"%d" % os.getpid()
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    try:
        os.execvpe(command[0], command, environ)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        print(f"error: Can't run {command[0]}: {why}. Check the command.", file=sys.stderr, flush=True)
        os._exit(NOT_FOUND if isinstance(error, FileNotFoundError) else CANNOT_RUN)


def _tie_to_lifeline(command: int, lifeline: tuple[int, int]) -> None:
    """Has the kernel kill the command when wrapper and relay are both dead: nothing would answer its connect().

    Only these two hold the pipe. The end that is closed first signals the owner of the other one.
    """
    for end in lifeline:
        fcntl.fcntl(end, fcntl.F_SETOWN, command)
        fcntl.fcntl(end, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(end, fcntl.F_SETFL, os.O_ASYNC)


def _print_intercept_error(error: OSError) -> None:
    print(f"error: Can't intercept connections: {seccomp.explain(error)}", file=sys.stderr, flush=True)


def _catch_signals() -> int:
    """Catches the signals that are passed on, and returns a pipe in which their numbers arrive."""
    outlet, inlet = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(inlet, warn_on_full_buffer=False)
    for number in (*PASSED_ON, signal.SIGCHLD):
        signal.signal(number, lambda *_: None)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    return outlet


def _read_caught_signals(outlet: int) -> list[int]:
    try:
        return [number for number in os.read(outlet, 4096) if number != signal.SIGCHLD]
    except BlockingIOError:
        return []


def _reap(command: int) -> tuple[int | None, bool]:
    """Reaps ended children. Returns the command's status if it is among them, and whether a child is left."""
    found = None
    try:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            found = ended[1] if ended[0] == command else found
    except ChildProcessError:
        return found, False
    return found, True


def _release_files(*files: int) -> None:
    """Points the standard files `files` at /dev/null, and closes all inherited ones, which only the command is to hold."""
    with open(os.devnull, "r+b") as nothing:
        for file in files:
            os.dup2(nothing.fileno(), file)
    for file in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):  # the listing's own
            if file > 2 and os.get_inheritable(file):
                os.close(file)


def _send_signal(pidfd: int, number: int) -> None:
    with contextlib.suppress(OSError):
        descriptors.send_signal(pidfd, number)


def _end_as(status: int) -> int:
    """Kills this process with the signal that ended the command, or else returns the exit code to use."""
    code = os.waitstatus_to_exitcode(status)
    if code < 0:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        if -code != signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    return code if code >= 0 else 128 - code  # the first process of a container is not ended by a signal


class _Wrapper:
    def __init__(self, listener: seccomp.Listener, to_relay: socket.socket) -> None:
        self._listener = listener
        self._relay = to_relay

    def run(self) -> int:
        """Passes signals on to the relay until the command ends, and returns its wait status."""
        message, files, _, _ = socket.recv_fds(self._relay, 32, 2)
        if not files:
            return CANNOT_RUN << 8
        self._listener.file, pidfd = files
        for file in files:
            os.set_inheritable(file, False)
        signals = _catch_signals()
        _release_files(0, 1)
        with contextlib.suppress(ConnectionError):
            while self._relay.fileno() not in select.select([self._relay.fileno(), signals], [], [])[0]:
                numbers = _read_caught_signals(signals)
                time.sleep(PASS_ON_AFTER)  # nothing tells whether a signal is on its way to the others
                for number in numbers:
                    self._relay.send(bytes([number]))
        with contextlib.suppress(ConnectionError):
            if status := self._relay.recv(32):
                select.select([self._relay], [], [], FLUSH_TIMEOUT)
                return int(status)
        return self._replace_dead_relay(int(message), pidfd, signals)

    def _replace_dead_relay(self, command: int, pidfd: int, signals: int) -> int:
        """Lets connections go direct and passes signals on after the relay has died. Returns the command's wait status."""
        listener = self._listener
        listener.answer(listener.last())
        poll = select.poll()
        poll.register(signals, select.POLLIN)
        poll.register(listener.file, select.POLLIN)
        while (reaped := _reap(command)) == (None, True):
            if dict(poll.poll()).get(listener.file, 0) & select.POLLIN and (connect := listener.receive()):
                listener.answer(connect)
            for number in _read_caught_signals(signals):
                _send_signal(pidfd, number)
        return signal.SIGKILL if reaped[0] is None else reaped[0]


class _Relay:
    """The relay's process. It lives as long as the command or a descendant does, also after the wrapper."""

    def __init__(
        self,
        listener: seccomp.Listener,
        to_wrapper: socket.socket,
        lifeline: tuple[int, int],
        grant: Grant | None,
        folders: Sequence[Path | None],
    ) -> None:
        self._grant, self._folders = grant, folders
        self._listener = listener
        self._lifeline = lifeline
        self._wrapper = to_wrapper
        self._heard: dict[int, float] = {}  # when each signal came here, in monotonic seconds

    def run(self, execute: Callable[[socket.socket], None], link: MakeLink) -> None:
        to_command, to_relay = socket.socketpair()

        def run_command() -> None:
            to_command.close()
            execute(to_relay)

        self._command = _fork(run_command)
        to_relay.close()
        if not (number := to_command.recv(32)):
            return
        try:
            self._pidfd = descriptors.of_process(self._command)
            self._listener.file = seccomp.copy_file(self._pidfd, int(number))
        except OSError as error:
            return _print_intercept_error(error)
        _tie_to_lifeline(self._command, self._lifeline)
        loop = Loop()
        self._link = link(loop, self._listener, self._grant)
        socket.send_fds(self._wrapper, [b"%d" % self._command], [self._listener.file, self._pidfd])
        self._signals = _catch_signals()
        loop.watch(self._signals, lambda mask: self._handle_signals(), select.EPOLLIN)
        loop.watch(self._wrapper.fileno(), lambda mask: self._forward_signal(loop), select.EPOLLIN)
        with to_command:
            to_command.send(b"1")
        _release_files(0, 1)
        return loop.run()

    def _handle_signals(self) -> None:
        self._heard |= dict.fromkeys(_read_caught_signals(self._signals), time.monotonic())
        status, children = _reap(self._command)
        if status is not None:
            _release_files(2)
            with contextlib.suppress(OSError):
                self._wrapper.send(b"%d" % status)
        if not children:
            _folders.remove(*self._folders)
            self._link.when_delivered(_exit)

    def _forward_signal(self, loop: Loop) -> None:
        """Forwards a signal from the wrapper to the command, unless it also came here: then it went to the whole group or
        unit.
        """
        message = b""
        with contextlib.suppress(ConnectionError):
            message = self._wrapper.recv(1)
        if not message:  # only SIGKILL ends the wrapper before the command
            loop.forget(self._wrapper.fileno())
            return _send_signal(self._pidfd, signal.SIGKILL)
        self._handle_signals()
        with contextlib.suppress(ProcessLookupError):
            heard = self._heard.pop(message[0], -SAME_SIGNAL)
            if time.monotonic() - heard > SAME_SIGNAL or os.getpgid(self._command) != os.getpgrp():
                _send_signal(self._pidfd, message[0])
        return None


def _exit() -> NoReturn:
    os._exit(0)
