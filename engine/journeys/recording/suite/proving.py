"""Plays the suggested journeys one after the other, and keeps those that work."""

from collections.abc import Callable, Sequence
from functools import partial

from engine.exchange.journeys import marking
from engine.inspection.discovery import free_name
from engine.journeys.recording import replay, survey
from engine.journeys.recording.front_page import FrontPage
from engine.journeys.recording.script import Script
from engine.journeys.recording.suite.choice import MAX_JOURNEYS, Suggestion
from engine.journeys.recording.survey import Behind, Played
from engine.records.causes import Cause, cause_of
from engine.target import Target

Journeys = list[tuple[Played, str]]  # each with its source


def prove(
    page: FrontPage,
    suggestions: Sequence[Suggestion],
    stores: Sequence[Target],
    tell: Callable[[str], object],
) -> tuple[Journeys, Behind]:
    """Plays the suggested journeys, and returns those that work with all that they called.

    If none works, it returns the first one with its error.
    """
    tried: Journeys = []
    behind, notes = Behind([page.service, *stores]), list[str]()
    for paste, source in suggestions:
        if sum(not played.error for played, _ in tried) == MAX_JOURNEYS:
            notes.append(f"Not tried: {source}. Run only the tests that you want to turn into journeys.")
            continue
        learning = survey.learn_calls(behind.services[0], behind.services[1:])
        earlier, about = behind.outside, source and f" of {source}"
        played, behind = survey.play(page, paste, stores, learning, partial(_tell_of, tell, about))
        for name, addresses in earlier.items():
            behind.outside[name] = list(dict.fromkeys([*addresses, *behind.outside.get(name, ())]))
        own = tuple(note for note in played.notes if cause_of(note) is not Cause.PASSES_SENT)
        tried.append((played._replace(notes=own), source))
    kept = [each for each in tried if not each[0].error] or tried[:1]
    notes += [
        f"Left out {each[1]}, which can't be repeated. {each[0].error}" for each in tried if each not in kept
    ]
    if sent := sum(played.sent for played, _ in tried):
        notes.append(replay.sent_note(sent))
    last, source = kept[-1]
    return give_distinct_names([*kept[:-1], (last._replace(notes=(*last.notes, *notes)), source)]), behind


def give_distinct_names(journeys: Journeys) -> Journeys:
    taken: list[str] = []
    for journey in (played.journey for played, _ in journeys if played.journey):
        writes = [step for step in Script(journey).steps if step.writes]
        others = [marking.noun(writes[-1]) if writes else "browse"]
        if len(writes) > 1:
            others.append(f"{journey['name']}-edit")
        free = (name for name in (journey["name"], *others) if name and name not in taken)
        journey["name"] = next(free, None) or free_name(journey["name"], taken)
        taken.append(journey["name"])
    return journeys


def _tell_of(tell: Callable[[str], object], about: str, text: str) -> None:
    tell(text + about)
