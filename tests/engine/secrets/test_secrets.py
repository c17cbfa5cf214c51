"""What counts as a secret: it is stored sealed, still sent, and never shown."""

import json
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

from engine import probes
from engine.exchange import journeys as pastes
from engine.exchange.journeys.proposal import propose
from engine.experiment import Experiment, journeys
from engine.inspection.workloads.hosts import named_hosts
from engine.journeys.masking import mask_text
from engine.journeys.player import Player
from engine.journeys.recording.survey import line_of
from engine.parameters import dump
from engine.target import Target
from tests.support.servers.web_server import WebServer, server

__all__ = ["server"]

KEY = "Vq7hT2mLx94RbKe0"
JWT = f"eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhZGEifQ.{KEY}"
WEBHOOKS = [
    f"/services/T0SAMPLE1/B0SAMPLE2/{KEY}",
    f"/triggers/T0SAMPLE1/7012345678/{KEY}",
    f"/api/v10/webhooks/123456789012345678/{KEY}",
    f"/webhookb2/9da5/IncomingWebhook/{KEY}/4361",
    f"/bot123456789:{KEY}/sendMessage",
    f"/hooks/catch/123456/{KEY}/",
    f"/trigger/outage/with/key/{KEY}",
    f"/hooks/{KEY}abcdefghij",
]


def service(url: str = "http://127.0.0.1:9", **more: Any) -> Target:
    return Target.from_dict({"name": "shop", "nodes": [{"address": url}], **more})


def stored(path: str, headers: dict[str, str]) -> list[str]:
    """As a service and as a journey."""
    journey = journeys.read({"name": "look", "steps": [{"get": path, "headers": headers}]})
    return [
        json.dumps(each.to_dict())
        for each in (service(connection={"path": path, "headers": headers}), journey)
    ]


async def errors_of(target: Target, journey: Any, **probe: Any) -> list[str]:
    """Of a check and of a pass."""
    session = probes.REGISTRY.get("http")(**probe).session(target.nodes[0])
    player = Player(journeys.read(journey), [target])
    errors = [(await session.look()).error, (await player.play("m4rk")).error]
    await session.close()
    await player.close()
    return errors


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *(
            (name, "sesame")
            for name in ("X-Session-Id", "X-JWT", "X-Auth", "X-Functions-Key", "X-Signature", "X-Pass")
        ),
        *(("X-Partner", value) for value in (KEY, JWT, f"SSWS {KEY}", "0f3a" * 8, "redis://:sesame@cache")),
    ],
)
def test_a_header_that_logs_in_is_sealed(name: str, value: str) -> None:
    assert value not in "".join(stored("/", {name: value}))
    assert service(connection={"headers": {name: value}}).connection.request_headers() == {name: value}


def test_the_logins_of_a_client_and_of_ssh_are_stored_sealed() -> None:
    client = {"password": "sesame", "headers": {"Authorization": "sesame"}, "read": "GET /{key}?token=sesame"}
    shop = {"name": "shop", "nodes": [{"address": "db:1", "driver": {"ssh": {"password": "sesame"}}}]}
    document = {
        "name": "a",
        "target": "shop",
        "targets": [shop],
        "workload": {"register": {"client": client}},
    }
    assert "sesame" not in str(
        Experiment.from_dict(document | {"steady_state": [{"probe": "tcp"}]}).to_document()
    )


def test_ordinary_values_stay_readable() -> None:
    headers = dict.fromkeys(("X-Author", "X-Keyboard", "X-Passenger", "X-Cache-Key", "X-Token-Type"), "ada")
    headers |= {
        "X-Request-Id": KEY,
        "Idempotency-Key": KEY,
        "Host": "auth:8080",
        "X-Tenant": "NorthernEurope2024",
    }
    path = (
        f"/services/billing/hooks/order-created-v2/{KEY}/token:refresh?author=ada&secretary=bo&cursor={KEY}"
    )
    assert "sealed:" not in "".join(stored(path, headers))


@pytest.mark.parametrize(
    "path",
    [
        *WEBHOOKS,
        f"/confirm/{JWT}",
        f"/token/{KEY}",
        f"/feeds/ghp_{KEY * 2}/issues",
        f"/a;jsessionid={KEY}",
        f"/a?b=1&token={KEY}%2F",
        f"/a?appid={KEY}",
        pytest.param(f"/a?token={KEY * 13}", id="longer than 255 characters when sealed"),
    ],
)
async def test_a_secret_in_a_url_is_sealed_and_still_sent(server: WebServer, path: str) -> None:
    target, probe = (
        service(server.url + path, entry=server.url + path),
        probes.REGISTRY.get("http")(path=path),
    )
    journey = journeys.read({"name": "look", "steps": [{"get": path}]}).to_dict()
    assert KEY not in str([target.to_dict(), journey, dump(probe), probe.line(target.connection)])
    assert Target.from_dict(target.to_dict()) == target

    server.status, server.statuses = 404, {path: 200}
    assert await errors_of(target, journey) == ["", ""]
    server.statuses, server.text = {}, f"Cannot GET {path}".encode()
    assert [("Cannot GET" in e, KEY in e) for e in await errors_of(target, journey)] == [(True, False)] * 2


