"""A good answer is one like the recorded one. A refusal fails the pass, whatever its status."""

import re
from typing import Any

import pytest

from engine.experiment import journeys
from engine.journeys.trial import perform
from tests.engine.exchange.journeys.replaying import BOTH, assert_proved, assert_refusal_is_known, prove
from tests.engine.exchange.journeys.sites import (
    TYPED,
    Ask,
    Browser,
    Site,
    form,
    items,
    page,
    redirect,
    token,
)
from tests.engine.journeys.application import Answer

MUTATION = "mutation Add($title: String!) { addNote(title: $title) { note { id } userErrors { message } } }"
GRAPHQL = {"query": MUTATION, "variables": {"title": TYPED}}
ADDED = {"data": {"addNote": {"note": {"id": "7"}, "userErrors": []}}}
CALL = {"jsonrpc": "2.0", "id": 1, "method": "note.add", "params": {"title": TYPED}}
PLAIN = {"title": TYPED}
JSON_ANSWERS = {
    "graphql": (GRAPHQL, ADDED, {"data": None, "errors": [{"message": "no database"}]}),
    "graphql user errors": (
        GRAPHQL,
        ADDED,
        {"data": {"addNote": {"note": None, "userErrors": [{"message": "Try later"}]}}},
    ),
    "graphql null": (GRAPHQL, {"data": {"addNote": {"id": "7"}}}, {"data": {"addNote": None}}),
    "json-rpc": (CALL, {"id": 1, "result": 7}, {"id": 1, "error": {"code": -32000, "message": "No"}}),
    "ok": (PLAIN, {"ok": True}, {"ok": False}),
    "status": (PLAIN, {"status": "created", "message": "Done"}, {"status": "error", "message": "No"}),
    "code": (PLAIN, {"code": 0, "msg": "", "data": None}, {"code": 500, "msg": "busy", "data": None}),
    "own flag": (PLAIN, {"saved": True}, {"saved": False}),
    "bare flag": (PLAIN, True, False),
}


@pytest.mark.slow
@BOTH
@pytest.mark.parametrize(("sent", "good", "bad"), JSON_ANSWERS.values(), ids=JSON_ANSWERS)
async def test_a_refusal_in_json_with_status_200_fails(
    site: Site, browser: Browser, kind: str, sent: Any, good: Any, bad: Any
) -> None:
    site.on("POST /api")(lambda ask: good if site.save(ask.body.decode()) else bad)
    browser.fetch("POST", "/api", json=sent)
    is_plain = kind == "curl" and bad not in ({"saved": False}, {"data": {"addNote": None}})
    await (assert_refusal_is_known if is_plain else assert_proved)(site, browser.copy(kind))


TEXT_ANSWERS = {
    "word": ("text/plain", "OK", "ERROR: no database"),
    "xml": ("text/xml", "<r><status>ok</status><id>7</id></r>", "<r><status>error</status></r>"),
    "fragment": ("text/html", "<li class='note'>{}</li>", "<p class='error'>Try again later</p>"),
    "php": ("text/html", page("Notes", "<p>Thank you</p>"), "<b>Fatal error</b>: Uncaught PDOException"),
}


