import json

import pytest

from engine.errors import BadInput
from engine.exchange.journeys import Call, read

BODY = {"note": 'it\'s "50%" & café 😅!', "path": "a\\b"}
SAME_ORDER = {
    "Chrome, bash": r"""curl 'https://shop.test/orders?a=1&b=\[2\]' \
  -H 'content-type: application/json' \
  -b 'sid=abc' \
  --data-raw $'{"note":"it\'s \\"50%\\" & café 😅\u0021","path":"a\\\\b"}'""",
    "Chrome, cmd": r'''curl ^"https://shop.test/orders?a=1^&b=^\[2^\]^" ^
  -H ^"content-type: application/json^" ^
  -b ^"sid=abc^" ^
  --data-raw ^"^{^\^"note^\^":^\^"it's ^\^\^\^"50^%^\^\^\^" ^& caf^é ^😅^!^\^",^\^"path^\^":^\^"a^\^\^\^\b^\^"^}^"''',
    "Firefox, bash": r"""curl 'https://shop.test/orders?a=1&b=[2]' --compressed -X POST -H 'Content-Type: application/json' """
    r"""-H 'Cookie: sid=abc' --data-raw $'{"note":"it\'s \\"50%\\" & caf\xe9 \ud83d\ude05\041","path":"a\\\\b"}'""",
    "Firefox, cmd": r"""curl.exe "https://shop.test/orders?a=1&b=[2]" -X POST -H "Content-Type: application/json" """
    r'''-H "Cookie: sid=abc" --data-raw "{""note"":""it's \\\"50"%"\\\" & café 😅!"",""path"":""a\\b""}"''',
    "Postman": r"""curl --location --request POST 'https://shop.test/orders?a=1&b=[2]' \
--header 'Content-Type: application/json' \
--header 'Cookie: sid=abc' \
--data '{
    "note": "it'\''s \"50%\" & café 😅!",
    "path": "a\\b"
}'""",
    "a wiki page": """```sh
$ export BASE=https://shop.test  # staging
$ curl -sSXPOST $BASE/orders?a=1&b=[2] \\ \r
\u00a0 -H “Content-Type: application/json”
   -b sid=abc -d @- > /dev/null 2>&1 <<'EOF'
{"note": "it's \\"50%\\" & café 😅!", "path": "a\\\\b"}
EOF
```""",
}


def only(text: str) -> Call:
    (call,) = read(text).calls
    return call


@pytest.mark.parametrize("writer", SAME_ORDER)
def test_every_writer_gives_the_same_request(writer: str) -> None:
    call = only(SAME_ORDER[writer])
    assert (call.method, call.url) == ("POST", "https://shop.test/orders?a=1&b=[2]")
    assert (call.header("content-type"), call.header("cookie")) == ("application/json", "sid=abc")
    assert json.loads(call.body or "") == BODY
    assert read(SAME_ORDER[writer]).notes == []


@pytest.mark.parametrize("between", [" ;\n", " &\r\n", " && ", "\n\n# then\n", " | jq .\n"])
def test_commands_keep_their_order(between: str) -> None:
    calls = read(between.join(f'curl "http://shop.test/{n}"' for n in range(3))).calls
    assert [call.path for call in calls] == ["/0", "/1", "/2"]


@pytest.mark.parametrize(
    ("options", "method", "path", "body"),
    [
        ("-d a=1 -d b=2", "POST", "/x", "a=1&b=2"),
        ("-G -d a=1 --data-urlencode 'q=a b&c'", "GET", "/x?a=1&q=a+b%26c", None),
        ("--json '{\"a\": 1}' -X put", "PUT", "/x", '{"a": 1}'),
        ("-I -o /dev/null -w '%{http_code}'", "HEAD", "/x", None),
        ("--data-raw '--@x'", "POST", "/x", "--@x"),
    ],
)
def test_options_mean_what_they_mean_to_curl(options: str, method: str, path: str, body: str | None) -> None:
    call = only(f"curl shop.test:8080/x {options}")
    assert (call.method, call.origin, call.path, call.body) == (method, "http://shop.test:8080", path, body)


def test_a_variable_is_read_from_an_answer() -> None:
    login, order = read(
        """TOKEN=$(curl -s -u anna:pw "$API/login" -d '' | jq -r '.data.token')
        curl "${API}/orders" -H "Authorization: Bearer $TOKEN" -H "Idempotency-Key: $(uuidgen)" """
    ).calls
    assert (login.origin, login.path, login.gives) == ("{{API}}", "/login", {"TOKEN": "data.token"})
    assert login.headers["Authorization"] == "Basic YW5uYTpwdw=="
    assert order.headers == {"Authorization": "Bearer {{TOKEN}}", "Idempotency-Key": "{{$guid}}"}


def test_what_is_left_out_is_named() -> None:
    paste = read("sleep 1\ncurl -E me.pem --retry 3 --http3 https://shop.test/ -F a=1 -F 'photo=<me.txt'")
    assert list(map(str, paste.notes)) == [
        "Line 1: Left out: not a curl command.",
        "Line 2: --cert is left out: TLS is set in the service's connection.",
        "Line 2: --retry is left out.",
        "Line 2: --http3 is left out.",
        "Line 2: The field photo is left out: its text is in a file.",
    ]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("curl http://a/\ncurl http://a/ -d '{", "line 2: A quote is not closed"),
        ('curl ^"http://a/', "A quote is not closed"),
        ("curl -s", "has no URL"),
        ("curl http://a/ -H", "-H requires argument"),
        ("curl http://a/ -d @order.json", "reads the file order.json"),
        ('curl http://a/ -d {"a": hunter2}', "Argument 2 of curl is neither"),
        ("curl " + "$(" * 9, "nested"),
        ("Invoke-WebRequest -Uri http://a/", "Copy as cURL"),
        ("", "Copy as cURL"),
    ],
)
def test_a_command_that_cannot_be_read_says_why(text: str, error: str) -> None:
    with pytest.raises(BadInput, match=error) as raised:
        read(text)
    assert "hunter2" not in str(raised.value)
