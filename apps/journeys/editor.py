"""The editor of a journey, as a form or as YAML. Its page is the only state until the journey is saved."""

import re
from collections.abc import Iterable
from typing import Any

import orjson
from django.http import QueryDict

from apps.journeys.forms import KINDS, PARTS, JourneyForm, RequestForm, RequestForms, YamlForm
from apps.targets.models import Target
from apps.targets.names import keys_in
from engine.credentials import SEALED
from engine.errors import BadInput, Problem
from engine.formats import document
from engine.formats.json_object import Json
from engine.formats.yaml_rewriting import rewrite

_SEALED = re.compile(rf"{SEALED}[\w=-]{{22,}}")
_NUMBERED = re.compile(rf"{SEALED}(\d{{1,3}})(?![\w=-])")


class Editor:
    """Shows `journey`, or what was `sent`. A sealed secret is shown as `sealed:1`, and waits in `secrets`.

    `yaml` has the journey's comments. The form passes it on in a hidden field.
    """

    def __init__(
        self,
        target: Target,
        journey: Json | None = None,
        sent: QueryDict | None = None,
        *,
        as_yaml: bool = False,
        yaml: str = "",
    ) -> None:
        self.as_yaml = sent.get("mode") == "yaml" if sent else as_yaml
        self.secrets = sent.getlist("secret") if sent else []
        self.lines: document.Lines = {}
        self.problems: list[str] = []  # that belong to no field
        self._rows: dict[str, RequestForm] = {}  # by their places in the document
        shown = _substitute_in_json(journey or {}, _SEALED, self._secret_to_number)
        self.yaml = sent.get("text", "").replace("\r\n", "\n") if sent else rewrite(yaml, shown)
        if self.as_yaml:
            self.form: Any = YamlForm(sent, initial={"text": self.yaml})
            return
        others = [name for name in keys_in(target.environment.name) if name != target.name]
        services = {"": target.name} | {name: name for name in others}
        rows = [RequestForm.values(part, request) for part in PARTS for request in shown.get(part, ())]
        self.form = JourneyForm(sent, initial=JourneyForm.values(shown))
        self.requests: Any = RequestForms(
            sent, initial=rows, prefix="request", form_kwargs={"services": services}
        )
        for row in self.requests:
            row.empty_permitted = False

    def commented_yaml(self, checked: Json) -> str:
        """Returns the YAML to store with the `checked` journey. It has no secrets, and is empty without comments."""
        return rewrite(self.yaml, _substitute_in_json(checked, _SEALED, SEALED)) if "#" in self.yaml else ""

    def _secret_to_number(self, sealed: re.Match[str]) -> str:
        if sealed[0] not in self.secrets:
            self.secrets.append(sealed[0])
        return f"{SEALED}{self.secrets.index(sealed[0]) + 1}"

    def _number_to_secret(self, numbered: re.Match[str]) -> str:
        if not 1 <= int(numbered[1]) <= len(self.secrets):
            raise BadInput(
                [Problem("", f"This journey has no secret named {numbered[0]}. Enter the value itself.")]
            )
        return self.secrets[int(numbered[1]) - 1]

    def journey(self, up: str = "") -> Any:
        """Returns the posted journey as a document, with request number `up` moved one place up.

        Raises BadInput, with an empty list of problems if the form's fields already show them.
        """
        if not self.form.is_valid() or not (self.as_yaml or self.requests.is_valid()):
            raise BadInput(
                [] if self.as_yaml else [Problem("", str(e)) for e in self.requests.non_form_errors()]
            )
        if self.as_yaml:
            data, self.lines = document.load(self.form.cleaned_data["text"])
        else:
            data = self.form.document()
            ordered = list(self.requests)
            for i in range(1, len(ordered)):
                if str(i) == up:
                    ordered.insert(i - 1, ordered.pop(i))
            for part in PARTS:
                rows = [row for row in ordered if row.cleaned_data["part"] == part]
                data |= {part: [row.document() for row in rows]} if rows else {}
                self._rows |= {f"{part}.{i}": row for i, row in enumerate(rows)}
        return _substitute_in_json(data, _NUMBERED, self._number_to_secret)

    def show_problems(self, problems: Iterable[Problem]) -> None:
        for problem in problems:
            part, _, rest = problem.where.partition(".")
            number, _, key = rest.partition(".")
            key = key.partition(".")[0]
            if row := self._rows.get(f"{part}.{number}"):
                if key in KINDS:
                    key = "body"
                elif key == row.cleaned_data.get("source"):
                    key = "address"
                row.add_error(key if key in row.fields else None, problem.message)
            elif not self.as_yaml and problem.where in self.form.fields:
                self.form.add_error(problem.where, problem.message)
            else:
                self.problems.append(str(problem) if self.as_yaml else problem.message)


def _substitute_in_json(data: Any, pattern: re.Pattern[str], replacement: Any) -> Any:
    """Replaces the pattern throughout the data's JSON. Sealed secrets have no character that JSON escapes."""
    text = orjson.dumps(data, option=orjson.OPT_NON_STR_KEYS).decode()
    return orjson.loads(pattern.sub(replacement, text))