@pytest.mark.parametrize("slash", ["/", r"\/", "%2F"])
def test_the_path_of_a_webhook_is_masked_without_its_host(slash: str) -> None:
    lines = "".join(f"url: {path.replace('/', slash)} (refused)\n" for path in WEBHOOKS)
    assert KEY not in mask_text(lines, ())
    assert mask_text(lines, ()).count("(refused)") == len(WEBHOOKS)


def collection(path: str = "/a", **more: Any) -> str:
    request = {"method": "GET", "url": f"http://shop.test{path}"}
    return json.dumps({"info": {}, "item": [{"request": request}], **more})


def login(kind: str, **settings: str) -> dict[str, Any]:
    return {"type": kind, kind: settings}


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        (collection(auth=login("apikey", key="X-Partner", value="sesame")), "X-Partner: sesame"),
        (
            collection(auth=login("apikey", key="app", value="sesame &", **{"in": "query"})),
            "/a?app=sesame%20%26 ",
        ),
        (
            collection(auth=login("oauth2", accessToken="sesame", addTokenTo="queryParams")),
            "?access_token=sesame ",
        ),
        (
            collection("/{{door}}/a", variable=[{"key": "door", "value": "sesame", "type": "secret"}]),
            "/sesame/a ",
        ),
        ("curl http://ada:sesame%21@shop.test/a", "Authorization: Basic YWRhOnNlc2FtZSE="),
    ],
    ids=["header", "query", "oauth2", "variable", "URL"],
)
async def test_the_login_of_a_recording_is_sealed_whatever_its_name(
    server: WebServer, text: str, sent: str
) -> None:
    paste, target, requests = pastes.read(text), service(server.url), list[bytes]()
    proposal = propose(paste, target)
    assert "sesame" not in str([proposal, *map(line_of, paste.calls)])

    player = Player(journeys.read(proposal.document), [target], lambda request: requests.append(request.data))
    await player.play("m4rk")
    await player.close()
    assert sent.encode() in requests[0]


@pytest.mark.parametrize("logs", [True, False])
@pytest.mark.parametrize(
    ("status", "condition"), [(500, ""), (200, "message"), (200, "abs(message)"), (302, "")]
)
async def test_logs_false_keeps_answers_out_of_errors(
    server: WebServer, status: int, condition: str, logs: bool
) -> None:
    server.status, server.text, server.headers = status, b'{"message": "lena"}', {"Location": "mailto:lena"}
    step = {"status": 302, "redirects_to": "/done"} if status == 302 else {"check": condition}
    journey = {"name": "look", "steps": [{"get": "/", **step}]}
    errors = await errors_of(service(server.url, logs=logs), journey, json=condition)
    assert all(errors)
    assert ["lena" in error for error in errors] == [logs, logs]


@pytest.mark.parametrize("logs", [True, False])
async def test_logs_false_keeps_the_text_of_grpc_and_of_a_command_out_of_errors(logs: bool) -> None:
    async def expect_text(name: str, port: int, **params: object) -> None:
        (node,) = service(f"127.0.0.1:{port}", logs=logs).nodes
        session = probes.REGISTRY.get(name)(**params).session(node)
        error = (await session.look()).error
        await session.close()
        assert (bool(error), "lena" in error) == (True, logs), error

    # The child of a fork can abort while a gRPC server runs in this process.
    await expect_text("command", 1, command=["sh", "-c", "echo lena; exit 1"])
    check = grpc.unary_unary_rpc_method_handler(lambda _, call: call.abort(grpc.StatusCode.INTERNAL, "lena"))
    handler = grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": check})
    health = grpc.server(ThreadPoolExecutor(1), [handler])
    port = health.add_insecure_port("127.0.0.1:0")
    health.start()
    try:
        await expect_text("grpc", port)
    finally:
        health.stop(None).wait()


@pytest.mark.parametrize(
    "setting",
    [
        "PUBLICATIONS_URL=http://db", "ORIGINATION_SERVICE_URL=http://db", "ALLOWANCE_SERVICE_HOST=db", "BINDERY_URL=http://db",
        "CALLBACK_SERVICE_URL=http://db", "DATABASE_PUBLIC_URL=postgres://db", "COMPASS=db:80", "MONKEY=db:80",
        "TOKEN_SERVICE=db", "REDIS_HOST_SESSION=db", "AUTH=db:80", "VALKEY=db:6379", "KEYDB=db:6379", "PROXY_PASS=db:80",
    ],
)  # fmt: skip
def test_a_part_of_a_name_drops_no_dependency(setting: str) -> None:
    name, value = setting.split("=")
    assert [host.host for host in named_hosts({name: value}, ())] == ["db"]


def test_logins_and_own_addresses_are_no_dependencies() -> None:
    names = (
        "PGPASSWORD",
        "SERVER_KEY",
        "DB_USER",
        "ALLOWED_HOSTS",
        "publicUrl",
        "KAFKA_LISTENERS",
        "BINDADDR",
    )
    assert named_hosts(dict.fromkeys(names, "db:80"), ["--public-url", "http://web"]) == set()
