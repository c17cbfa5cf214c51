"""Steps for journeys, destinations, status pages and teams."""

from itertools import permutations

from apps.accounts import models as accounts
from apps.status import models as status
from tests.apps.changes.model import (
    ADMINISTRATOR,
    Change,
    Destination,
    Journey,
    Model,
    OfOneService,
    Service,
    StatusPage,
    Team,
    Thing,
)
from tests.apps.changes.steps import OLD_TAB, TABS, USERS, Steps, step


def services(model: Model) -> list[Service]:
    return model.all(Service)


def callers_and_called(model: Model) -> list[tuple[Service, Service]]:
    pairs = permutations(services(model), 2)
    return [(a, b) for a, b in pairs if not model.has_clash(Journey(name="", target=a, called=b))]


def editable(model: Model) -> list[Thing]:
    return [*model.sound(Journey), *(thing for thing in model.all(OfOneService) if thing.service.exists)]


class OtherSteps(Steps):
    @step(user=USERS, pair=callers_and_called)
    def add_journey(self, user: str, pair: tuple[Service, Service]) -> None:
        journey = Journey(name=self.model.new_name("order"), target=pair[0], called=pair[1])
        body = {"name": journey.name, "steps": [{"get": "/"}, {"get": "/", "service": journey.called.name}]}
        self.add(
            user, journey, self.browsers[user].call("POST", f"services/{journey.target.key}/journeys", body)
        )

    @step(user=USERS, service=services)
    def add_destination(self, user: str, service: Service) -> None:
        destination = Destination(name=self.model.new_name("pager"), service=service)
        url = f"http://{self.model.addresses[0]}/"
        body = {
            "name": destination.name,
            "provider": "webhook",
            "url": url,
            "services": [self.model.spell(service)],
        }
        self.add(user, destination, self.browsers[user].call("POST", "notifications", body))

    @step(user=USERS, service=services)
    def add_status_page(self, user: str, service: Service) -> None:
        browser, page = self.browsers[user], StatusPage(name=self.model.new_name("public"), service=service)
        typed = {"title": page.name, f"show-{service.key}": True}
        answer = browser.press(browser.get("/services/status-pages/add/"), "Save", typed)
        page.key = status.StatusPage.objects.get(title=page.name).pk
        self.add(user, page, answer)

    @step(user=USERS, thing=editable, way=TABS)
    def rename(self, user: str, thing: Thing, way: str) -> None:
        name = self.model.new_name("renamed")
        typed = {"title" if isinstance(thing, StatusPage) else "name": name}
        self.edit(user, thing, way, Change(thing, "name", name), typed)

    def add_team(self) -> None:
        team = Team(name=self.model.new_name("team"))
        team.key = accounts.Team.objects.create(name=team.name).pk
        self.model.things.append(team)

    @step(team=lambda model: model.all(Team), way=TABS)
    def rename_team(self, team: Team, way: str) -> None:
        name = self.model.new_name("team")
        self.edit(ADMINISTRATOR, team, way, Change(team, "name", name), {"name": name}, button="Rename .*")

    @step(thing=lambda model: model.all((OfOneService, Team)))
    def press_delete(self, thing: Thing) -> None:
        """The page must ask first, or offer to undo the deletion."""
        browser = self.browsers[ADMINISTRATOR]
        tab = self.open_tab(ADMINISTRATOR, thing, thing.page.format(thing.key), OLD_TAB)
        answer = browser.press(tab.page, "Delete.*")
        if answer.is_accepted:
            assert browser.press(browser.get(answer.location), "Undo").is_accepted
        else:
            assert browser.press(answer, "Delete.*").is_accepted
            thing.exists = False
        self.note_change(ADMINISTRATOR, thing.kind)
