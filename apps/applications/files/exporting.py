"""Writes the file of an application. All that leads to the servers of its environment becomes a variable."""

import re
from collections.abc import Sequence
from typing import Any

from apps.accounts.visibility import all_that_is_seen
from apps.applications.files import stored
from apps.applications.files.secrets import STORED, Secrets, variable_name
from apps.applications.lookup import Application
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.assessments.lists.proposals import place_of
from apps.experiments.models import Experiment
from engine.assessment import questions
from engine.assessment.lists import file, variables
from engine.assessment.plan_parts import registered_name
from engine.experiment import objectives
from engine.formats import document
from engine.formats.json_object import Json
from engine.formats.yaml_rewriting import find_comments, nest_as_item
from engine.target.connection import DESTINATIONS
from engine.target.destination import Destination

HEADER = """\
# Run these tests: chaosboard assess FILE
# Make a dashboard match this file: chaosboard apply FILE
# For another environment, add its values under `variables`, and apply with --environment NAME.
"""
# Their values name servers, processes or files of one environment.
_OF_ONE_ENVIRONMENT = {"address", "upstream", "aliases", "driver", "selector", "dashboard", "command", "undo"}
_OF_ONE_ENVIRONMENT |= {"arguments", "url", "entry", "logs"}
_SENT_OR_EXPECTED = {"json", "form", "body", "headers", "expect", "keep"}
_ORIGIN = re.compile(r"[a-z]+://[\w.:\[\]-]+")


def export_application(application: Application) -> str:
    """Returns the application as YAML, without secrets and with only what the reader may see.

    The same stored application always gives the same text.
    """
    with all_that_is_seen():
        entry, test_list = application.entry, application.test_list
        rows = stored.services_of(entry)
        tests, left_out = stored.tests_within(test_list, rows)
        names, aims = [row.name for row in rows], _VariableExtractor()
        services = [Secrets(stored.service_document(row), row.name).hidden for row in rows]
        limits = {key: services[0].pop(key) for key in objectives.KINDS if key in services[0]}
        services = [aims.replace_in_service(service) for service in services]
        for row, service in zip(rows, services, strict=True):
            for journey, written in stored.journeys_of(row).items():
                if stored.is_journey_within(written, names):
                    hidden = Secrets(written, owner := f"{row.name} {journey.name}", is_journey=True).hidden
                    service.setdefault("journeys", []).append(aims.replace(hidden, [owner]))
                else:
                    left_out += 1
        items = [document.dump([each]) for each in variables.escape(_questions_to_write(tests))]
        items += [_write_experiment(test.experiment, aims) for test in tests if test.experiment]
        schedule = stored.schedule_document(test_list.schedule) if test_list.is_scheduled else {}
    environment = entry.environment.name
    top = {"name": entry.application_name, "environment": environment, "target": entry.name}
    sections = [
        variables.escape(top | _settings_to_write(test_list)),
        {variables.KEY: aims.values and {environment: aims.values}},
        {"objectives": limits},
        {"targets": services},
    ]
    texts = [*map(_dump_section, sections), "".join(["tests:\n", *items]) if items else ""]
    texts.append(_dump_section({"schedule": variables.escape(schedule)}))
    why = "Each needs a service that is deleted, or in another team, environment or application."
    notice = f"# Left out: {left_out:,} of its tests and journeys. {why}\n" if left_out else ""
    return "\n".join([HEADER + notice, *filter(None, texts)])


def _write_experiment(experiment: Experiment, aims: "_VariableExtractor") -> str:
    """Returns the experiment as a YAML item of `tests`, with its comments."""
    hidden = Secrets(stored.experiment_document(experiment), experiment.name).hidden
    wanted, text = aims.replace(hidden, [experiment.name]), stored.experiment_text(experiment)
    return nest_as_item(text, wanted) if find_comments(text) else document.dump([wanted])


def _dump_section(section: Json) -> str:
    """Returns the section as YAML in block style, without its empty values."""
    # The empty list keeps the section from becoming one line in braces.
    text = document.dump({key: value for key, value in section.items() if value} | {"_": []})
    return text.removesuffix("_: []\n")


def _settings_to_write(test_list: ListOfTests) -> Json:
    """Returns the settings that are set. `fail_on` always is, since the terminal has another default."""
    return {key: value for key, value in stored.settings_of(test_list).items() if value}


