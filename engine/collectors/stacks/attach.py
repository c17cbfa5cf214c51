"""A program that prints the threads of a JVM. It needs only the standard library.

It becomes the JVM's user first: older JVMs answer no other, and the JVM's /tmp is then touched without our rights.
"""

import ctypes
import os
import signal
import socket
import struct
import sys
import time
from contextlib import suppress

NO_SIGNAL, NO_FOLDER, NO_RIGHTS, NO_ANSWER = range(3, 7)  # exit statuses
PIDFD_SEND_SIGNAL = 424  # some builds of Python lack the function for this system call


def main(
    pid: int, inner_pid: int, user: int, group: int, folder: int, process: int, timeout: int, limit: int
) -> None:
    """Prints the threads of a JVM through its attach socket, as the JVM's user.

    `folder` is a descriptor of the JVM's /tmp. `process` is its pidfd, or -1 if it must get no signal.
    """
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(NO_ANSWER))
    signal.alarm(timeout)
    os.fchdir(folder)
    if (user, group) != (os.geteuid(), os.getegid()):
        os.setgroups([])
        os.setgid(group)
        os.setuid(user)
    address = f".java_pid{inner_pid}"
    if (dump := _jcmd(pid, address, "Thread.print", limit)) is None:
        if process < 0:
            sys.exit(NO_SIGNAL)
        trigger = (
            f".attach_pid{inner_pid}"  # without this file, SIGQUIT prints the threads to the JVM's output
        )
        try:
            os.close(os.open(trigger, os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600))
        except OSError:
            sys.exit(NO_FOLDER)
        try:
            call = map(ctypes.c_long, (PIDFD_SEND_SIGNAL, process, signal.SIGQUIT, 0, 0))
            if ctypes.CDLL(None, use_errno=True).syscall(*call) < 0:
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
            while (dump := _jcmd(pid, address, "Thread.print", limit)) is None:
                time.sleep(0.02)  # the JVM does not announce its socket
        finally:
            os.unlink(trigger)
    if b"ForkJoinPool-" in dump or b'-Poller"' in dump:
        dump += b"\n\n" + _virtual_threads(pid, address, limit)
    sys.stdout.buffer.write(dump)


def _virtual_threads(pid: int, address: str, limit: int) -> bytes:
    """Returns the JVM's virtual threads, which only a dump to a file has, or nothing before Java 21."""
    name = f".chaosboard-threads-{os.urandom(8).hex()}"
    try:
        _jcmd(pid, address, f"Thread.dump_to_file /tmp/{name}", limit)
        with open(os.open(name, os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            return file.read(limit)
    except OSError:
        return b""
    finally:
        with suppress(OSError):
            os.unlink(name)


def _jcmd(pid: int, address: str, command: str, limit: int) -> bytes | None:
    """Sends a command to the JVM's attach socket and returns the output, or None while it doesn't listen.

    A link is not followed, since it could lead out of a container.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            file = os.open(address, os.O_PATH | os.O_NOFOLLOW)
            try:
                connection.connect(f"/proc/self/fd/{file}")
            finally:
                os.close(file)
        except (FileNotFoundError, ConnectionRefusedError):
            return None
        if struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0] != pid:
            sys.exit(NO_ANSWER)
        connection.sendall(f"1\0jcmd\0{command}\0\0\0".encode())  # version, operation and three arguments
        return connection.makefile("rb").read(limit)


if __name__ == "__main__":
    try:
        main(*map(int, sys.argv[1:]))
    except PermissionError:
        sys.exit(NO_RIGHTS)
