"""Saves the name, settings, tests and schedule of a file."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from apps.accounts.visibility import all_that_is_seen, everything
from apps.applications.files import stored
from apps.applications.files.applying_services import refuse_unless_editable
from apps.applications.files.changes import Change, Changes
from apps.applications.files.secrets import Secrets
from apps.assessments import agreed_kills, planning
from apps.assessments.lists import editing, proposals
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.experiments.models import Experiment
from apps.experiments.services import normalize, save_experiment
from apps.schedules.models import Schedule
from apps.schedules.services import delete_schedule, save_schedule
from apps.targets.models import Target
from engine.assessment.lists import selection
from engine.assessment.lists.file import SavedTest
from engine.assessment.plan_parts import Place
from engine.errors import BadInput, Problem
from engine.formats import document
from engine.formats.json_object import Json
from engine.formats.yaml_rewriting import cut_item, dump_below_comments, find_comments

LISTED = ListedTest.State.LISTED


def save_test_list(changes: Changes, entry: Target, services: Sequence[Target]) -> None:
    """Saves the file's settings, tests and schedule. `services` are all services of the application."""
    with changes.locate_errors("target"):
        refuse_unless_editable(entry)
    test_list = proposals.list_of(entry)
    with changes.locate_errors(""):
        _save_settings(changes, test_list)
    before, _ = stored.tests_within(test_list, services)
    wanted = _save_questions(changes, test_list, services) if changes.file.questions else []
    for saved in changes.file.experiments:
        with changes.locate_errors(saved.where):
            wanted.append(_save_experiment(changes, saved, test_list, services))
    for test in before:
        if test not in wanted:
            changes.remove("test", test.title, partial(editing.remove_tests, test_list, [test], changes.by))
    with changes.locate_errors("schedule"):
        _save_schedule(changes, test_list)


def _save_settings(changes: Changes, test_list: ListOfTests) -> None:
    def read() -> Json:
        return {"name": test_list.entry.application_name, **stored.settings_of(test_list)}

    before, defaults = read(), {"name": "", **stored.settings_of(ListOfTests())}
    given = changes.file.settings | ({"name": changes.file.name} if "name" in changes.file.data else {})
    wanted = (defaults if changes.prune else before) | given
    for key in wanted:
        if key not in given and wanted[key] != defaults[key]:
            changes.note_kept(f"the application's `{key}`")

    def save_both() -> Json:
        editing.save_name(test_list, wanted.pop("name"), changes.by)
        editing.save_settings(test_list, wanted, changes.by)
        return read()

    changes.save("application", wanted["name"] or test_list.entry.name, before, save_both)


def _save_questions(changes: Changes, test_list: ListOfTests, services: Sequence[Target]) -> list[ListedTest]:
    """Puts the file's built-in tests (questions) on the list, with consent to what they kill or change.

    The plan for this contacts no node, so the result does not depend on which nodes are up. It therefore assumes that
    data survives. The plan of each run decides on the data with the list's own settings.
    """
    asked = tuple(sorted({each.question for each in changes.file.questions}))
    options = replace(test_list.options, also=asked, allow_data_loss=True)
    with changes.locate_errors("tests"):
        plan, involved, _ = planning.plan_assessment(test_list.entry, options, changes.by, rehearse=False)
    keys = {service.name: service.pk for service in services}
    with everything():
        known = proposals.questions_of(test_list)
        rows = [row for row in known.values() if {row.service_id, row.dependency_id} <= set(keys.values())]
        listed = [proposals.place_of(row) for row in rows if row.state == LISTED]
        offered = [test.place for test in selection.tests_in(plan, plan.steps) if test.place.service in keys]
        places = changes.file.places(
            [*listed, *(place for place in offered if not _overlaps_listed_callers(place, listed))]
        )
        plan = selection.narrow_plan(plan, places)
        steps = [replace(step, may_lose_data=False, risks_data_of=()) for step in plan.steps]
        known |= proposals.store_tests(test_list, plan, steps, involved, only_new=True)
    kills = {
        test.place: agreed_kills.kills_in_steps([test.step], involved)
        for test in selection.tests_in(plan, steps)
    }
    tests = []
    for place in places:
        caller, dependency, question = key = keys[place.service], keys[place.dependency], place.question
        test = known.get(key) or ListedTest.objects.create(
            test_list=test_list,
            service_id=caller,
            dependency_id=dependency,
            question=question,
            pattern=selection.title_pattern(place, plan),
        )
        tests.append(test)
        _list_question(changes, test, kills.get(place, {}))
        if place not in kills and not (test.duration and not test.problem):  # no live plan has it either
            reason = selection.why_not_planned(plan, place).reason
            why = "Its live nodes decide that." if reason == selection.NOT_PLANNED else reason
            changes.notes.append(
                f"“{test.title}” may not run. {proposals.as_team_reads(why, test_list, involved)}"
            )
    return tests


