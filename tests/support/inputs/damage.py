"""Files with random damage, for the property tests of readers."""

import random
import re

WORD = re.compile(rb'"[^"\n]*"|[\w.:%/-]+')
ODD = (
    *b'nil null true -1 0 1.5 1e999 1e308h 1/0 [] {} [[]] [1] "" "x" :x \\ud800 "\\ud800" #_ *a &a !!bool ~ 1:2'.split(),
    *(
        b"9" * 19,
        b"-" + b"9" * 19,
        b"9" * 5000,
        b"[" * 2000,
        b'{"a": 1}',
        b"{:a 1}",
        b"\xff",
        b"\0",
        b"\n",
        b" ",
    ),
)


def damaged(data: bytes, dice: random.Random) -> bytes:
    """With one to three changes: of a word, a byte, a line, or the end."""
    for _ in range(dice.randint(1, 3)):
        at = dice.randrange(len(data) + 1)
        words = list(WORD.finditer(data))
        lines = data.splitlines(keepends=True)
        how = dice.random()
        if how < 0.6 and words:
            word = dice.choice(words)
            other = dice.choice(ODD) if how < 0.45 else dice.choice(words)[0]
            data = data[: word.start()] + other + data[word.end() :]
        elif how < 0.8:
            data = data[:at] + dice.randbytes(dice.randint(0, 1)) + data[at + 1 :]
        elif how < 0.95 and lines:
            lines[dice.randrange(len(lines))] = dice.choice((b"", dice.choice(lines)))
            data = b"".join(lines)
        else:
            data = data[:at]
    return data
