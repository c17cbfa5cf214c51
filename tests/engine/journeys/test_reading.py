import json
from typing import Any

import pytest

from engine.errors import BadInput
from engine.experiment import Experiment, journeys
from engine.experiment.privileges import privileges_needed
from engine.formats import document
from engine.formats.json_object import Json
from engine.target import Target
from engine.target.local_paths import with_absolute_paths

WRITTEN = """
name: orders
target: shop
targets:
  - {name: shop, kind: http, optional: [db], nodes: [{address: "127.0.0.1:1"}]}
  - {name: db, kind: postgres, nodes: [{address: "127.0.0.1:2"}]}
journeys:
  - name: order
    service: shop
    rate: 5/s
    timeout: 5s
    setup:
      - {post: /login, json: {user: anna, password: "env:SHOP_PASSWORD"}, keep: {token: token}}
    steps:
      - post: /orders
        headers: {Authorization: "Bearer {token}"}
        json: {item: 7, ref: "{mark}"}
        status: 201
        keep: {id: id}
      - {get: "/orders/{id}?key={file:/run/key}", headers: {Authorization: "Bearer {token}"}}
    effects:
      - {name: stored, get: /orders, find: "[].ref", times: once}
      - {name: charged, get: "https://pay.example.test/charges", find: "[].ref", times: once}
      - {name: mailed, service: db, sql: "select ref from mails", times: at-least-once, within: 30s}
      - {name: logged, command: "grep -h ref 'my log'"}
    expect: {p99: "<= 1s"}
abort_when: [{journey: order, tolerance: {availability: "< 5%"}}]
expect: {availability: ">= 99%", recover_within: 10s}
"""
MARKED = [{"post": "/orders", "json": {"ref": "{mark}"}}]


def service(name: str, *journey_names: str, **more: Any) -> Target:
    stored = [{"name": journey, "steps": [{"get": f"/{name}"}]} for journey in journey_names]
    return Target.from_dict({"name": name, "nodes": [{"address": "127.0.0.1:1"}], "journeys": stored, **more})


def test_an_experiment_writes_its_journeys_back_and_needs_no_probe() -> None:
    experiment = Experiment.from_dict(*document.load(WRITTEN))

    assert Experiment.from_dict(*document.load(document.dump(experiment.to_dict()))) == experiment
    assert [state.kind for state in experiment.steady_state] == ["http"]
    assert (experiment.targets[0].depends_on, experiment.targets[0].optional) == (("db",), ("db",))
    assert experiment.journey_services == ("db",)
    assert [(p.where, p.kind, p.name) for p in privileges_needed(experiment)] == [
        ("journeys.0.setup.0", "secret", "env:SHOP_PASSWORD"),
        ("journeys.0.steps.1", "secret", "file:/run/key"),
        ("journeys.0.effects.3.command", "program", "grep"),
    ]


def test_a_mistake_is_named_with_its_line() -> None:
    with pytest.raises(BadInput, match=r"line 20, journeys.0.steps.1.get: No earlier request keeps \{di\}"):
        Experiment.from_dict(*document.load(WRITTEN.replace("/orders/{id}", "/orders/{di}")))


