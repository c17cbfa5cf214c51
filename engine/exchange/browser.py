"""Records what a person does in Chromium, as a HAR document. It needs the extra `record`."""

import os
import re
import shutil
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from engine.errors import EngineError, Refused, Unreachable
from engine.exchange._browser_log import Log
from engine.formats.json_object import Json
from engine.runtime import extras

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page, Playwright

SETTING = "CHAOSBOARD_BROWSER"
PROGRAMS = (
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
    "chrome",
    "microsoft-edge",
)
FLAGS = ("--disable-background-networking", "--disable-component-update", "--no-pings")
QUIET = 0.5  # seconds without a request that end a scripted recording
MAX_SETTLING = 10.0  # seconds, for a page that is never quiet


def record(url: str, act: "Callable[[Page], object] | None" = None) -> Json:
    """Opens `url` in a new profile, and records until the last window is closed or Ctrl-C is pressed.

    With `act`, no window is shown: it gets the Playwright page, and the recording ends when it returns.
    The result has passwords in clear text, and is not written to disk. Raises EngineError.
    """
    program = find(headless=act is not None)
    from playwright.sync_api import Error, sync_playwright

    with _interruption(catch=act is None) as interrupted, sync_playwright() as playwright:
        browser = _launch(playwright, program, headless=act is not None)
        try:
            context = browser.new_context(no_viewport=act is None, accept_downloads=False)
            log = Log(browser, context)
            page = context.new_page()
            _open(page, url, attended=act is None)
            if act:
                act(page)
            last = time.monotonic() + MAX_SETTLING
            while browser.is_connected() and context.pages and not interrupted.is_set():
                with suppress(Error):  # the window was closed meanwhile
                    context.pages[0].wait_for_timeout(100)
                if act and (log.quiet_for() > QUIET or time.monotonic() > last):
                    break
        finally:
            with suppress(Error):
                browser.close()
    return log.document()


def find(*, headless: bool = False) -> str:
    """Returns the browser's path. Raises Refused without the extra, a browser, or a display for its window."""
    chosen = os.environ.get(SETTING)
    names = [chosen] if chosen else [*["chromium-headless-shell"] * headless, *PROGRAMS]
    program = next(filter(None, map(shutil.which, names)), None)
    if chosen and not program:
        raise Refused(
            f"Can't run {chosen}, which {SETTING} names.", "Set it to the path of Chromium or Chrome."
        )
    if not program:
        raise Refused("Chromium is not installed.", f"Install it, or set {SETTING} to the path of Chrome.")
    if not (headless or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")):
        raise Refused(
            "Can't open a browser: no display.",
            "Save a HAR file in your own browser, and use `chaosboard init URL --from FILE`.",
        )
    extras.require("record")  # last: without a browser, its download would be of no use
    return program


def _launch(playwright: "Playwright", program: str, *, headless: bool) -> "Browser":
    from playwright.sync_api import Error

    try:
        return playwright.chromium.launch(
            executable_path=program,
            headless=headless,
            args=FLAGS,
            chromium_sandbox=os.geteuid() != 0,  # Chromium has none for root
            handle_sigint=False,
        )
    except Error as error:
        if re.search("X ?server|DISPLAY", error.message, re.IGNORECASE):
            cause, remedy = (
                "the display can't be opened",
                "Check DISPLAY. If you use sudo, also pass XAUTHORITY through.",
            )
        elif re.search("sandboxing failed|no usable sandbox", error.message, re.IGNORECASE):
            cause, remedy = "its sandbox is not available", "Install your distribution's package of Chromium."
        else:
            cause, remedy = f"`{error.message.splitlines()[0]}`", f"Set {SETTING} to another Chromium."
        raise EngineError(f"Can't start {program}: {cause}.", remedy) from None


def _open(page: "Page", url: str, *, attended: bool) -> None:
    from playwright.sync_api import Error

    try:
        page.goto(url, wait_until="commit" if attended else "load", timeout=120_000)
    except Error as error:
        cause = found[0] if (found := re.search(r"ERR_\w+", error.message)) else "no answer"
        # A person can accept a certificate or enter a login in the window.
        if not page.is_closed() and not (attended and re.search("CERT|AUTH", cause)):
            raise Unreachable(f"Can't open {url}: {cause}.", "Start the application and try again.") from None


@contextmanager
def _interruption(*, catch: bool) -> Iterator[threading.Event]:
    """Yields an event that Ctrl-C sets, since Playwright can't close its browser after a KeyboardInterrupt."""
    interrupted = threading.Event()
    if not catch or threading.current_thread() is not threading.main_thread():
        yield interrupted
        return
    before = signal.signal(signal.SIGINT, lambda *_: interrupted.set())
    try:
        yield interrupted
    finally:
        signal.signal(signal.SIGINT, before)
