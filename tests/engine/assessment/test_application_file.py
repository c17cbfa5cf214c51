"""The file that describes an application, and its variables."""

import pytest

from engine.assessment.lists import file, variables
from engine.assessment.plan_parts import Place
from engine.errors import BadInput
from engine.experiment import sizes
from engine.experiment.objectives import Objectives

FILE = """\
name: Shop
environment: staging
variables:
  staging:
    WEB: 127.0.0.1:1
    DRIVER: {process: {pid: 7}}
restart: yes
objectives: {max_downtime: 30s, max_lost_writes: 0}
targets:
  - name: web
    depends_on: [db]
    description: The front
    nodes:
      - address: ${WEB}
        driver: ${DRIVER}
    journeys:
      - {name: browse, monitor: 1m, steps: [{get: /}]}
  - name: db
    max_downtime: 10s
    nodes:
      - address: ${DB_HOST:-127.0.0.1}:2
tests:
  - {service: db, question: [down, slow]}
  - {service: db, caller: all, question: hanging}
  - name: sale
    target: db
    steady_state: [{probe: tcp}]
    faults:
      - {for: 5s, kill: {}}
schedule: weekdays at 9:30
"""


def test_the_file_has_objectives_tests_and_a_schedule():
    found = file.load(FILE, {})
    assert (found.name, found.environment, found.entry) == ("Shop", "staging", "web")
    assert found.settings == {"restart": True}
    assert found.objectives == Objectives(rto=10, max_lost_writes=0)
    assert found.schedule == {"cron": "weekdays at 9:30"}
    assert [saved.experiment.name for saved in found.experiments] == ["sale"]
    web, db = sizes.accept(found.as_experiment).targets
    assert (web.nodes[0].control_params, db.nodes[0].address) == ({"pid": 7}, "127.0.0.1:2")
    offered = [Place("web", "db", "down"), Place("job", "db", "down"), Place("web", "db", "hanging")]
    assert found.places(offered) == [*offered[:2], Place("db", "db", "slow"), Place("db", "db", "hanging")]


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("max_downtime: 30s", "max_down_time: 30s", "line 8, .*did you mean 'max_downtime'"),
        ("max_downtime: 10s", "max_downtime: soon", "line 19, targets.1.max_downtime: Enter a time"),
        ("[down, slow]", "[down, slo]", "line 23, .*did you mean 'slow'"),
        ("service: db, caller", "service: dbs, caller", "line 24, .*did you mean 'db'"),
        ("all, question: hanging", "web, question: node-killed", "line 24, .*Remove `caller`"),
        ("target: db", "target: cache", "line 26, tests.2.target: 'cache' is not described"),
        ("for: 5s", "for: long", "line 29, tests.2.faults.0.for"),
        ("schedule: weekdays at 9:30", "schedule: {timezone: UTC}", "line 30, schedule.cron"),
        ("tests:", "test:", "line 22, .*did you mean 'tests'"),
        ("name: db", "name: web", "line 18, .*Two services"),
    ],
)
def test_an_error_names_its_line(old, new, error):
    with pytest.raises(BadInput, match=error):
        file.load(FILE.replace(old, new), {})


def test_the_values_of_one_environment_never_reach_another():
    with pytest.raises(BadInput, match=r"line 14, .*WEB has no value for production"):
        file.load(FILE, {}, "production")
    environ = {"WEB": "127.0.0.1:3", "DRIVER": "{process: {pid: 8}}"}
    node = file.load(FILE, environ, "production").data["targets"][0]["nodes"][0]
    assert node == {"address": "127.0.0.1:3", "driver": {"process": {"pid": 8}}}
    with pytest.raises(BadInput, match=r"line 18, .*db would get the nodes of staging in production"):
        file.load(FILE.replace("${DB_HOST:-127.0.0.1}", "127.0.0.1"), environ, "production")


def test_other_dollar_signs_are_text():
    texts = {"words": ["${HOME}", "$${HOME}", "$${x}", "$$${A:-b}", "${node}", "$5"]}
    assert variables.fill(variables.escape(texts), {}, "staging", {"HOME": "/root"}) == texts
    earlier = "targets: [{name: web, description: '${HOME}'}]"
    assert file.load(earlier, {"HOME": "/root"}).data["targets"][0]["description"] == "${HOME}"