@pytest.mark.parametrize(
    ("part", "problem"),
    [
        ({"steps": []}, "steps: Add at least one request"),
        ({"steps": ["/orders"]}, "steps.0: must be a mapping"),
        ({"steps": [{"get": "/", "post": "/"}]}, "steps.0: Write one method"),
        ({"steps": [{"get": "orders"}]}, "steps.0.get: Enter a path"),
        ({"steps": [{"get": "https://{mark}/"}]}, "steps.0.get: Enter a path"),
        ({"steps": [{"get": "https://anna:pw@shop.test/"}]}, "The URL contains a login"),
        ({"steps": [{"get": "/", "headers": {"A": "b\r\nC: d"}}]}, "not a header on one line"),
        ({"steps": [{"get": "/", "status": "ok"}]}, "steps.0.status: 'ok' is not a status"),
        ({"steps": [{"get": "/", "keep": {"id": "a["}}]}, "steps.0.keep.id: 'a[' is not a JMESPath"),
        ({"steps": [{"get": "/", "keep": {"id": "regex:a"}}]}, "one pair of parentheses"),
        ({"steps": [{"post": "/", "json": {}, "body": ""}]}, "one body. Found json and body"),
        (
            {"steps": [{"post": "/", "json": {"ref": {"mark": None}}}]},
            "json.ref: Put the placeholder in quotes",
        ),
        ({"steps": [{"get": "/"}], "effects": [{"name": "e", "get": "/"}]}, "No step sends {mark}"),
        ({"effects": [{"name": "e", "get": "/", "sql": "select 1"}]}, "Choose one way to read"),
        ({"effects": [{"name": "e", "delete": "/"}]}, "A data check must be read-only"),
        ({"effects": [{"name": "e", "redis": "flushall"}]}, "A data check must be read-only"),
        ({"effects": [{"name": "e", "get": "/", "times": "twice"}]}, "is not one of once"),
        ({"effects": [{"name": "e", "sql": "select 1", "find": "a"}]}, "This key can't be used with sql"),
        ({"rate": "0/s"}, "rate: Enter a rate from 0.1/s to 10,000/s"),
        ({"users": 0}, "users: Enter a whole number"),
        ({"expect": {"leader_changes": 1}}, "expect.leader_changes: unknown key"),
        ({"tolerance": {"p99": "fast"}}, "tolerance.p99: 'fast' is not a comparison"),
    ],
)
def test_a_bad_journey_is_refused_with_place_and_remedy(part: Json, problem: str) -> None:
    with pytest.raises(BadInput) as refusal:
        journeys.read({"name": "order", "steps": MARKED, **part})
    assert problem in str(refusal.value)


def test_secrets_are_sealed_wherever_they_stand() -> None:
    steps = [
        {
            "post": "/a?api_key=s3cret&page=2",
            "headers": {"Cookie": "sid=s3cret"},
            "json": {"a": [{"password": "s3cret"}]},
        },
        {"post": "/b", "form": {"user": "anna", "client_secret": "s3cret"}},
        {"post": "/c", "body": "<password>s3cret</password>"},
    ]
    sealed = journeys.seal_journeys(service("shop", journeys=[{"name": "login", "steps": steps}]))

    assert "s3cret" not in json.dumps(sealed.to_dict())
    assert journeys.seal_journeys(sealed) == sealed
    assert journeys.stored_journeys_of(sealed)[0].line == "POST /a?api_key=…&page=2, POST /b, POST /c"


def test_a_body_is_not_taken_for_the_paths_of_a_service(
    tmp_path: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    shop = service("shop", journeys=[{"name": "put", "steps": [{"put": "/", "json": {"key": "a"}}]}])
    assert with_absolute_paths(shop) == shop


def test_a_run_has_the_journeys_of_the_target_the_watched_and_the_dependents() -> None:
    own = {"name": "pay", "service": "api", "steps": [{"get": "/own"}]}
    written = {
        "name": "x",
        "target": "db",
        "steady_state": [{"probe": "tcp"}],
        "watch": ["mail"],
        "journeys": [own],
    }
    services = [
        service("db", "tcp"),
        service("api", "pay", "browse", depends_on=["db"]),
        service("shop", "browse", optional=["api"]),
        service("mail", "send"),
        service("blog", "read"),
    ]

    found = journeys.with_all_journeys(Experiment.from_dict(written), services).journeys

    assert [(journey.name, journey.service, journey.line) for journey in found] == [
        ("pay", "api", "GET /own"),
        ("tcp 2", "db", "GET /db"),
        ("browse", "api", "GET /api"),
        ("browse 2", "shop", "GET /shop"),
        ("send", "mail", "GET /mail"),
    ]
    with pytest.raises(BadInput, match="Journey pay names the unknown service “api”"):
        journeys.with_all_journeys(Experiment.from_dict(written), services[:1])


def test_no_secret_of_the_host_is_read_without_its_privilege() -> None:
    journey = journeys.read({"name": "j", "steps": [{"post": "/", "form": {"a": {"{env:HOME}": 1}}}]})
    assert [privilege.name for privilege in journey.privileges()] == ["env:HOME"]
    with pytest.raises(BadInput, match="contains a tab or a line break"):
        journeys.read({"name": "j", "steps": [{"get": "http://127.0.0.1:1/{env:\tHOME}"}]})
