"""Steps that add, edit, copy and delete experiments and their schedules."""

from dataclasses import replace

from hypothesis import strategies as st

from tests.apps.changes.browser import Page
from tests.apps.changes.model import Change, Experiment, ListSchedule, Model, Plan, Schedule, Service, Thing
from tests.apps.changes.steps import API, OLD_TAB, PAGE, TABS, USERS, WAYS, Steps, step

MINUTES = (0, 30)


def fits(model: Model, plan: Plan) -> bool:
    """Returns whether the plan is sound, and each name in it means its service."""
    return not plan.is_broken and not model.has_clash(Experiment(name="", plan=plan))


def plans(model: Model) -> list[Plan]:
    services: list[Service] = model.all(Service)
    found = [
        Plan(target, target.nodes[0], watched, second)
        for target in services
        for watched in (None, *services)
        for second in (None, *services)
        if target not in (watched, second)
    ]
    return [plan for plan in found if fits(model, plan)]


def experiments(model: Model) -> list[Experiment]:
    return model.all(Experiment)


def sound_experiments(model: Model) -> list[Experiment]:
    return model.sound(Experiment)


class ExperimentSteps(Steps):
    @step(user=USERS, plan=plans, reuses_name=st.booleans())
    def add_experiment(self, user: str, plan: Plan, reuses_name: bool) -> None:
        """It may get the name of a deleted one. If that one is archived, the name is refused."""
        earlier = [thing for thing in self.model.things if isinstance(thing, Experiment)]
        free = sorted({one.name for one in earlier} - {one.name for one in experiments(self.model)})
        name = free[0] if reuses_name and free else self.model.new_name("trial")
        answer = self.browsers[user].call(
            "POST", "experiments", plan.to_yaml(name, self.model.spell(plan.target))
        )
        if answer.is_accepted or name not in free or "archived" not in answer.text:
            self.add(user, Experiment(name=name, plan=plan), answer)

    @step(user=USERS, experiment=experiments, plan=plans)
    def add_experiment_of_same_name(self, user: str, experiment: Experiment, plan: Plan) -> None:
        text = plan.to_yaml(experiment.name, self.model.spell(plan.target))
        answer = self.browsers[user].call("POST", "experiments", text)
        if self.model.has_clash(namesake := Experiment(name=experiment.name, plan=plan)):
            assert answer.status == 400, "An environment has two experiments of one name."
        elif answer.is_accepted or "archived" not in answer.text:
            self.add(user, namesake, answer)

    @step(user=USERS, experiment=sound_experiments, way=WAYS)
    def lengthen_fault(self, user: str, experiment: Experiment, way: str) -> None:
        plan = replace(experiment.plan, seconds=experiment.plan.seconds % 8 + 1)
        self._save_plan(user, experiment, way, plan)

    @step(user=USERS, experiment=experiments, plan=plans)
    def rewrite_experiment(self, user: str, experiment: Experiment, plan: Plan) -> None:
        self._save_plan(user, experiment, API, replace(plan, seconds=experiment.plan.seconds % 8 + 1))

    def _save_plan(self, user: str, experiment: Experiment, way: str, plan: Plan) -> None:
        change, typed = Change(experiment, "plan", plan), {"step-0-for": f"{plan.seconds}s"}
        former, was_listed = experiment.plan.target, experiment.is_listed
        text = plan.to_yaml(experiment.name, self.model.spell(plan.target))
        if not self.edit(user, experiment, way, change, typed, text):
            return
        for schedule in self.model.schedules_of(experiment):
            schedule.responsible = user
        if was_listed:
            self.take_over_list(user, former)
        if plan.target is not former:
            experiment.lists[former] = False
            if was_listed or plan.target not in experiment.lists:
                self.note_listing(user, experiment, plan.target, is_listed=True)

    @step(user=USERS, experiment=sound_experiments)
    def deselect_service_and_save(self, user: str, experiment: Experiment) -> None:
        browser, page = (
            self.browsers[user],
            self.open_tab(user, experiment, experiment.page.format(experiment.key)).page,
        )
        for name in ("", self.model.spell(experiment.plan.target)):
            page = browser.choose(page, "target", name)
        answer = browser.press(page, "Save")
        assert answer.is_accepted, answer.complaint

    @step(user=USERS, experiment=experiments, way=TABS)
    def clone_experiment(self, user: str, experiment: Experiment, way: str) -> None:
        tab = self.open_tab(user, experiment, f"/experiments/{experiment.key}/", way)
        if tab.plan and fits(self.model, tab.plan):
            self._save_copy(user, self.browsers[user].press(tab.page, "Clone"), tab.plan)

    @step(user=USERS, experiment=sound_experiments, service=lambda model: model.all(Service))
    def export_and_import(self, user: str, experiment: Experiment, service: Service) -> None:
        """Imports the file for `service` if it fits there, and otherwise for its own service."""
        browser, plan = self.browsers[user], experiment.plan
        node = next((node for node in service.nodes if node.name == plan.node.name), plan.node)
        moved = replace(plan, target=service, node=node)
        if fits(self.model, moved) and service not in (plan.watched, plan.second):
            plan = moved
        file = browser.press(browser.get(f"/experiments/{experiment.key}/"), "Download").text
        typed = {"text": file, "target": (target := self.model.spell(plan.target))}
        page = self.open_tab(user, None, "/experiments/import/", OLD_TAB).page
        if target not in page.words_in("select[name=target] option").split():  # it is newer
            page = self.open_tab(user, None, "/experiments/import/").page
        editor = browser.press(page, "Import", typed)
        assert editor.value_of("target") == target, "An import ignores the selected service."
        self._save_copy(user, editor, plan)

    def _save_copy(self, user: str, editor: Page, plan: Plan) -> None:
        copy = Experiment(name=self.model.new_name("copy"), plan=plan)
        self.add(user, copy, self.browsers[user].press(editor, "Save", {"name": copy.name}))

    @step(user=USERS, experiment=experiments, undoes=st.booleans())
    def delete_experiment(self, user: str, experiment: Experiment, undoes: bool) -> None:
        """The page does not ask, so it must offer to undo the deletion."""
        browser, path = self.browsers[user], experiment.path.format(experiment.key)
        for schedule in self.model.schedules_of(experiment):
            assert browser.call("DELETE", path).status == 409
            self.delete_schedule(user, schedule, undoes=False)
        self._delete(user, experiment, f"/experiments/{experiment.key}/", undoes)
        if experiment.is_listed:
            self.take_over_list(user, experiment.plan.target)

    @step(user=USERS, experiment=sound_experiments, minute=st.sampled_from(MINUTES))
    def add_schedule(self, user: str, experiment: Experiment, minute: int) -> None:
        body = {"experiment": self.model.spell(experiment), "cron": f"{minute} * * * *", "catch_up": "newest"}
        schedule = Schedule(
            name=self.model.new_name("hourly"), experiment=experiment, minute=minute, responsible=user
        )
        self.add(user, schedule, self.browsers[user].call("POST", "schedules", body))

    @step(user=USERS, schedule=lambda model: model.sound(Schedule), way=st.sampled_from([API, OLD_TAB, PAGE]))
    def shift_schedule(self, user: str, schedule: Schedule, way: str) -> None:
        minute = next(minute for minute in MINUTES if minute != schedule.minute)
        values = {"cron": f"{minute} * * * *"}
        if self.edit(user, schedule, way, Change(schedule, "minute", minute), values, values):
            schedule.responsible = user

    @step(user=USERS, schedule=lambda model: model.sound(Schedule), way=st.sampled_from([API, OLD_TAB, PAGE]))
    def switch_schedule(self, user: str, schedule: Schedule, way: str) -> None:
        values = {"enabled": not schedule.enabled}
        change = Change(schedule, "enabled", values["enabled"])
        if self.edit(user, schedule, way, change, values, values) and schedule.enabled:
            schedule.responsible = user

    @step(user=USERS, schedule=lambda model: model.all((Schedule, ListSchedule)), undoes=st.booleans())
    def delete_schedule(self, user: str, schedule: Schedule | ListSchedule, undoes: bool) -> None:
        self._delete(user, schedule, schedule.page.format(schedule.key), undoes)

    def _delete(self, user: str, thing: Thing, address: str, undoes: bool) -> None:
        browser = self.browsers[user]
        if undoes:
            deleted = browser.press(self.open_tab(user, thing, address, OLD_TAB).page, "Delete")
            assert browser.press(browser.get(deleted.location), "Undo").is_accepted
        else:
            answer = browser.call("DELETE", thing.path.format(thing.key))
            assert answer.is_accepted, answer.complaint
            thing.exists = False
        self.note_change(user, thing.kind)
