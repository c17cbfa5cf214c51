"""Reads the file that describes an application: its services and journeys, and its objectives, tests and schedule."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

from engine.assessment import questions
from engine.assessment.lists import variables
from engine.assessment.plan_parts import FAIL_ON, Place, registered_name
from engine.errors import BadInput, Problem, shape, suggest
from engine.experiment import Experiment, objectives, sizes
from engine.experiment.from_document import ExperimentReader
from engine.experiment.names import Renaming
from engine.experiment.objectives import Objectives
from engine.experiment.reader import Reader
from engine.formats import document
from engine.formats.document import Lines
from engine.formats.json_object import Json

SETTINGS = ("restart", "fail_on", "allow_data_loss", "tipping_point", "locks", "like")  # of `Options`
# A file with none of these keys may be from before there were variables, so `${HOME}` in it is ordinary text.
NEW_KEYS = ("environment", variables.KEY, "objectives", "tests", "schedule")
KEYS = tuple(dict.fromkeys((*ExperimentReader.KEYS, *NEW_KEYS, *SETTINGS, "failover_command")))
SCHEDULE_KEYS = (
    "cron",
    "timezone",
    "delay",
    "window",
    "busy",
    "catch_up",
    "enabled",
    "notify",
    "notify_when",
)
# The keys of a service, and the one of a journey, that only the dashboard knows
BOARD_KEYS = (
    "description",
    "team",
    "dashboard",
    "look_every",
    "incident_checks",
    "incident_nodes",
    "certificate_days",
    "max_lag",
    *objectives.KEYS,
)
MONITOR = "monitor"
ALL_CALLERS = "all"  # as a `caller`: the fault hits the service itself, and so all its callers at once
DEFAULT_ENVIRONMENT = "default"
MAX_TESTS = 1000


class QuestionTest(NamedTuple):
    """A test that asks `question` about the failure of `service`. `where` is its place in the file."""

    service: str
    question: str
    caller: str = ""  # the same as `service` for ALL_CALLERS; "" to leave the choice to the plan
    where: str = ""

    def places(self, offered: Collection[Place]) -> list[Place]:
        """Returns the tests that this entry selects among those `offered`, or else the test as it is written."""
        own = Place(self.caller or self.service, self.service, self.question)
        if self.caller or own in offered:
            return [own]
        about_service = (place for place in offered if place.dependency == self.service)
        return [p for p in about_service if self.question in (p.question, registered_name(p.question))] or [
            own
        ]


class SavedTest(NamedTuple):
    """A test that is a saved experiment. It has no `targets`, since it runs on the services of the file."""

    experiment: Experiment
    document: Json  # as it is written
    where: str


@dataclass(frozen=True)
class ApplicationFile:
    """The checked parts of the file. Whoever uses its services, journeys or schedule checks their values."""

    data: Json  # the whole document, with its variables filled in
    lines: Lines
    name: str
    environment: str
    entry: str
    settings: Json  # those that it names, as fields of `Options`
    objectives: Objectives  # the strictest among its own and those of its services
    questions: tuple[QuestionTest, ...]
    experiments: tuple[SavedTest, ...]
    schedule: Json | None

    @property
    def has_tests(self) -> bool:
        """Returns whether the file has a list of tests, which may be empty."""
        return "tests" in self.data

    @property
    def as_experiment(self) -> Json:
        """Returns the document without the keys of an application's file and those of the dashboard."""
        rest = _without(self.data, (*NEW_KEYS, *SETTINGS))
        services = [_drop_monitor_keys(_without(each, BOARD_KEYS)) for each in rest["targets"]]
        return _drop_monitor_keys(rest) | {"targets": services}

    def places(self, offered: Collection[Place]) -> list[Place]:
        """Returns the tests that the file's questions select, given the tests that a plan offers."""
        return list(dict.fromkeys(place for asked in self.questions for place in asked.places(offered)))


def load(text: str, environ: Mapping[str, str], environment: str = "") -> ApplicationFile:
    """Reads the file for this environment, or else for its own. `environ` has values for its variables.

    Raises BadInput with the line of each problem.
    """
    data, lines = document.load(text)
    if not isinstance(data, dict):
        raise BadInput([Problem("", f"The file must be a mapping with `targets`, not {shape(data)}.", 1)])
    own = own_environment(data)
    if environment or any(key in data for key in NEW_KEYS):
        data = variables.fill(data, lines, environment or own, environ)
    if environment not in ("", own):
        _refuse_fixed_addresses(document.load(text)[0], lines, environment)
    return replace(read(data, lines), environment=environment or own)


