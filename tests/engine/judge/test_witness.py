"""Real runs of `bench.witness`, analyzed again. Their claims must agree with what its client saw at the time.

The scenes `kill-*` and `voting-cut-nginx` ran on an overloaded host. `python -m bench.witness.pack` writes the archive.
"""

import json
import tarfile
from pathlib import Path

import pytest

from bench.witness._claims import claims
from bench.witness._facts import Facts
from bench.witness._screen import Screen
from engine.formats import text
from engine.judge import judge
from engine.judge.users import impact_label, tiles

HEADLINES = {
    "gitea-kill-postgres": "Users got errors for 17.3 s when postgres was killed",
    "pretix-cut-nginx-to-pretix": "pretix still fails its checks after the rollback",
    "pretix-kill-celery-worker": "1 of 62 invitations was never mailed when celery-worker was killed",
    "pretix-kill-postgres": "Users got errors for 16.0 s when postgres was killed",
    "pretix-slow-nginx-to-pretix": "Requests took 250 times as long while calls to pretix were delayed",
    "voting-cut-nginx": "26 of 51 requests timed out while nginx was cut off, no lost writes",
    "voting-cut-vote-to-redis": "2 votes were stored twice while calls to redis were cut off",
    "voting-cut-worker-to-redis": "1 of 129 votes was lost while calls to redis were cut off",
    "voting-data-redis": "826 of 1,525 acknowledged writes lost when redis was killed",
    "voting-data-worker": "Votes were stored up to 12 s late, and none was lost",
    "voting-kill-db": "result crashed, and has not come back",
    "voting-kill-redis": "1 of 106 votes was lost when redis was killed",
    "voting-slow-redis": "Requests took 390 times as long, and votes were stored up to 8 s late",
    "voting-slow-vote": "29 of 101 requests timed out while vote was slowed down",
}


@pytest.fixture(scope="module")
def scenes(tmp_path_factory):
    folder = tmp_path_factory.mktemp("scenes")
    with tarfile.open(Path(__file__).with_name("recorded") / "witness.tar.xz") as archive:
        for entry in archive:
            (folder / entry.name).parent.mkdir(parents=True, exist_ok=True)
            (folder / entry.name).write_bytes(archive.extractfile(entry).read())
    return folder


def first_screen(result):
    pills = [text.display_word(result.verdict), impact_label(result.impact, result.impact_basis)]
    figures = {tile.name: [tile.value, *tile.notes] for tile in tiles(result).values()}
    return Screen(result.headline, pills, figures, result.outage_end_text)


def contradicted(screen, folder):
    found = list(claims(screen, Facts(json.loads((folder / "scene.json").read_text()))))
    assert found
    return [claim.words for claim in found if claim.contradiction]


@pytest.mark.slow
@pytest.mark.parametrize("name", HEADLINES)
def test_the_first_screen_says_what_the_witness_saw(scenes, name):
    screen = first_screen(judge(scenes / name / "run"))
    assert screen.headline.replace("\xa0", " ") == HEADLINES[name]
    assert contradicted(screen, scenes / name) == []


def test_a_database_that_starved_under_its_checks_is_not_called_unrecovered(scenes):
    result = judge(scenes / "voting-kill-db" / "run")
    failed = [judgement.name for judgement in result.expectations if judgement.verdict == "violated"]
    assert failed == ["users recover after rollback", "result: recovers", "other nodes"]  # votes were late


@pytest.mark.parametrize(
    ("name", "sentence"),
    [
        ("voting-slow-vote", "Users got errors"),
        ("voting-slow-redis", "Users noticed nothing"),
        ("voting-data-worker", "Down for users"),
        ("voting-data-worker", "up to 5 s late"),
        ("voting-kill-redis", "2 of 106 votes were lost"),
        ("voting-kill-redis", "no lost writes"),
        ("voting-kill-db", "Rollback failed"),
        ("voting-kill-db", "worker crashed"),
        ("pretix-kill-postgres", "Users got errors for 10.0 s"),
    ],
)
def test_the_witness_contradicts_a_false_claim(scenes, name, sentence):
    assert contradicted(Screen(sentence, ["Failed"], {}, ""), scenes / name)
