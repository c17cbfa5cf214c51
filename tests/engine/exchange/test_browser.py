"""A recording has all that a replay needs, and what `record` lacks is named."""

import base64
import sys
from pathlib import Path

import pytest
from playwright.sync_api import Page

from engine.errors import EngineError
from engine.exchange import browser
from tests.support.programs.recordings import notes_server, save_a_note

PICTURE = b"\x89PNG\r\n\xff\x00 not a text"


@pytest.mark.slow
@pytest.mark.browser
def test_a_recording_has_pages_redirects_cookies_and_uploaded_files(tmp_path: Path) -> None:
    (tmp_path / "a.png").write_bytes(PICTURE)

    def act(page: Page) -> None:
        save_a_note(page)
        page.get_by_text("Refresh").click()
        page.wait_for_url("**/notes?t=t-1")
        page.set_input_files("[name=picture]", tmp_path / "a.png")
        page.get_by_text("Upload").click()
        page.get_by_text("Uploaded").wait_for()

    with notes_server() as url:
        entries = browser.record(url, act)["log"]["entries"]
    by_line = {f"{e['request']['method']} /{e['request']['url'].removeprefix(url)}": e for e in entries}
    assert list(by_line) == [
        *("GET /", "GET /login", "POST /login", "GET /notes", "POST /notes"),
        *("GET /ticket", "GET /notes?t=t-1", "POST /files"),
    ]
    login = by_line["POST /login"]
    assert (login["response"]["status"], login["response"]["redirectURL"]) == (303, "/notes")
    assert "Set-Cookie" in [header["name"] for header in login["response"]["headers"]]
    assert "Cookie" not in [header["name"] for header in login["request"]["headers"]]
    assert "<p>Buy milk</p>" in by_line["GET /notes"]["response"]["content"]["text"]
    assert by_line["GET /ticket"]["response"]["content"]["text"] == '{"ticket": "t-1"}'
    assert PICTURE in base64.b64decode(by_line["POST /files"]["request"]["postData"]["text"])


@pytest.mark.slow
def test_without_the_extra_the_install_command_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "playwright", None)
    monkeypatch.setenv(browser.SETTING, sys.executable)
    monkeypatch.setenv("DISPLAY", ":0")
    with pytest.raises(EngineError, match=r"extra `record`.* install .*playwright>="):
        browser.record("http://127.0.0.1:1/")


@pytest.mark.parametrize(
    ("environment", "message"),
    [
        ({"PATH": ""}, "Chromium is not installed"),
        ({browser.SETTING: "/no/chrome"}, "Can't run /no/chrome"),
        ({browser.SETTING: sys.executable, "DISPLAY": "", "WAYLAND_DISPLAY": ""}, "no display.*--from FILE"),
    ],
)
def test_a_missing_browser_or_display_is_named(
    environment: dict[str, str], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    with pytest.raises(EngineError, match=message):
        browser.record("http://127.0.0.1:1/")
