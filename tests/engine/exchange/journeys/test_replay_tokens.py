"""A value that came from an earlier answer is kept, whatever its name."""

import base64
from itertools import product
from typing import Any

import pytest

from tests.engine.exchange.journeys.replaying import BOTH, assert_proved, prove
from tests.engine.exchange.journeys.sites import (
    PASSWORD,
    REFUSED,
    TYPED,
    Ask,
    Browser,
    Site,
    form,
    page,
    redirect,
    token,
)
from tests.engine.journeys.application import Answer


def log_in(site: Site, browser: Browser) -> None:
    site.on("POST /login")(lambda ask: ask.session.update(user="anna", seal=token()) or {"name": "anna"})
    browser.fetch("POST", "/login", json={"user": "anna", "password": PASSWORD})


@pytest.mark.slow
@BOTH
@pytest.mark.parametrize("place", ["hidden field", "action", "name of a field"])
async def test_a_token_of_a_form_is_good_once(site: Site, browser: Browser, kind: str, place: str) -> None:
    @site.on("GET /new")
    def show(ask: Ask) -> str:
        given = site.issue()
        hidden = {"hidden field": {"fk": given}, "name of a field": {given: "1"}}.get(place)
        return page("New", form("/notes" if hidden else f"/notes?fk={given}", "title", hidden=hidden))

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        sent = site.sessions.keys() & {*ask.form, *ask.form.values(), *ask.query.values()}
        return site.create(ask.form["title"]) if sent and site.sessions.pop(sent.pop()) == {} else REFUSED

    browser.open("/new")
    browser.submit({"title": TYPED})
    await assert_proved(site, browser.copy(kind))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "kind"),
    [
        *product(("meta", "script", "attribute", "cookie", "header", "json"), ("har", "curl")),
        ("cookie", "sanitized"),
    ],
)
async def test_a_script_copies_a_token_into_a_header(
    site: Site, browser: Browser, kind: str, place: str
) -> None:
    @site.on("GET /app")
    def show(ask: Ask) -> Answer:
        seal = ask.session["seal"]
        ask.set_cookies |= {"gate": seal} if place == "cookie" else {}
        head = {
            "meta": f'<meta content="{seal}" name="gate">',
            "script": f"<script>window.app = {{build: 'c0ffee1234567890abcd', gate: '{seal}'}}</script>",
            "attribute": f'<link data-gate="{seal}">',
        }.get(place, "")
        body = {"config": {"gate": seal}} if place == "json" else page("App", "", head)
        return Answer(200, body, (("Gate", seal),) * (place == "header"))

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        return (
            site.create(ask.json["title"]) if ask.headers["X-Guard"] == ask.session.get("seal") else REFUSED
        )

    log_in(site, browser)
    browser.open("/app")
    seal = site.sessions[browser.cookie("sid")]["seal"]
    browser.fetch("POST", "/notes", json={"title": TYPED}, headers={"X-Guard": seal})
    await assert_proved(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
async def test_a_session_has_one_token_at_a_time_on_the_page_after_its_login(
    site: Site, browser: Browser, kind: str
) -> None:
    site.on("GET /login")(lambda ask: page("Log in", form("/login", "user", "password password")))
    site.on("POST /login")(lambda ask: ask.session.update(user="anna") or redirect("/"))

    @site.on("GET /")
    def show(ask: Ask) -> str:
        ask.session["ticket"] = token()
        return page("Notes", form("/notes", "title", hidden={"ticket": ask.session["ticket"]}))

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        is_valid = "user" in ask.session and ask.form["ticket"] == ask.session.pop("ticket", None)
        return site.create(ask.form["title"]) if is_valid else REFUSED

    browser.open("/login")
    browser.submit({"user": "anna", "password": PASSWORD})
    browser.submit({"title": TYPED})
    document = await assert_proved(site, browser.copy(kind))
    assert document["users"] > 4


async def test_each_answer_replaces_the_session_cookie(site: Site, browser: Browser) -> None:
    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        ask.rotate()
        return site.create(ask.json["title"]) if "user" in ask.session else Answer(401, {})

    log_in(site, browser)
    browser.fetch("POST", "/notes", json={"title": TYPED})
    await assert_proved(site, browser.copy("har"))


async def test_a_signature_that_a_script_computes_is_not_proved(site: Site, browser: Browser) -> None:
    def signed(text: str) -> str:
        return text.encode().hex()[::-1]

    @site.on("POST /notes")
    def save(ask: Ask) -> Any:
        is_signed = ask.headers["X-Signature"] == signed(ask.json["title"])
        return site.create(ask.json["title"]) if is_signed else Answer(403, {"error": "wrong signature"})

    browser.fetch("POST", "/notes", json={"title": TYPED}, headers={"X-Signature": signed(TYPED)})
    assert (await prove(site, browser.copy("curl"))).error == "POST /notes: status 403: wrong signature"


async def test_a_wizard_carries_its_state_from_page_to_page(site: Site, browser: Browser) -> None:
    def shown(state: str, field: str) -> str:
        site.sessions[given := base64.b64encode(token(31).encode()).decode()] = {"title": state}
        return page("Order", form("/Order.aspx", field, hidden={"__VIEWSTATE": given}))

    site.on("GET /Order.aspx")(lambda ask: shown("", "ctl00$txtTitle"))

    @site.on("POST /Order.aspx")
    def go_on(ask: Ask) -> Any:
        state = site.sessions.pop(ask.form["__VIEWSTATE"], None)
        if state and "ctl00$txtTitle" in ask.form:
            return shown(ask.form["ctl00$txtTitle"], "ctl00$txtCount")
        return page("Order", "Thank you" if state and site.save(state["title"]) else "Please begin again")

    browser.open("/Order.aspx")
    browser.submit({"ctl00$txtTitle": TYPED})
    browser.submit({"ctl00$txtCount": "2"})
    await assert_proved(site, browser.copy("curl"))


@BOTH
async def test_of_several_forms_each_has_its_own_token(site: Site, browser: Browser, kind: str) -> None:
    @site.on("GET /")
    def show(ask: Ask) -> str:
        search = form("/search", "q", hidden={"form_token": token()})
        return page("Notes", search + form("/notes", "title", hidden={"form_token": site.issue()}))

    site.on("POST /notes")(
        lambda ask: site.create(ask.form["title"]) if ask.form["form_token"] in site.sessions else REFUSED
    )
    browser.open("/")
    browser.submit({"title": TYPED})
    await assert_proved(site, browser.copy(kind))


async def test_a_file_goes_to_a_signed_url_in_an_answer(site: Site, browser: Browser) -> None:
    @site.on("POST /files")
    def begin(ask: Ask) -> Any:
        site.sessions[signature := token()] = {"name": ask.json["title"], "key": (key := token(12))}
        return {"upload_url": f"{site.url}/bucket/{key}?expires={len(site.sessions)}&sig={signature}"}

    @site.on("PUT /bucket/(.+)")
    def put(ask: Ask, key: str) -> Answer:
        begun = site.sessions.get(ask.query["sig"], {})
        return Answer(200 if begun.get("key") == key and site.save(begun["name"]) else 403, b"")

    url = browser.fetch("POST", "/files", json={"title": TYPED}).json()["upload_url"]
    browser.fetch("PUT", url, content=b"1,2", headers={"Content-Type": "text/csv"})
    await assert_proved(site, browser.copy("har"))


async def test_each_answer_has_the_token_for_the_next_request(site: Site, browser: Browser) -> None:
    @site.on("GET /nonce|POST /login|POST /notes")
    def answer(ask: Ask) -> Answer:
        if ask.body and site.sessions.pop(ask.headers["Nonce"], None) is None:
            return REFUSED
        status = 200 if ask.path != "/notes" or site.save(ask.json["title"]) else 500
        return Answer(status, {}, (("Replay-Nonce", site.issue()),))

    given = browser.fetch("GET", "/nonce")
    for path, data in (("/login", {"password": PASSWORD}), ("/notes", {"title": TYPED})):
        given = browser.fetch("POST", path, json=data, headers={"Nonce": given.headers["Replay-Nonce"]})
    await assert_proved(site, browser.copy("curl"))


@pytest.mark.parametrize(("kind", "is_good_once"), [("curl", False), ("har", True)])
async def test_the_page_after_the_login_has_the_token_of_each_change(
    site: Site, browser: Browser, kind: str, is_good_once: bool
) -> None:
    site.on("POST /login")(lambda ask: redirect("/"))
    site.on("GET /")(lambda ask: page("Notes", "", f'<meta name="csrf-token" content="{site.issue()}">'))

    @site.on("POST /(visits|notes)")
    def save(ask: Ask, what: str) -> Answer:
        if (given := ask.headers["X-CSRF-Token"]) not in site.sessions:
            return REFUSED
        if is_good_once and what == "notes":
            del site.sessions[given]
        return site.create(ask.json["title"]) if what == "notes" else Answer(204, b"")

    browser.fetch("POST", "/login", data={"user": "anna", "password": PASSWORD})
    headers = {"X-CSRF-Token": browser.find(r'content="(\w+)')}
    if not is_good_once:
        browser.fetch("POST", "/visits", headers=headers)
    browser.fetch("POST", "/notes", json={"title": TYPED}, headers=headers)
    document = await assert_proved(site, browser.copy(kind))
    assert ("get" in document["steps"][0]) == is_good_once


@BOTH
async def test_a_site_that_wants_a_referer_below_its_path_gets_it_also_for_reads(
    site: Site, browser: Browser, kind: str
) -> None:
    def is_own(ask: Ask) -> bool:
        return ask.headers.get("Referer", "").startswith(f"{site.url}/hub/")

    site.on("GET /hub/admin")(lambda ask: page("Admin"))
    site.on("POST /hub/notes")(lambda ask: site.create(ask.json["title"]) if is_own(ask) else REFUSED)
    site.on(r"GET /hub/notes/(\d+)")(
        lambda ask, id: {"title": site.saved[int(id) - 1]} if is_own(ask) else REFUSED
    )
    browser.open("/hub/admin?tab=1")
    number = browser.fetch("POST", "/hub/notes", json={"title": TYPED}).json()["id"]
    browser.fetch("GET", f"/hub/notes/{number}")
    document = await assert_proved(site, browser.copy(kind))
    assert [step["headers"]["Referer"] for step in document["steps"][-2:]] == ["/hub/admin"] * 2
