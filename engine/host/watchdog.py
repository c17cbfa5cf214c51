"""A timer of the kernel that kills this process, also while it is stopped or deadlocked: timer_create(2)."""

import ctypes
import os
import signal
import struct
import time

_SIGEV_SIGNAL = 0


class Watchdog:
    """Kills this process unless it is fed in time. It does nothing before the first `feed`. Raises OSError."""

    def __init__(self) -> None:
        self._library = ctypes.CDLL(None, use_errno=True)
        if not hasattr(self._library, "timer_create"):  # before glibc 2.34
            self._library = ctypes.CDLL("librt.so.1", use_errno=True)
        self._timer = ctypes.c_void_p()
        event = struct.pack("Pii", 0, signal.SIGKILL, _SIGEV_SIGNAL).ljust(64, b"\0")
        if self._library.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(self._timer)):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    def feed(self, seconds: int) -> None:
        """Restarts the timer: the kernel kills this process unless it is fed again within `seconds`."""
        self._library.timer_settime(self._timer, 0, struct.pack("llll", 0, 0, seconds, 0), None)
