"""The ways in which well-known frameworks log in. Each virtual user gets a session of its own."""

from typing import Any
from urllib.parse import quote, unquote

import pytest

from tests.engine.exchange.journeys.replaying import ALL, BOTH, assert_proved, prove
from tests.engine.exchange.journeys.sites import (
    PASSWORD,
    REFUSED,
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

UNKNOWN = Answer(401, {"message": "Unauthenticated"})


def masked(ask: Ask) -> str:
    """A token that differs on each page, and is good for the whole session."""
    return token(16) + str(ask.session.setdefault("secret", token(16)))


def is_masked(ask: Ask, text: str) -> bool:
    return bool(text[16:] == ask.session.get("secret"))


@pytest.mark.slow
@ALL
async def test_django_masks_its_token_and_renews_it_at_the_login(
    site: Site, browser: Browser, kind: str
) -> None:
    def shown(ask: Ask, title: str, *fields: str) -> str:
        secret = ask.cookies.get("csrftoken") or ask.set_cookies.setdefault("csrftoken", token(16))
        return page(title, form("", *fields, hidden={"csrfmiddlewaretoken": token(16) + secret}))

    def is_forged(ask: Ask) -> bool:
        return bool(ask.form["csrfmiddlewaretoken"][16:] != ask.cookies.get("csrftoken"))

    site.on("GET /accounts/login/")(lambda ask: shown(ask, "Log in", "username", "password password"))

    @site.on("POST /accounts/login/")
    def log_in(ask: Ask) -> Answer:
        if is_forged(ask) or ask.form["password"] != PASSWORD:
            return REFUSED
        ask.session["user"], ask.set_cookies["csrftoken"] = "anna", token(16)
        return redirect(ask.query.get("next", "/notes/"))

    @site.on("(GET|POST) /notes/(add/)?")
    def notes(ask: Ask, method: str, add: str) -> Any:
        if "user" not in ask.session:
            return redirect(f"/accounts/login/?next={ask.path}")
        if method == "GET":
            return shown(ask, "Add note", "title") if add else page("Notes", items(site.saved))
        if is_forged(ask):
            return REFUSED
        if site.save(ask.form["title"]):
            return redirect("/notes/")
        return shown(ask, "Add note", "title").replace(
            "<input", '<ul class="errorlist"><li>Try again</ul><input', 1
        )

    browser.open("/notes/add/")
    browser.submit({"username": "anna", "password": PASSWORD})
    browser.submit({"title": TYPED})
    document = await assert_proved(site, browser.copy(kind))
    assert [effect["get"] for effect in document["effects"]] == ["/notes/"]


async def test_rails_has_names_in_brackets_and_an_unused_file_field(site: Site, browser: Browser) -> None:
    def shown(ask: Ask, action: str, *fields: str) -> str:
        meta = f'<meta name="csrf-param" content="authenticity_token"><meta name="csrf-token" content="{masked(ask)}">'
        return page("Notes", form(action, *fields, hidden={"authenticity_token": masked(ask)}), meta)

    site.on("GET /users/sign_in")(lambda ask: shown(ask, ask.path, "user[email]", "user[password] password"))
    site.on("GET /")(lambda ask: page("Home"))
    site.on("GET /notes/new")(lambda ask: shown(ask, "/notes", "note[ref]", "note[subject]", "file file"))
    site.on(r"GET /notes/(\d+)")(lambda ask, n: page("Note", "".join(site.saved[int(n) - 1 : int(n)])))

    @site.on("POST /users/sign_in")
    def log_in(ask: Ask) -> Answer:
        if not is_masked(ask, ask.form["authenticity_token"]) or ask.form["user[password]"] != PASSWORD:
            return Answer(422, "")
        ask.rotate()
        ask.session.update(user="anna", secret=token(16))
        return redirect("/", 303)

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        if "user" not in ask.session or not is_masked(ask, ask.form["authenticity_token"]):
            return redirect("/users/sign_in")
        number = site.save(ask.form["note[subject]"])
        return redirect(f"/notes/{number}" if number else "/users/sign_in")

    browser.open("/users/sign_in")
    browser.submit({"user[email]": "anna@example.test", "user[password]": PASSWORD})
    browser.open("/notes/new")
    browser.submit({"note[subject]": TYPED}, files={"file": ("", b"")})
    await assert_proved(site, browser.copy("har"))


@ALL
async def test_laravel_wants_its_cookie_decoded_in_a_header(site: Site, browser: Browser, kind: str) -> None:
    @site.on("GET /sanctum/csrf-cookie|POST /login|POST /api/notes")
    def guarded(ask: Ask) -> Answer:
        if ask.body and not is_masked(ask, ask.headers.get("X-XSRF-TOKEN", "").removesuffix("==")):
            return Answer(419, {"message": "CSRF token mismatch."})
        if ask.path == "/login" and ask.json["password"] == PASSWORD:
            ask.session.update(user="anna", secret=token(16))
        ask.set_cookies["XSRF-TOKEN"] = quote(f"{masked(ask)}==")
        if ask.path != "/api/notes":
            return Answer(204, b"")
        return site.create(ask.json["title"]) if "user" in ask.session else UNKNOWN

    browser.open("/sanctum/csrf-cookie")
    for path, data in (
        ("/login", {"email": "a@b.test", "password": PASSWORD}),
        ("/api/notes", {"title": TYPED}),
    ):
        browser.fetch(
            "POST", path, json=data, headers={"X-XSRF-TOKEN": unquote(browser.cookie("XSRF-TOKEN"))}
        )
    await assert_proved(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
async def test_wordpress_has_a_test_cookie_and_a_short_nonce_in_a_script(
    site: Site, browser: Browser, kind: str
) -> None:
    @site.on("(GET|POST) /wp-login.php")
    def log_in(ask: Ask, method: str) -> Any:
        ask.set_cookies["wordpress_test_cookie"] = "WP%20Cookie%20check"
        if ask.form.get("pwd") == PASSWORD and "wordpress_test_cookie" in ask.cookies:
            ask.session["nonce"] = token(10)
            return redirect(ask.form["redirect_to"])
        hidden = {"redirect_to": f"{site.url}/wp-admin/", "testcookie": "1"}
        return page("Log In", form("/wp-login.php", "log", "pwd password", hidden=hidden))

    @site.on("GET /wp-admin/.*")
    def admin(ask: Ask) -> Any:
        if "nonce" not in ask.session:
            return redirect("/wp-login.php?reauth=1")
        script = f'var heartbeatSettings = {{"nonce":"{token(10)}"}};'
        script += f'var wpApiSettings = {{"root":"/wp-json/","nonce":"{ask.session["nonce"]}"}};'
        return page("Dashboard", f"<script>{script}</script>")

    @site.on("POST /wp-json/wp/v2/posts")
    def save(ask: Ask) -> Answer:
        is_known = ask.headers.get("X-WP-Nonce", "") == ask.session.get("nonce")
        return (
            site.create(ask.json["title"]) if is_known else Answer(403, {"code": "rest_cookie_invalid_nonce"})
        )

    browser.open("/wp-login.php")
    browser.submit({"log": "anna", "pwd": PASSWORD})
    browser.open("/wp-admin/post-new.php")
    nonce = {"X-WP-Nonce": browser.find(r'/","nonce":"(\w+)')}
    browser.fetch("POST", "/wp-json/wp/v2/posts", json={"title": TYPED, "status": "publish"}, headers=nonce)
    await assert_proved(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
async def test_gitea_answers_a_form_with_a_link_in_json(site: Site, browser: Browser, kind: str) -> None:
    def shown(ask: Ask, *fields: str) -> str:
        ask.set_cookies["_csrf"] = masked(ask)
        return page("Gitea", form(ask.path, *fields, hidden={"_csrf": ask.set_cookies["_csrf"]}))

    site.on("GET /user/login")(lambda ask: shown(ask, "user_name", "password password"))
    site.on("GET /")(lambda ask: page("Dashboard"))
    site.on("GET /anna/site/issues/new")(lambda ask: shown(ask, "title", "content"))
    site.on(r"GET /anna/site/issues/(\d+)")(
        lambda ask, n: page("Issue", "".join(site.saved[int(n) - 1 : int(n)]))
    )

    @site.on("POST /user/login")
    def log_in(ask: Ask) -> Any:
        if ask.form["password"] != PASSWORD:
            return shown(ask, "user_name", "password password")
        ask.session.update(user="anna", secret=token(16))
        return redirect("/", 303)

    @site.on("POST /anna/site/issues/new")
    def save(ask: Ask) -> Any:
        if "user" not in ask.session or not is_masked(ask, ask.form["_csrf"]):
            return redirect("/", 303)
        number = site.save(ask.form["title"])
        return {"redirect": f"/anna/site/issues/{number}"} if number else Answer(500, {})

    browser.open("/user/login")
    browser.submit({"user_name": "anna", "password": PASSWORD})
    browser.open("/anna/site/issues/new")
    browser.open(browser.submit({"title": TYPED, "content": ""}).json()["redirect"])
    document = await assert_proved(site, browser.copy(kind))
    assert "/issues/1" not in str(document)


@ALL
async def test_a_token_comes_from_another_host(
    site: Site, other_site: Site, browser: Browser, kind: str
) -> None:
    other_site.on("POST /oauth/token")(lambda ask: {"access_token": site.issue(), "expires_in": 300})

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        is_known = ask.headers.get("Authorization", "").removeprefix("Bearer ") in site.sessions
        return site.create(ask.json["title"]) if is_known else UNKNOWN

    client = {"grant_type": "client_credentials", "client_id": "app", "client_secret": PASSWORD}
    given = browser.fetch("POST", f"{other_site.url}/oauth/token", data=client).json()["access_token"]
    browser.fetch("POST", "/notes", json={"title": TYPED}, headers={"Authorization": f"Bearer {given}"})
    await assert_proved(site, browser.copy(kind))


@BOTH
async def test_a_login_page_of_another_host_sends_the_user_back_with_a_code(
    site: Site, other_site: Site, browser: Browser, kind: str
) -> None:
    @site.on("GET /")
    def home(ask: Ask) -> Any:
        if "user" in ask.session:
            return page("Notes", form("/notes", "title"))
        return redirect(f"{other_site.url}/realms/main/auth?state={ask.session.setdefault('state', token())}")

    @other_site.on("GET /realms/main/auth")
    def ask_password(ask: Ask) -> str:
        other_site.sessions[code := token()] = ask.query
        action = f"{other_site.url}/realms/main/authenticate?session_code={code}&amp;client_id=notes"
        return page("Sign in", form(action, "username", "password password"))

    @other_site.on("POST /realms/main/authenticate")
    def log_in(ask: Ask) -> Answer:
        begun = other_site.sessions.pop(ask.query["session_code"], None)
        return redirect(f"{site.url}/back?state={begun['state']}&code={site.issue()}") if begun else REFUSED

    @site.on("GET /back")
    def back(ask: Ask) -> Answer:
        if (
            ask.query["state"] != ask.session.get("state")
            or site.sessions.pop(ask.query["code"], None) is None
        ):
            return REFUSED
        ask.session["user"] = "anna"
        return redirect("/")

    site.on("POST /notes")(lambda ask: site.create(ask.form["title"]) if "user" in ask.session else REFUSED)
    browser.open("/")
    browser.submit({"username": "anna", "password": PASSWORD})
    browser.submit({"title": TYPED})
    await assert_proved(site, browser.copy(kind))


async def test_a_token_is_given_in_headers(site: Site, browser: Browser) -> None:
    @site.on("POST /auth/sign_in")
    def log_in(ask: Ask) -> Answer:
        site.sessions[client := token(22)] = {"token": (given := token(22))}
        return Answer(200, {"data": {"id": 1}}, (("access-token", given), ("client", client)))

    @site.on("POST /notes")
    def save(ask: Ask) -> Answer:
        is_known = site.sessions.get(ask.headers["client"]) == {"token": ask.headers["access-token"]}
        return site.create(ask.json["title"]) if is_known else UNKNOWN

    given = browser.fetch("POST", "/auth/sign_in", json={"email": "a@b.test", "password": PASSWORD}).headers
    browser.fetch(
        "POST", "/notes", json={"title": TYPED}, headers={n: given[n] for n in ("access-token", "client")}
    )
    await assert_proved(site, browser.copy("curl"))


@BOTH
@pytest.mark.parametrize("protocol", ["json-rpc", "graphql"])
async def test_one_address_takes_the_login_and_the_action(
    site: Site, browser: Browser, kind: str, protocol: str
) -> None:
    @site.on("POST /api")
    def call(ask: Ask) -> Any:
        is_known = ask.json.get("auth", ask.headers.get("Authorization", "")[7:]) in site.sessions
        if PASSWORD in ask.body.decode():
            return (
                {"result": site.issue()}
                if "method" in ask.json
                else {"data": {"login": {"jwt": site.issue()}}}
            )
        if is_known and (number := site.save(ask.body.decode())):
            return (
                {"result": {"ids": [number]}} if "method" in ask.json else {"data": {"add": {"id": number}}}
            )
        return {"error": {"code": -32602}} if "method" in ask.json else {"errors": [{"message": "No"}]}

    if protocol == "json-rpc":
        login = {"id": 1, "method": "user.login", "params": {"username": "anna", "password": PASSWORD}}
        given = browser.fetch("POST", "/api", json=login).json()["result"]
        browser.fetch(
            "POST", "/api", json={"id": 2, "method": "add", "params": {"name": TYPED}, "auth": given}
        )
    else:
        query = f'mutation {{ login(user: "anna", password: "{PASSWORD}") {{ jwt }} }}'
        given = browser.fetch("POST", "/api", json={"query": query}).json()["data"]["login"]["jwt"]
        query = f'mutation {{ add(title: "{TYPED}") {{ id }} }}'
        browser.fetch("POST", "/api", json={"query": query}, headers={"Authorization": f"Bearer {given}"})
    await assert_proved(site, browser.copy(kind))


@pytest.mark.slow
@BOTH
async def test_a_login_is_known_by_its_form_and_fails_with_an_old_password(
    site: Site, browser: Browser, kind: str
) -> None:
    passwords = [PASSWORD]
    entrance = page("Willkommen", form("/eingang", "wer", "geheim password"))
    site.on("GET /eingang")(lambda ask: entrance)

    @site.on("POST /eingang")
    def log_in(ask: Ask) -> Any:
        ask.session["user"] = ask.form["geheim"] in passwords
        return redirect("/zettel") if ask.session["user"] else entrance

    @site.on("(GET|POST) /zettel")
    def notes(ask: Ask, method: str) -> Any:
        if not ask.session.get("user"):
            return redirect("/eingang")
        if method == "GET":
            return page("Zettel", form("/zettel", "inhalt") + items(site.saved))
        return redirect("/zettel" if site.save(ask.form["inhalt"]) else "/eingang")

    browser.open("/eingang")
    browser.submit({"wer": "anna", "geheim": PASSWORD})
    browser.submit({"inhalt": TYPED})
    await assert_proved(site, browser.copy(kind))
    site.is_broken, passwords[0] = False, "a newer one"
    assert (await prove(site, browser.copy(kind))).error.startswith("POST /eingang")


async def test_a_request_for_a_session_without_a_password_is_a_step(site: Site, browser: Browser) -> None:
    site.on("POST /checkout/sessions")(lambda ask: site.create(ask.json["reference"]))
    site.on("GET /checkout/sessions")(lambda ask: [{"reference": text} for text in site.saved])
    browser.fetch("POST", "/checkout/sessions", json={"amount": 500, "reference": "first"})
    browser.open("/checkout/sessions")
    document = await assert_proved(site, browser.copy("curl"))
    assert "setup" not in document
    assert [effect["find"] for effect in document["effects"]] == ["[].reference"]


async def test_a_login_asks_for_the_name_and_then_for_the_password(site: Site, browser: Browser) -> None:
    site.on("GET /start")(
        lambda ask: page("Welcome", form("/identify", "email", hidden={"flow": site.issue()}))
    )
    site.on("POST /identify")(
        lambda ask: (
            page("Welcome", form("/verify", "password password", hidden={"flow": site.issue()}))
            if ask.form["flow"] in site.sessions
            else REFUSED
        )
    )
    site.on("POST /verify")(
        lambda ask: (
            ask.session.update(user="anna") or redirect("/") if ask.form["flow"] in site.sessions else REFUSED
        )
    )
    site.on("GET /")(lambda ask: page("Notes", form("/notes", "title")))
    site.on("POST /notes")(lambda ask: site.create(ask.form["title"]) if "user" in ask.session else REFUSED)
    browser.open("/start")
    for typed in ({"email": "anna@example.test"}, {"password": PASSWORD}, {"title": TYPED}):
        browser.submit(typed)
    await assert_proved(site, browser.copy("curl"))
