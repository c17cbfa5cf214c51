"""What all steps share: the users' browsers and open tabs, the clock, and the saving of an edit."""

import json
import re
from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule

from tests.apps.changes.browser import Browser, Page, Typed
from tests.apps.changes.model import LIST, Change, Experiment, Model, Plan, Service, Thing

PAGE, OLD_TAB, API, OLD_VERSION = "a new tab", "an old tab", "the API", "the API with an old version"
WAYS = st.sampled_from([API, OLD_TAB, OLD_VERSION, PAGE])
TABS = st.sampled_from([OLD_TAB, PAGE])
Choices = Callable[[Model], Sequence[Any]]


def one_of(choices: Choices) -> st.SearchStrategy[Any]:
    return st.runner().flatmap(lambda steps: st.sampled_from(list(choices(steps.model))))


USERS = one_of(lambda model: model.users)


def step(**arguments: Choices | st.SearchStrategy[Any]) -> Callable[[Any], Any]:
    """Marks a step. An argument is a strategy, or a function that lists its values; without any, the step is left out."""
    listed = {name: one for name, one in arguments.items() if not isinstance(one, st.SearchStrategy)}
    is_possible = precondition(lambda steps: all(choices(steps.model) for choices in listed.values()))
    strategies = arguments | {name: one_of(choices) for name, choices in listed.items()}
    return lambda function: is_possible(rule(**strategies)(function))


@dataclass
class Clock:
    """It begins ten minutes after a full hour. Each reading takes a microsecond, so that no two are equal."""

    time: datetime = datetime(2040, 1, 2, 9, 10, tzinfo=UTC)

    def read(self) -> datetime:
        self.time += timedelta(microseconds=1)
        return self.time


@dataclass(frozen=True)
class Tab:
    """A page as it was loaded, with how many edits its thing had, and how many changes all things."""

    page: Page
    edits: int
    changes: int
    plan: Plan | None

    def __deepcopy__(self, copies: dict[int, Any]) -> "Tab":
        return Tab(self.page, self.edits, self.changes, deepcopy(self.plan, copies))


class Steps(RuleBasedStateMachine):
    def __init__(
        self, model: Model, tabs: dict[tuple[str, str], Tab], browsers: dict[str, Browser], clock: Clock
    ) -> None:
        super().__init__()
        self.model, self.tabs, self.browsers, self.clock = model, tabs, browsers, clock
        self.changes = 0
        self.to_be_logged: list[tuple[str, str]] = []

    def note_change(self, user: str, kind: str) -> None:
        self.changes += 1
        self.to_be_logged.append((user, kind))

    def take_over_list(self, user: str, service: Service) -> None:
        if schedule := self.model.schedule_of_list(service):
            schedule.responsible = user

    def note_listing(self, user: str, experiment: Experiment, service: Service, is_listed: bool) -> None:
        experiment.lists[service] = is_listed
        self.take_over_list(user, service)
        self.note_change(user, LIST)

    def open_tab(self, user: str, thing: Thing | None, address: str, way: str = PAGE) -> Tab:
        """Loads the address, unless the way is to use what the user has loaded before."""
        if way == PAGE or (user, address) not in self.tabs:
            page = self.browsers[user].get(address)
            if page.find_control("Discard.*"):  # the editor has kept what an earlier save was refused for
                self.browsers[user].press(page, "Discard.*")
                page = self.browsers[user].get(address)
            assert page.status == 200, page.complaint
            plan = thing.plan if isinstance(thing, Experiment) else None
            self.tabs[user, address] = Tab(page, len(thing.saved_by) if thing else 0, self.changes, plan)
        return self.tabs[user, address]

    def add(self, user: str, thing: Thing, answer: Page) -> None:
        assert answer.is_accepted, answer.complaint
        if not thing.key:
            thing.key = json.loads(answer.text)["id"] if answer.text else int(answer.location.split("/")[-2])
        keys = [other.key for other in self.model.things if other.kind == thing.kind]
        assert thing.key not in keys, f"A new {thing.kind} has taken over an earlier one."
        self.note_new(user, thing)

    def note_new(self, user: str, thing: Thing) -> None:
        self.model.things.append(thing)
        self.note_change(user, thing.kind)
        if isinstance(thing, Experiment):
            self.note_listing(user, thing, thing.plan.target, is_listed=True)

    def edit(
        self,
        user: str,
        thing: Thing,
        way: str,
        change: Change,
        typed: Typed,
        body: Any = None,
        *,
        insists: bool = False,
        button: str = "Save",
    ) -> bool:
        """Types into the thing's form, or sends the body to the API. Returns whether the change was saved."""
        browser, path, tab = self.browsers[user], thing.path.format(thing.key), None
        if way in (PAGE, OLD_TAB):
            tab = self.open_tab(user, thing, thing.page.format(thing.key), way)
            answer = browser.press(tab.page, button, typed)
        else:
            if way == OLD_VERSION:
                tab = self.open_tab(user, thing, f"/api/v1/{path}", way)
                version = json.loads(tab.page.text).get("version")
                if isinstance(body, str):
                    path += f"?version={version}"
                elif version is not None:
                    body = body | {"version": version}
            answer = browser.call("PUT", path, body)
        if tab and self._is_refused_as_stale(thing, tab, answer, typed):
            return False
        if self.model.clashes_by(change):
            assert not answer.is_accepted, "A name means two things in one environment."
            return False
        if broken := self.model.broken_by(change):
            assert not answer.is_accepted, f"A change broke {broken} without a question."
            for named in (one for one in broken if isinstance(one, Experiment)):
                assert named.name in answer.words_in("[role=alert]"), f"The refusal leaves out {named}."
            if not insists:
                return False
            if way in (PAGE, OLD_TAB):
                answer = browser.press(answer, button, {"break": True})
            else:
                answer = browser.call("PUT", path, body | {"force": True})
        assert answer.is_accepted, answer.complaint
        change.apply()
        thing.saved_by.append(user)
        self.note_change(user, thing.kind)
        return True

    def _is_refused_as_stale(self, thing: Thing, tab: Tab, answer: Page, typed: Typed) -> bool:
        """After an edit of the thing it must be. After a change of something else, such as a name in it, it may be."""
        said = answer.words_in("[role=alert]")
        if savers := thing.saved_by[tab.edits :]:
            assert not answer.is_accepted, f"A stale save of a {thing.kind} was accepted."
            assert set(savers) & set(re.findall(r"\w+", said)), f"Nobody is named. {answer.complaint}"
        elif answer.is_accepted or tab.changes == self.changes or " saved " not in said:
            return False
        for name, value in typed.items() if not answer.address.startswith("/api/") else ():
            kept = answer.value_of(name)
            assert value in (kept, bool(kept)), f"A refused form has lost its {name}."
        return True
