"""Checks the value of an option, and converts it for the library that the test clients use."""

import re
from collections.abc import Callable, Mapping

# Returns the value under the new name, or None if the option has no equal. Raises ValueError with what to use.
Convert = Callable[[str], str | None]

YES_NO = dict.fromkeys(("true", "yes", "on", "1"), "true") | dict.fromkeys(
    ("false", "no", "off", "0"), "false"
)


def one_of(values: Mapping[str, str | None]) -> Convert:
    """Returns a converter that translates the keys of `values` in any case, and refuses all else."""

    def convert(value: str) -> str | None:
        for known, translated in values.items():
            if known.lower() == value.lower():
                return translated
        raise ValueError(f"one of {', '.join(values)}")

    return convert


def switch(on: str | None = "true", off: str | None = "false") -> Convert:
    """Returns a converter that turns yes or no, in any usual spelling, into `on` or `off`."""

    def convert(value: str) -> str | None:
        if value.lower() not in YES_NO:
            raise ValueError("true or false")
        return on if YES_NO[value.lower()] == "true" else off

    return convert


def pattern_checker(pattern: str, wanted: str) -> Convert:
    """Returns a converter that keeps a value which matches the pattern, and else raises ValueError(wanted)."""

    def convert(value: str) -> str:
        if not re.fullmatch(pattern, value, re.ASCII):
            raise ValueError(wanted)
        return value

    return convert


def identity_mapping(*values: str) -> dict[str, str]:
    return {value: value for value in values}


whole = pattern_checker(r"\d{1,10}", "a whole number")
seconds = pattern_checker(r"\d{1,8}(\.\d+)?", "a number of seconds")
