"""Writes the reference pages of docs/ that are made from the code: `python -m tests.reference`.

On each of them, all that follows MARK is replaced. They are checked in, so that Sphinx need not import the project.
"""

import inspect
import json
import os
from collections.abc import Callable, Iterable
from pathlib import Path

import django

from engine import ROOT, clients, drivers, kinds, managers, probes, workloads
from engine.assessment import questions, rules
from engine.assessment.advice import libraries
from engine.experiment.templates import templates
from engine.formats.json_object import markdown
from engine.formats.text import join
from engine.inspection import catalogue
from engine.judge.result import Result
from engine.lab import systems
from engine.parameters import parameters
from engine.proxy import toxics
from engine.records.events import Kinds
from engine.target import topology
from engine.target.connection import Connection
from tests import reference_commands, reference_settings

DOCS = ROOT / "docs"
MARK = "<!-- The rest of this page is generated: python -m tests.reference -->\n"


def _kinds() -> list[str]:
    parts = []
    for name, kind in kinds.built_in():
        facts = {
            "Other names": _code(kind.aliases),
            "Probe": f"[{name}](probes.md#{name})" + ", finds the leader" * probes.REGISTRY.get(name).leads,
            "Workloads": f"see the [client](clients.md#{name})" * (name in clients.REGISTRY),
            "Extra": _code([name] if kind.extra else []),
            "URLs": _code(f"{scheme}://" for scheme in kind.schemes),
            "Options": _code(kind.options),
            "Ports": ", ".join(map(str, kind.ports)),
            "Programs": _code(kind.programs),
            "Images": _code(kind.images),
            "Login from": _code(variable for names in kind.logins.values() for variable in names),
            "Own templates": ", ".join(t.title for t in templates() if t.name in kind.templates),
            "Failover managers": ", ".join(each.label for each in managers.of_kind(name) if each.label),
            "Settings that a run reads": _code(managers.settings(name)),
            "Settings in advice": _code(each.code for each in managers.safeguards(name) if each.is_proven),
            "Settings to check": _code(each.code for each in managers.safeguards(name) if not each.is_proven),
        }
        rows = [f"- **{title}:** {text}" for title, text in facts.items() if text]
        parts += [f"## {name}", f"**{kind.label}.** {catalogue.first_paragraph(type(kind))}", "\n".join(rows)]
    return parts


def _questions() -> list[str]:
    return [
        f"## {name}\n\n{inspect.getdoc(question)}"
        for name, question in questions.questions_in_order().items()
    ]


def _lab() -> list[str]:
    return [
        catalogue.section(
            catalogue.entry(name, cls), "##", [f"Needs: {join([each.name for each in cls.needs])}."]
        )
        for name, cls in systems.REGISTRY
    ]


def _events() -> list[str]:
    return ["## Events", markdown(Kinds).strip(), "## The result", markdown(Result).strip()]


def _findings() -> list[str]:
    parts = []
    for name in sorted(rules.REGISTRY.built_in(), key=lambda name: -rules.get_rule(name).harm):
        rule = rules.get_rule(name)
        fix = rule.fix.format(service="`web`", dependency="`db`")
        meaning, _, rest = (inspect.getdoc(rule) or "").partition("\n\nCause: ")
        cause, _, example = rest.partition("\n\nExample: ")
        assert example, f'End the docstring of the rule {name} with "Cause: …" and "Example: …".'
        facts = {
            "Cause": cause,
            "Example": example,
            "Fix, if the service `web` calls `db`" if fix != rule.fix else "Fix": fix,
            "Requirements": f"To test for this problem, chaosboard needs {rule.needs}.",
            "Reporting": f"chaosboard opens one finding per {' and '.join(rule.identity)}.",
        }
        rows = (f"- **{title}:** {' '.join(text.split())}" for title, text in facts.items())
        parts += [f"## {name}", f"**{rule.title}.** {meaning}", "\n".join(rows)]
    return parts


def _client_libraries() -> list[str]:
    parts = []
    for name in sorted({library.name for library in libraries.libraries()}, key=str.lower):
        rows = ["| finding | dependency | fix |", "|---|---|---|"]
        entries = [library for library in libraries.libraries() if library.name == name]
        for library in entries:
            usual = _fixes(library)
            rows += [f"| `{finding}` | {used} | {fix} |" for (finding, fix), used in usual.items()]
            for variant in library.variants:
                rows += [
                    f"| `{finding}` | {used}, with {variant.name} | {fix} |"
                    for (finding, fix), used in _fixes(library.with_variant(variant)).items()
                    if (finding, fix) not in usual
                ]
        parts += [f"## {name}", "\n".join(rows), f"See {join([f'<{each.docs}>' for each in entries])}."]
    return parts