def own_environment(data: Json) -> str:
    """Returns the environment that the file names, at the top or in a service."""
    services = data.get("targets")
    named = (each.get("environment") for each in (data, *_mappings(services)))
    return str(next(filter(None, named), DEFAULT_ENVIRONMENT)).strip()


def _refuse_fixed_addresses(written: Json, lines: Lines, environment: str) -> None:
    """Raises BadInput if the file is for another environment and has a service without variables.

    That service would point at the servers of the other environment.
    """
    if (own := own_environment(written)) == DEFAULT_ENVIRONMENT and "environment" not in written:
        return
    reader = Reader(lines)
    for where, service in reader.items(written.get("targets"), "targets"):
        if isinstance(service, dict) and not variables.is_in(_without(service, ("journeys", "connection"))):
            why = f"{service.get('name')} would get the nodes of {own} in {environment}."
            reader.bad(where, f"{why} Write its addresses and drivers as variables, such as ${{ADDRESS}}.")
    if reader.problems:
        raise BadInput(reader.problems)


def read(data: Json, lines: Lines) -> ApplicationFile:
    """Checks a document whose variables are filled in. Raises BadInput with all problems."""
    reader = _FileReader(lines)
    reader.mapping(data, "", KEYS)
    names = reader.service_names(data.get("targets"))
    entry = str(data.get("target") or next(iter(names), "")).strip()
    if names:
        reader.refuse_unknown(entry, names, "target")
    if "${" in (environment := own_environment(data)) or isinstance(data.get("environment"), dict | list):
        reader.bad("environment", "Enter the name of an environment, such as staging.")
    asked, saved = reader.tests(data.get("tests"), names) if names else ([], [])
    found = ApplicationFile(
        data=data,
        lines=lines,
        name=str(data.get("name") or "").strip(),
        environment=environment,
        entry=entry,
        settings=reader.settings(data),
        objectives=reader.strictest_objectives(data),
        questions=tuple(asked),
        experiments=tuple(saved),
        schedule=reader.schedule(data.get("schedule")),
    )
    if reader.problems:
        raise BadInput(sorted(reader.problems, key=lambda problem: problem.line or 0))
    return found