def _overlaps_listed_callers(place: Place, listed: Sequence[Place]) -> bool:
    """Returns whether `place` tests all callers of a service at once, while the list tests them one by one."""
    return place.service == place.dependency and any(other[1:] == place[1:] for other in listed)


def _list_question(changes: Changes, test: ListedTest, kills: dict[str, agreed_kills.Kill]) -> None:
    """Adds the test to its list, consents to its `kills`, and notes that change."""
    was_listed, needed_live = test.state == LISTED, set(test.needed)
    agreed = set(test.agreed) if was_listed else set()
    test.needed = sorted(agreed | kills.keys())  # what `add` agrees to
    if editing.add(test.test_list, [test], changes.by):
        details = [f"{kill.verb} {kill.service}" for token, kill in kills.items() if token not in agreed]
        changes.made.append(Change("change" if was_listed else "add", "test", test.title, details))
    if not needed_live <= set(test.agreed):
        changes.notes.append(f"“{test.title}” needs your consent. Review it on the application's page.")


def _save_experiment(
    changes: Changes, saved: SavedTest, test_list: ListOfTests, services: Sequence[Target]
) -> ListedTest:
    """Saves an experiment of the file if it has changed, lists it, and returns its test."""
    name, environment = saved.experiment.name, test_list.entry.environment
    with all_that_is_seen():
        row = Experiment.objects.filter(name=name, target__environment=environment, archived=False).first()
        names_deleted = bool(row and row.current and row.current.followed().lost)
    if row and row.target not in services:
        raise BadInput(
            [Problem("name", "An experiment of another application has this name. Choose another one.")]
        )
    before = stored.experiment_document(row) if row else None
    data = Secrets(before or {}, name).restore(saved.document)
    was_listed = row and row.tests.filter(test_list=test_list, state=LISTED).exists()
    source = _cut_commented_text(changes, saved)
    comments = sorted(find_comments(stored.experiment_text(row))) if row else []
    has_new_comments = bool(source) and sorted(find_comments(source)) != comments
    if row is None or normalize(data) != before or names_deleted or has_new_comments:
        if row:
            refuse_unless_editable(row.target)
        row = save_experiment(
            data,
            by=changes.by,
            instance=row,
            source=source,
            environment=environment.name,
            application=test_list.entry,
        )
        changes.note_saved("experiment", name, before, stored.experiment_document(row))
        if before and has_new_comments:
            changes.made[-1].details.append("comments")
    if not was_listed:
        editing.add_experiment(test_list, row, changes.by)
        if before:
            changes.made.append(Change("add", "test", name))
    return editing.test_of_experiment(test_list, row)


def _cut_commented_text(changes: Changes, saved: SavedTest) -> str:
    """Returns the experiment's part of the file, or "" if that has no comment. The stored comments then stay."""
    text = cut_item(changes.text, line) if (line := changes.file.lines.get(saved.where)) else ""
    if not find_comments(text):
        return ""
    try:
        document.load(text)
    except BadInput:  # it has an alias of another part
        return dump_below_comments(text, {})
    return text


def _save_schedule(changes: Changes, test_list: ListOfTests) -> None:
    row, given = Schedule.objects.filter(test_list=test_list).first(), changes.file.schedule
    if given is None:
        if row:
            changes.remove("schedule", row.cron, partial(delete_schedule, row))
        return
    before = stored.schedule_document(row) if row else None
    for key in () if changes.prune else (key for key in before or () if key not in given):
        changes.note_kept(f"the schedule's `{key}`")
    data = (stored.schedule_defaults() if changes.prune else {}) | given | {"application": test_list.entry}

    def save_given() -> Json:
        return stored.schedule_document(save_schedule(data, by=str(changes.by), instance=row))

    if given != before:
        changes.save("schedule", str(given["cron"]), before, save_given)