def _fixes(library: libraries.Library) -> dict[tuple[str, str], str]:
    """Maps each finding and its fix to the kinds of dependency that get it."""
    return {
        (finding, fix): ", ".join(each for each in library.kinds if library.fix(finding, each) == fix)
        for finding in library.findings
        for kind in library.kinds
        if (fix := library.fix(finding, kind))
    }


def _code(words: Iterable[str]) -> str:
    return ", ".join(f"`{word}`" for word in dict.fromkeys(words))


def _probes() -> list[str]:
    def facts(name: str) -> list[str]:
        return ["Finds the leader: yes."] * probes.REGISTRY.get(name).leads

    return [catalogue.section(entry, "##", facts(entry.name)) for entry in catalogue.entries("probes")]


def _workloads() -> list[str]:
    common = parameters(workloads.Workload)
    parts = ["## Parameters of all workloads", catalogue.table(common), "## All workloads"]
    for name, cls in workloads.REGISTRY:
        able = [
            f"[{kind}](clients.md#{kind})" for kind, client in clients.REGISTRY if cls.keeps in client.keeps
        ]
        facts = [f"Clients: {join(able)}.", f"Checkers: {join([f'`{each}`' for each in cls.checkers])}."]
        parts.append(catalogue.section(catalogue.entry(name, cls, without=common), "###", facts))
    return parts


def _clients() -> list[str]:
    parts = []
    for name, cls in clients.REGISTRY:
        able = [
            f"[{w}](workloads.md#{w})" for w, workload in workloads.REGISTRY if workload.keeps in cls.keeps
        ]
        facts = [f"Workloads: {join(able)}.", f"Reads from replicas: {'no' if cls.replicas else 'yes'}."]
        parts.append(catalogue.section(catalogue.entry(name, cls), "##", facts))
    return parts


def _selectors() -> list[str]:
    sections = (
        f"### Selector {name}\n\n{catalogue.first_paragraph(cls)}\n\n{catalogue.table(parameters(cls))}"
        for name, cls in drivers.selectors().items()
    )
    return ["## Parameters of selectors", *sections]


def _templates() -> list[str]:
    rows = [(each.title, each.teaches, each.good) for each in templates()]
    return [_table(("template", "shows", "expectations"), rows)]


def _topologies() -> list[str]:
    rows = [
        (f"`{name}`", kind.help, kind.whom or "–", str(kind.least))
        for name, kind in topology.KINDS.items()
        if name != topology.BY_HAND
    ]
    return ["## Topologies", _table(("topology", "effect", "argument", "nodes needed"), rows)]


def _toxics() -> list[str]:
    rows = [
        (
            f"`{name.replace('-', '_')}`",
            catalogue.first_paragraph(cls),
            _code(
                f"{key}: {json.dumps(value)}"
                for key, value in (cls.attributes | cls.extra_attributes).items()
            ),
        )
        for name, cls in toxics.REGISTRY
    ]
    return ["### Toxics", _table(("toxic", "effect", "attributes and their defaults"), rows)]


def _table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    first, *others = (f"| {' | '.join(cells)} |" for cells in (head, *rows))
    return "\n".join([first, "|---" * len(head) + "|", *others])


ENDS: dict[str, Callable[[], list[str]]] = {
    "connections": lambda: [catalogue.table(parameters(Connection))],
    "drivers": _selectors,
    "experiments": _templates,
    "network-faults": _topologies,
    "link-proxy": _toxics,
    "events": _events,
    "lab": _lab,
    "questions": _questions,
    "kinds": _kinds,
    "findings": _findings,
    "libraries": _client_libraries,
    "probes": _probes,
    "workloads": _workloads,
    "clients": _clients,
    "commands": reference_commands.sections,
    "settings": reference_settings.sections,
}
PAGES = ("faults", *ENDS)


def file_of(page: str) -> Path:
    return DOCS / f"{page}.md"


def current(page: str) -> str:
    """The page as the code has it now."""
    if page == "faults":
        return catalogue.markdown()
    written, _ = file_of(page).read_text().split(MARK)
    return f"{written}{MARK}\n" + "\n\n".join(ENDS[page]()) + "\n"


if __name__ == "__main__":
    os.environ["DJANGO_SETTINGS_MODULE"] = "tests.settings"
    django.setup()
    for page in PAGES:
        file_of(page).write_text(current(page))
