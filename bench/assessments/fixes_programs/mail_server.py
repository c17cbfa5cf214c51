"""Accepts and discards all mail."""

import signal
import sys

from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Sink

Controller(Sink(), hostname="127.0.0.1", port=int(sys.argv[1])).start()
signal.pause()
