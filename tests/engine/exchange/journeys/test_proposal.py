import pytest

from engine.exchange.journeys import read
from engine.exchange.journeys.kept import GUESSES
from tests.engine.exchange.journeys.proposing import proposed

URL = "http://localhost:8080"
UUID = "0b0c3bd6-5f0e-4d43-9d3a-0d4c6a3c1f11"


def test_one_paste_gives_the_login_the_order_and_its_effects() -> None:
    journey, notes = proposed(
        read(f"""
        curl {URL}/login --json '{{"user": "anna", "password": "hunter2"}}' -H 'Accept: */*' -H 'sec-ch-ua: x'
        curl {URL}/orders -H 'Authorization: Bearer ey.old' -H 'Idempotency-Key: 9' --json '{{"name": "a", "ref": "r1"}}'
        curl {URL}/orders/17?ref=r1 -H 'Authorization: Bearer ey.old'
        curl {URL}/home
        curl {URL}/orders?api_key=k3y
        curl https://10.0.0.9/charges
        curl -k https://mail.example.test/v1/mails
        """)
    )
    bearer, sent = {"Authorization": "Bearer {token}"}, {"Accept": "application/json"}
    assert journey == {
        "name": "order",
        "setup": [
            {
                "post": "/login",
                "json": {"user": "anna", "password": "<hunter2>"},
                "keep": {"token": GUESSES["token"]},
            }
        ],
        "steps": [
            {
                "post": "/orders",
                "headers": bearer | {"Idempotency-Key": "{uuid}"} | sent,
                "json": {"name": "a", "ref": "{mark}"},
                "keep": {"id": GUESSES["id"]},
            },
            {"get": "/orders/{id}?ref={mark}", "headers": bearer},
            {"get": "/home"},
        ],
        "effects": [
            {"name": "stored", "get": "/orders?api_key={<k3y>}", "times": "once"},
            {"name": "charged", "get": "/charges", "service": "payments", "times": "once"},
            {"name": "mailed", "get": "https://mail.example.test/v1/mails", "verify": False, "times": "once"},
        ],
    }
    assert notes == ["Browser and connection headers are left out: sec-ch-ua."]


def test_a_script_says_where_its_values_are() -> None:
    journey, _ = proposed(
        read("""
        JWT=$(curl $API/v1/start -d user=anna -d password=hunter2 | jq -r .data.jwt)
        CART=$(curl -X POST $API/carts -H "X-Session: $JWT" | jq -r '.carts[0].number')
        curl -X PUT $API/carts/$CART --json "{\\"cart\\": $CART, \\"code\\": \\"x-$(uuidgen)\\"}"
        """)
    )
    assert journey["setup"] == [
        {"post": "/v1/start", "form": {"user": "anna", "password": "<hunter2>"}, "keep": {"jwt": "data.jwt"}}
    ]
    first, second = journey["steps"]
    assert (first["headers"], first["keep"]) == ({"X-Session": "{jwt}"}, {"cart": "carts[0].number"})
    assert (second["put"], second["json"]) == ("/carts/{cart}", {"cart": "{cart}", "code": "x-{mark}"})


def test_a_login_by_a_form_gets_its_own_cookies_and_csrf_token() -> None:
    journey, notes = proposed(
        read("""
        curl https://app.example.test/accounts/login/ -b csrftoken=a -d 'csrfmiddlewaretoken=b&password=hunter2'
        curl https://app.example.test/notes/ -b 'csrftoken=c; sessionid=d' -H 'X-CSRFToken: c' -F title=Hi -F pin=1234
        curl https://app.example.test/logout/
        """)
    )
    page, login = journey["setup"]
    assert page == {
        "get": "/accounts/login/",
        "keep": {"csrf": "input:csrfmiddlewaretoken"},
    }
    assert (login["form"]["csrfmiddlewaretoken"], login["keep"]) == ("{csrf}", {"csrf2": "cookie:csrftoken"})
    (note,) = journey["steps"]
    assert (note["headers"]["X-CSRFToken"], "Cookie" in note["headers"]) == ("{csrf2}", False)
    assert note["multipart"] == {"title": "{mark}", "pin": "<1234>"}
    for said in (
        "A GET of the same page",
        "a logout",
        "sent to the nodes of shop",
        "cookies are left out",
        "Add a data check",
    ):
        assert any(said in note for note in notes), said


def test_without_a_login_the_session_is_sealed() -> None:
    journey, _ = proposed(read(f"curl {URL}/cart -b sid=abc -H 'Authorization: Bearer ey.old'"))
    assert journey["steps"] == [
        {"get": "/cart", "headers": {"Cookie": "<sid=abc>", "Authorization": "<Bearer ey.old>"}}
    ]


@pytest.mark.parametrize(
    ("body", "marked"),
    [
        ('{"email": "a@example.org", "password": "x1"}', {"email": "{mark}@example.org", "password": "<x1>"}),
        (f'{{"ref": "{UUID}", "note": ""}}', {"ref": UUID, "note": "{mark}"}),
        ('{"ref": 7, "color": "red"}', {"ref": 7, "color": "red"}),
    ],
)  # fmt: skip
def test_the_mark_goes_where_any_text_fits(body: str, marked: dict[str, object]) -> None:
    journey, notes = proposed(read(f"curl {URL}/users --json '{body}'"))
    assert journey["steps"][0]["json"] == marked
    assert any("No field seems to accept free text" in note for note in notes) == (
        "{mark}" not in str(marked)
    )


def test_a_request_that_changes_data_keeps_its_origin_and_referer() -> None:
    site, front = "https://app.example.test", "https://www.example.test"
    journey, notes = proposed(
        read(f"""
        curl {site}/home -H 'Referer: {site}/'
        curl {site}/notes -d title=a -H 'origin: {site}' -e '{site}/notes/new?token=s3cret'
        curl {site}/likes -d n=1 -H 'Origin: {front}' -e {front}/notes/7
        """)
    )
    assert [step.get("headers") for step in journey["steps"]] == [
        None,
        {"origin": "/", "Referer": "/notes/new"},
        {"Origin": front, "Referer": f"{front}/notes/7"},
    ]
    assert "Browser and connection headers are left out: referer." in notes


@pytest.mark.parametrize(
    ("page", "kept"),
    [
        ("", "/"),
        ("?token=s3cret", "/"),
        (";auto", "/"),
        ("/hub/admin#/users?token=s3cret", "/hub/admin"),
        ("/app/new;jsessionid=s3cret", "/app/new"),
        ("/app/reset/9f8e7d6c5b4a39281706/confirm", "/app/reset/"),
        ("/app/{mark}/edit", "/app/"),
        ("/oauth2cb/caf%C3%A9", "/oauth2cb/caf%C3%A9"),
    ],
)
def test_a_referer_keeps_its_path_up_to_what_may_be_secret(page: str, kept: str) -> None:
    journey, _ = proposed(read(f"curl {URL}/notes -d title=a -e '{URL}{page}'"))
    assert journey["steps"][0]["headers"] == {"Referer": kept}
