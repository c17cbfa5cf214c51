"""What the bench knows about each application."""

from collections.abc import Callable
from dataclasses import dataclass

from playwright.sync_api import Page

from bench.applications._stack import Stack

PASSWORD = "tide-and-lantern-73"  # of logins that exist only in the namespace of a stack


@dataclass(frozen=True)
class Application:
    """`up` starts it and returns its version. A user either browses it, or pastes the commands that `paste` has run.

    The truth: `calls` has the port of each server behind `url`, or its program if it has none.
    `count` asks the store how many things were created.
    """

    name: str
    url: str
    calls: tuple[str, ...]
    up: Callable[[Stack], str]
    count: Callable[[Stack], int]
    browse: Callable[[Page], None] | None = None
    paste: Callable[[Stack], list[str]] | None = None
