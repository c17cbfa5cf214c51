"""The load command in the editor."""

from apps.experiments.editor_page.draft import Draft
from engine.experiment import Experiment
from engine.experiment.privileges import privileges_needed

LOAD = {"command": ["k6", "run", "my orders.js"], "env": {"TOKEN": "env:SHOP"}, "wait": "5s"}


def test_the_editor_keeps_the_load_and_its_program_must_be_allowed() -> None:
    stored = Experiment.from_dict(
        {"name": "x", "target": "shop", "steady_state": [{"probe": "tcp"}], "load": LOAD}
    )
    edited = Experiment.from_dict(Draft.of(stored.to_document()).document()[0])
    assert edited.load == stored.load
    assert [(p.kind, p.name) for p in privileges_needed(edited)] == [
        ("program", "k6"),
        ("secret", "env:SHOP"),
    ]
