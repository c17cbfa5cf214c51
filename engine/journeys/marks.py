"""Marks: the word by which the effects of one pass are found, such as `cb1f04a9c20000989680`."""

import re
import secrets
from dataclasses import dataclass
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from engine.runtime.clock import now_ns
from engine.secrets import CARD_ISSUER

FIRST_INTEGER = 3 * 10**15  # above the time in microseconds; JavaScript is exact up to three times as much
MAX_NUMBER = 16**10
ANY_MARK = re.compile(r"cb[0-9a-f]{18}")  # of any run
Whole = TypeVar("Whole", int, NDArray[np.int64])


@dataclass(frozen=True)
class Marks:
    """Those of one journey in one run: a random prefix, and the number of the pass in ten hexadecimal digits.

    The number is the time at which the pass was due, in microseconds from `origin` (monotonic ns).
    """

    prefix: str
    origin: int

    @classmethod
    def new(cls) -> "Marks":
        """Creates marks with a random prefix. Its integers never begin like card numbers, which logs would mask."""
        while True:
            marks = cls(f"cb{secrets.token_hex(4)}", now_ns())
            if not CARD_ISSUER.match(str(as_integer(marks.mark(0)))):
                return marks

    def number(self, due: Whole) -> Whole:
        return (due - self.origin) // 1000

    def due(self, number: Whole) -> Whole:
        return self.origin + number * 1000

    def mark(self, number: int) -> str:
        return f"{self.prefix}{number:010x}"

    def next(self) -> str:
        """Returns the mark of a pass that is due now."""
        return self.mark(self.number(now_ns()))

    def numbers_in(self, entry: str, *, integers: bool = False) -> set[int]:
        """Returns the passes whose marks the text has, in upper or lower case, or also as `integers`."""
        found = {int(digits, 16) for digits in re.findall(f"(?i){self.prefix}([0-9a-f]{{10}})", entry)}
        if integers:
            first = as_integer(self.mark(0))
            numbers = (int(digits) - first for digits in re.findall(r"(?<!\d)\d{16}(?!\d)", entry))
            found.update(number for number in numbers if 0 <= number < MAX_NUMBER)
        return found


def as_integer(mark: str) -> int:
    """Returns the mark as 16 decimal digits, for applications that take no text."""
    return FIRST_INTEGER + int(mark[2:10], 16) * 10**6 + int(mark[10:], 16)
