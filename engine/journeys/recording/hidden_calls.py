"""Keeps the calls that an application made during the recording, but not during the replay."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.exchange.journeys.marking import MARK
from engine.formats.text import join
from engine.journeys.recording.script import Script
from engine.journeys.recording.survey import Behind, Played
from engine.target import Target


def without_calls(recorded: Behind) -> list[Target]:
    """Returns the services behind the entry without dependencies, so that the replay must find those anew."""
    return [replace(service, depends_on=()) for service in recorded.services[1:]]


def add(behind: Behind, recorded: Behind) -> dict[str, list[str]]:
    """Adds to `behind` the dependencies that only the recording showed. Returns them for the callers that the replay
    reached.
    """
    reached = [behind.services[0].name]
    replayed, before = _calls(behind), _calls(recorded)
    for name in reached:
        reached += [called for called in replayed.get(name, ()) if called not in reached]
    missing = {name: [c for c in calls if c not in replayed.get(name, ())] for name, calls in before.items()}
    for i, service in enumerate(behind.services):
        far = recorded.outside.get(service.name, [])
        lacking = missing.get(service.name, [])
        behind.services[i] = replace(
            service, depends_on=(*service.depends_on, *(c for c in lacking if c not in far))
        )
        if outside := [called for called in lacking if called in far]:
            behind.outside.setdefault(service.name, []).extend(outside)
    return {name: missing[name] for name in reached if missing.get(name)}


def _calls(behind: Behind) -> dict[str, list[str]]:
    return {each.name: [*each.depends_on, *behind.outside.get(each.name, ())] for each in behind.services}


def notes(hidden: dict[str, list[str]], journeys: Sequence[Played]) -> Iterator[str]:
    for caller, called in hidden.items():
        yield (
            f"{caller} called {join(called)} during the recording, but not during the replay. "
            "Either a cache hides the call, or it came from a request that was left out. "
            f"To get past a cache, put {MARK} into the path{_example(journeys)}."
        )


def _example(journeys: Sequence[Played]) -> str:
    """Returns an example for the advice: the mark in the deepest fixed path, which most likely names a thing."""
    steps = (step for played in journeys if played.journey for step in Script(played.journey).steps)
    paths = [step.resource for step in steps if step.call.method == "GET" and "{" not in step.path]
    path = max(filter(None, paths), key=lambda path: path.count("/"), default="")
    return path and f", as in {path.rpartition('/')[0]}/{MARK}"