def _questions_to_write(tests: Sequence[ListedTest]) -> list[Json]:
    """Returns one entry for all questions about the same service and caller."""
    order, asked = list(questions.questions_in_order()), dict[tuple[str, str], list[str]]()
    for caller, service, question in (place_of(test) for test in tests if not test.experiment_id):
        own = file.ALL_CALLERS if file.has_callers(question) else ""
        asked.setdefault((service, own if caller == service else caller), []).append(question)
    return [
        {
            "service": service,
            **({"caller": caller} if caller else {}),
            "question": sorted(names, key=lambda name: (order.index(registered_name(name)), name)),
        }
        for (service, caller), names in sorted(asked.items())
    ]


class _VariableExtractor:
    """Replaces the values that belong to one environment by variables, and collects their `values`."""

    def __init__(self) -> None:
        self.values: Json = {}
        self._by_address: dict[str, str] = {}  # the variables of the addresses that other texts may repeat

    def replace_in_service(self, service: Json) -> Json:
        """Returns the service's document with variables for its addresses and drivers."""
        nodes = [dict(node) for node in service.get("nodes", ())]
        for node in nodes:
            if node["name"] == node.get(
                "address"
            ):  # in another environment, it is named after its address there
                del node["name"]
        rest = {key: value for key, value in service.items() if key != "nodes"}
        if (
            len(nodes) > 1
            and "driver" in nodes[0]
            and all(n.get("driver") == nodes[0]["driver"] for n in nodes)
        ):
            for node in nodes:
                rest["driver"] = node.pop("driver")
        name = service["name"]
        owners = [f"{name} {i}" for i in range(1, len(nodes) + 1)] if len(nodes) > 1 else [name]
        replaced: Json = self.replace(rest, [name])
        listed = [self.replace(node, [owner]) for node, owner in zip(nodes, owners, strict=False)]
        return replaced | ({"nodes": listed} if listed else {})

    def replace(self, value: Any, path: list[str]) -> Any:
        """Returns the value with a variable in place of each part that is specific to one environment.

        `path` has the name of the value's owner, and then the keys that lead to the value.
        """
        if _is_environment_specific(value, path[1:]):
            variable = self._add_variable([path[0], path[-1]], value)
            if path[-1] in ("address", "upstream"):
                self._by_address.setdefault(value, variable)
            return variable
        if isinstance(value, dict):
            return {key: self.replace(part, [*path, str(key)]) for key, part in value.items()}
        if isinstance(value, list):
            return [self.replace(part, path) for part in value]
        return self._replace_in_text(value, path) if isinstance(value, str) else value

    def _replace_in_text(self, text: str, path: list[str]) -> str:
        text = variables.escape(text)
        if path[-1] not in ("name", "target", "service", "depends_on", "optional", "description"):
            for address, variable in self._by_address.items():
                text = re.sub(rf"(?<![\w.-]){re.escape(address)}(?!\d)", variable, text)
            if (origin := _ORIGIN.match(text)) and _SENT_OR_EXPECTED.isdisjoint(path[1:]):
                if origin[0] not in self._by_address:
                    self._by_address[origin[0]] = self._add_variable(
                        ["url", origin[0].partition("://")[2]], origin[0]
                    )
                text = self._by_address[origin[0]] + text[origin.end() :]
        return STORED.sub(lambda found: self._add_variable([found[1]], found[0]), text)

    def _add_variable(self, words: list[str], value: object) -> str:
        taken = [name for name, other in self.values.items() if other != value]
        self.values[name := variable_name(words, taken)] = value
        return f"${{{name}}}"


def _is_environment_specific(value: object, keys: Sequence[str]) -> bool:
    """Returns whether the whole value at these keys belongs to one environment."""
    if not keys or isinstance(value, bool) or not _SENT_OR_EXPECTED.isdisjoint(keys[:-1]):
        return False
    if keys[-1] == "to" and keys[0] == "faults":
        return bool(Destination.read(str(value)).addresses)
    is_of_connection = list(keys[:-1]) == ["connection"] and keys[-1] in (*DESTINATIONS, "host")
    return is_of_connection or keys[-1] in _OF_ONE_ENVIRONMENT