class _FileReader(Reader):
    def service_names(self, raw: object) -> list[str]:
        names: list[str] = []
        if not raw:
            self.bad("targets", "Describe the entry service and its dependencies.")
        for where, item in self.items(raw, "targets"):
            name = str(self.mapping(item, where, ()).get("name") or "").strip()
            if name in names:
                self.bad(f"{where}.name", f"Two services have the name {name!r}. Choose another one.")
            elif name:
                names.append(name)
            elif isinstance(item, Mapping):
                self.bad(f"{where}.name", "Enter a service name.")
        return names

    def refuse_unknown(self, name: str, services: Sequence[str], where: str) -> None:
        if name not in services:
            self.bad(where, f"{name!r} is not described under `targets`; {suggest(name, services)}")

    def settings(self, data: Json) -> Json:
        """Returns the assessment's options that the file sets, and reports bad values."""
        given = {key: data[key] for key in SETTINGS if key in data}
        if given.get("fail_on", FAIL_ON[0]) not in FAIL_ON:
            self.bad("fail_on", f"Use {' or '.join(FAIL_ON)}.")
        if not isinstance(given.get("like", ""), str):
            self.bad("like", "Enter the name of a topic, stream, queue or index.")
        texts = ("fail_on", "like")
        return {key: value if key in texts else self.yes_no(value, key) for key, value in given.items()}

    def strictest_objectives(self, data: Json) -> Objectives:
        parts = {"objectives": self.mapping(data.get("objectives") or {}, "objectives", objectives.KEYS)}
        parts |= {f"targets.{i}": each for i, each in enumerate(_mappings(data.get("targets")))}
        given = [self.part(partial(objectives.read, part, where)) for where, part in parts.items()]
        return objectives.strictest(Objectives(**limits) for limits in given if limits)

    def schedule(self, raw: object) -> Json | None:
        if raw is None:
            return None
        data = self.mapping({"cron": raw} if isinstance(raw, str) else raw, "schedule", SCHEDULE_KEYS)
        if isinstance(raw, str | Mapping) and not data.get("cron"):
            self.bad("schedule.cron", "Enter when the tests run, such as “weekdays at 9:30” or 30 2 * * 1-5.")
        return data

    def tests(self, raw: object, services: Sequence[str]) -> tuple[list[QuestionTest], list[SavedTest]]:
        """Reads the list under `tests`, and returns its questions and its saved experiments."""
        asked: list[QuestionTest] = []
        saved: list[SavedTest] = []
        if len(items := self.items(raw, "tests")) > MAX_TESTS:
            self.bad("tests", f"The list has {len(items):,} tests. Use at most {MAX_TESTS:,}.")
        for where, item in items[:MAX_TESTS]:
            if not isinstance(item, dict):
                self.bad(where, "Write a test as {service: db, question: down}, or as an experiment.")
            elif item.keys().isdisjoint(("name", "target", "faults")) or "question" in item:
                asked += self.questions(item, where, services)
            elif one := self.experiment(item, where, services):
                if one.experiment.name in (other.experiment.name for other in saved):
                    self.bad(f"{where}.name", "Two experiments have this name. Choose another one.")
                saved.append(one)
        return asked, saved

    def questions(self, raw: Json, where: str, services: Sequence[str]) -> list[QuestionTest]:
        """Reads one entry of `tests`, whose `question` may list several, and returns a test for each."""
        data = self.mapping(raw, where, ("service", "caller", "question"))
        service, caller = (str(data.get(key) or "").strip() for key in ("service", "caller"))
        if service:
            self.refuse_unknown(service, services, f"{where}.service")
        else:
            self.bad(f"{where}.service", "Name the service that fails.")
        if caller == ALL_CALLERS and caller not in services:
            caller = service
        elif caller:
            self.refuse_unknown(caller, services, f"{where}.caller")
        given = data.get("question")
        names = [str(name).strip() for name in (given if isinstance(given, list) else [given]) if name]
        if not names:
            self.bad(f"{where}.question", "Name a question, such as down, slow or node-killed.")
        for name in names:
            if not questions.is_known(name):
                known = suggest(name, questions.questions_in_order())
                self.bad(f"{where}.question", f"Unknown question {name!r}; {known}")
            elif caller not in ("", service) and not has_callers(name):
                self.bad(
                    f"{where}.caller", f"The question {name} is not asked of one caller. Remove `caller`."
                )
        return [QuestionTest(service, name, caller, where) for name in names]

    def experiment(self, raw: Json, where: str, services: Sequence[str]) -> SavedTest | None:
        """Reads an entry of `tests` that is an experiment. Returns None after reporting why it is unusable."""
        if "targets" in raw:
            self.bad(f"{where}.targets", "Remove this part. A test uses the services of the file.")
            return None
        if "objectives" in raw:
            self.bad(f"{where}.objectives", "Remove this part. A test uses the objectives of the file.")
            return None
        try:
            experiment = sizes.accept(raw)
        except BadInput as error:
            for problem in error.problems:
                self.bad(f"{where}.{problem.where}".rstrip("."), problem.message)
            return None
        for name in services_in(dict(experiment.to_document())):
            self.refuse_unknown(name, services, f"{where}.target" if name == experiment.target else where)
        return SavedTest(experiment, raw, where)


def has_callers(name: str) -> bool:
    """Returns whether this question is asked about the calls of each caller."""
    question, of_all = questions.get_question(name), questions.Trait.ONE_CALL | questions.Trait.HOLDS_ONE_CALL
    is_general = not (question.of_nodes or question.of_cluster or isinstance(question, questions.Search))
    return is_general and not question.traits & of_all


def services_in(experiment: Json) -> list[str]:
    """Returns the services that the document of an accepted experiment names."""
    names: dict[str, str] = {}
    Renaming(lambda name: names.setdefault(name, name), lambda _, node: node).apply(experiment)
    return list(names)


def _mappings(listed: object) -> list[Json]:
    """Returns a list's entries, with an empty mapping in place of each that is not a mapping."""
    return [each if isinstance(each, dict) else {} for each in listed] if isinstance(listed, list) else []


def _without(mapping: Json, keys: Collection[str]) -> Json:
    return {key: value for key, value in mapping.items() if key not in keys}


def _drop_monitor_keys(holder: Json) -> Json:
    if not isinstance(journeys := holder.get("journeys"), list):
        return holder
    return holder | {"journeys": [_without(j, [MONITOR]) if isinstance(j, dict) else j for j in journeys]}
