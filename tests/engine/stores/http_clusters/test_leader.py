"""`connection.leader`, with servers that respond in the shapes of well-known systems."""

import json
from dataclasses import replace

import pytest

from engine import inspection
from engine.errors import BadInput
from engine.judge.clusters.leadership import split_brain
from engine.judge.clusters.single_leader import judge_single_leader
from engine.judge.recording import load
from engine.judge.result import LeaderView
from engine.secrets import revealed_path
from engine.target import Target
from tests.engine.stores.http_clusters.conftest import cluster
from tests.support.records import released_runs


def checked(store, follower, leader, first, second):
    for each, reply in ((store, first), (follower, second)):
        status, data = reply if isinstance(reply, tuple) else (200, reply)
        each.pages["/role"] = status, json.dumps(data).replace("FIRST", f"localhost:{store.server_port}")
    return inspection.check(Target.from_dict(cluster(store, follower, leader={"request": "/role", **leader})))


@pytest.mark.parametrize(
    ("leader", "first", "second"),
    [
        ({"when": "is_self"}, {"is_self": True}, {"is_self": False}),
        ({"when": "a.0"}, {"a": ["true"]}, {"a": ["false"]}),
        ({"when": "role == 'primary'"}, {"role": "primary"}, (503, {"role": "replica"})),
        ({"status": 200}, {}, (503, {})),
        ({"id": "leader", "own_id": "me"}, {"leader": 0, "me": "0"}, {"leader": 0, "me": "1"}),
        ({"id": "@"}, "http://FIRST/", "http://FIRST/"),
        ({"id": "@"}, "n1", "n1"),
    ],
)
def test_the_connection_test_shows_the_roles(store, follower, leader, first, second):
    seen = checked(store, follower, leader, first, second)
    assert (seen.leader, [node.role for node in seen.nodes]) == ("n1", ["leader", "follower"])


def test_the_later_term_wins(store, follower):
    seen = checked(store, follower, {"when": "a", "term": "t"}, {"a": True, "t": 4}, {"a": True, "t": "5"})
    assert seen.leader == "n2"


@pytest.mark.parametrize(
    ("leader", "reply", "problem"),
    [
        ({"when": "raft.stat == 'Leader'"}, {"raft": {"state": "Leader"}}, "of stat, the response has state"),
        ({"when": "state"}, {"state": "Leader"}, "neither true nor false"),
        ({"when": "a"}, (404, "no such page"), "status 404"),
        ({"when": "a", "term": "t"}, {"a": True}, "t matches nothing"),
        ({"id": "leader"}, "10.0.0.1:8300", "The path @ is the whole response"),
        ({"id": "@"}, "10.0.0.1:8300", "set own_id"),
        ({"status": 200}, (401, ""), "status 401"),
    ],
)
def test_settings_that_do_not_fit_the_response_are_explained(store, follower, leader, reply, problem):
    seen = checked(store, follower, leader, reply, reply)
    assert seen.leader is None
    assert problem in seen.nodes[0].answer


@pytest.mark.parametrize(
    ("connection", "where"),
    [
        ({"leader": {"when": "a"}}, "leader.request"),
        ({"leader": {"request": "DELETE /a", "when": "a"}}, "leader.request"),
        ({"leader": {"request": "/a"}}, "leader.when"),
        ({"leader": {"request": "/a", "id": "$.a"}}, "leader.id"),
        ({"requests": {"cas": "PUT /{key}"}}, "requests.cas"),
        ({"requests": {"cas": "PUT /{key}?v={version}"}}, "requests.version"),
        ({"requests": {"remove": "DELETE /all"}}, "requests.remove"),
    ],
)
def test_bad_settings_are_refused_at_their_place(store, connection, where):
    with pytest.raises(BadInput, match=f"connection.{where}"):
        Target.from_dict(cluster(store, **connection))


def test_secrets_are_stored_sealed(store):
    secret = "hunter2hunter2"
    write = f'POST /kv?token={secret} {{"k": "{{key}}", "password": "{secret}"}}'
    leader = {"request": f"GET /role?token={secret}", "status": 200}
    requests = {"write": write, "headers": {"X-Consul-Token": secret}}
    stored = Target.from_dict(cluster(store, leader=leader, requests=requests)).to_dict()
    assert secret not in str(stored)
    assert Target.from_dict(stored).to_dict() == stored
    assert revealed_path(stored["connection"]["requests"]["write"]) == write


@pytest.mark.parametrize(
    ("terms", "seconds", "settings", "verdict"),
    [
        ((None, None), 2, {}, "held"),
        ((None, None), 11, {}, "violated"),
        ((None, None), 2, {"overlap": "0s"}, "violated"),
        ((4, 5), 11, {}, "held"),
        ((5, 5), 2, {}, "violated"),
    ],
)
def test_a_deposed_leader_may_claim_the_role_briefly(store, tmp_path, terms, seconds, settings, verdict):
    service = Target.from_dict(cluster(store, leader={"request": "/role", "status": 200, **settings}))
    run = replace(load(released_runs.unpack("unaffected", tmp_path)), target=service)
    elected = run.at(run.first_injection) + 1
    views = [
        LeaderView(0, "n1", "n1", reachable=True, term=terms[0]),
        LeaderView(elected, "n2", "n2", reachable=True, term=terms[1]),
        LeaderView(elected + seconds, "n1", "n2", reachable=True),
    ]
    assert judge_single_leader(run, views, split_brain(views))[0].verdict == verdict