@pytest.mark.slow
@BOTH
@pytest.mark.parametrize(("content_type", "good", "bad"), TEXT_ANSWERS.values(), ids=TEXT_ANSWERS)
async def test_a_refusal_in_a_text_with_status_200_fails(
    site: Site, browser: Browser, kind: str, content_type: str, good: str, bad: str
) -> None:
    @site.on("POST /save")
    def save(ask: Ask) -> Answer:
        text = good.format(ask.form["title"]) if site.save(ask.form["title"]) else bad
        return Answer(200, text, (("Content-Type", content_type),))

    browser.fetch("POST", "/save", data=PLAIN)
    await assert_refusal_is_known(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
@pytest.mark.parametrize("success", ["redirect", "thanks", "form and thanks"])
async def test_a_form_that_is_shown_again_with_errors_fails(
    site: Site, browser: Browser, kind: str, success: str
) -> None:
    fields = form("/new", "title")
    site.on("GET /new")(lambda ask: page("New note", f"<h1>New note</h1>{fields}"))
    site.on("GET /")(lambda ask: page("Notes", items(site.saved)))

    @site.on("POST /new")
    def save(ask: Ask) -> Any:
        if not site.save(ask.form["title"]):
            return page("New note", f"<h1>New note</h1><p class='text-red-600'>Not saved</p>{fields}")
        thanks = f"<h1>New note</h1><p>Thank you</p>{fields * (success != 'thanks')}"
        return redirect("/") if success == "redirect" else page("New note", thanks)

    browser.open("/new")
    browser.submit(PLAIN)
    await assert_refusal_is_known(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
@pytest.mark.parametrize("form_at", ["/new", "/"])
async def test_a_redirect_back_to_the_form_with_a_message_fails(
    site: Site, browser: Browser, kind: str, form_at: str
) -> None:
    @site.on("GET (/|/new)")
    def show(ask: Ask, path: str) -> str:
        hidden = {"fk": ask.session.setdefault("fk", token())}
        body = ask.session.pop("flash", "") + form("/notes", "title", hidden=hidden) * (path == form_at)
        return page("Notes", body + items(site.saved[::-1]) * (path == "/"))

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        if ask.form["fk"] != ask.session.get("fk"):
            return Answer(403, "")
        if site.save(ask.form["title"]):
            return redirect("/")
        ask.session["flash"] = "<div class='alert alert-danger'>Could not save the note</div>"
        return redirect(form_at)

    browser.open(form_at)
    browser.submit(PLAIN)
    document = await assert_refusal_is_known(site, browser.copy(kind))
    assert [effect["get"] for effect in document["effects"]] == ["/"]


async def test_a_request_that_was_redirected_with_its_body_is_sent_once(site: Site, browser: Browser) -> None:
    site.on("POST /bookings")(lambda ask: redirect("/bookings/", 307))
    site.on("POST /bookings/")(lambda ask: Answer(201 if site.save(ask.json["title"]) else 503, {}))
    browser.fetch("POST", "/bookings", json=PLAIN)
    await assert_proved(site, browser.copy("har"))


@BOTH
async def test_after_a_202_the_journey_waits_for_the_work(site: Site, browser: Browser, kind: str) -> None:
    jobs: dict[str, list[Any]] = {}

    @site.on("POST /exports")
    def begin(ask: Ask) -> Answer:
        if site.is_broken:
            return Answer(503, {})
        jobs[number := str(4100 + len(jobs))] = [ask.json["title"], 0]
        return Answer(202, {"id": int(number)})

    @site.on(r"GET /exports/(\d+)")
    def state(ask: Ask, number: str) -> Any:
        jobs[number][1] += 1
        if jobs[number][1] == 2:
            site.save(jobs[number][0])
        return {"state": "done" if jobs[number][1] > 1 else "pending"}

    browser.fetch("POST", "/exports", json=PLAIN)
    for _ in range(2):
        browser.open("/exports/4100")
    document = await assert_proved(site, browser.copy(kind))
    assert any(re.fullmatch(r"\d+s", step.get("poll", "")) for step in document["steps"])


async def test_a_job_that_fails_after_a_202_fails_the_pass(site: Site, browser: Browser) -> None:
    @site.on("POST /imports")
    def begin(ask: Ask) -> Answer:
        site.sessions[job := token()] = {
            "states": ["PENDING", "SUCCESS" if site.save(ask.json["title"]) else "FAILURE"]
        }
        return Answer(202, {}, (("Location", f"/tasks/{job}"),))

    @site.on("GET /tasks/(.+)")
    def state(ask: Ask, job: str) -> Any:
        states = site.sessions[job]["states"]
        return {"state": states.pop(0) if states[1:] else states[0]}

    job = browser.fetch("POST", "/imports", json={"title": TYPED}).headers["location"]
    browser.open(job)
    browser.open(job)
    proof = await prove(site, browser.copy("curl"))
    assert proof.ok, (proof.error, proof.document)
    site.is_broken, proof.document["steps"][1]["poll"] = True, "150ms"
    assert (await perform(journeys.read(proof.document), [site.service()])).error.startswith(
        "GET /tasks/{id}: "
    )


async def test_the_start_page_in_place_of_json_fails(site: Site, browser: Browser) -> None:
    site.on("POST /api/notes")(
        lambda ask: (
            {"data": {"key": site.save(ask.json["title"])}}
            if not site.is_broken
            else page("App", "<div id=root></div>")
        )
    )
    browser.fetch("POST", "/api/notes", json={"title": TYPED})
    await assert_proved(site, browser.copy("curl"))


@BOTH
async def test_a_bulk_request_reports_errors_for_each_entry(site: Site, browser: Browser, kind: str) -> None:
    site.on("POST /_bulk_docs")(
        lambda ask: Answer(
            201,
            [
                {"ok": True, "id": token()}
                if site.save(ask.json["docs"][0]["title"])
                else {"id": token(), "error": "forbidden"}
            ],
        )
    )
    browser.fetch("POST", "/_bulk_docs", json={"docs": [{"title": TYPED}]})
    await assert_refusal_is_known(site, browser.copy(kind))


async def test_a_page_that_says_sorry_with_200_fails(site: Site, browser: Browser) -> None:
    site.on("GET /products")(
        lambda ask: page(
            "Shop",
            "<h1>Sorry</h1><div class='alert alert-danger'>Please try again later</div>"
            if site.is_broken
            else "<h1>Products</h1>" + items(["Tea"]),
        )
    )
    browser.open("/products")
    proof = await prove(site, browser.copy("har"))
    assert proof.ok
    site.is_broken = True
    assert not (await perform(journeys.read(proof.document), [site.service()])).ok, proof.document
