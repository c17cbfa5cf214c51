"""Experiments to and from the formats of other tools, on the services in chaosboard."""

from collections.abc import Iterator, Mapping
from typing import Any

from django import forms
from django.conf import settings

from apps.experiments.models import Experiment
from apps.journeys import surroundings
from apps.targets.dependencies import complete
from apps.targets.models import Target
from apps.targets.names import find_service, services_in
from engine import exchange
from engine.errors import BadInput, Problem
from engine.exchange.chaos_toolkit_export import export
from engine.formats import document
from engine.formats.json_object import Json
from engine.target import Target as EngineTarget


def read(
    source: str | Mapping[str, Any], target: str = "", environment: str = ""
) -> exchange.Imported | None:
    """The experiment of another tool, on `target` or on the service that it fits; None for chaosboard's own.

    Without `environment`, a service that has a namesake never fits.
    """
    return exchange.read(source, _services(environment), target=target)


def _services(environment: str) -> Iterator[EngineTarget]:
    yield from (row.to_engine() for row in services_in(environment, rows=complete()).values())


def read_or_describe(text: str, environment: str = "") -> exchange.Imported | None:
    """As `read`. Where no service fits, the experiment describes the services of the file."""
    imported = read(text, environment=environment)
    return exchange.read(text) if imported and not imported.document["target"] else imported


def to_own(source: str | Mapping[str, Any], environment: str) -> str | Mapping[str, Any]:
    """The YAML for an experiment of another tool; chaosboard's own as they are. Raises BadInput."""
    imported = read(source, environment=environment)
    if imported is None:
        return source
    if not imported.document["target"]:
        why = f"No service matches this {imported.tool} experiment. Add the service first."
        raise BadInput([Problem("target", why)])
    return imported.to_yaml()


def to_chaos_toolkit(experiment: Experiment) -> Json:
    """The newest version, for `chaos run` on this host. Raises BadInput where it is impossible by now."""
    version = experiment.current
    if version is None:
        raise BadInput([Problem("", "The experiment has no version.")])
    definition, target = version.to_engine(), experiment.target
    own, watched, others = surroundings.services_for_run(definition, target.to_engine(), target)
    return export(definition, own, [*watched, *others], settings.CHAOSBOARD_STATE)


class ImportForm(forms.Form):
    file = forms.FileField(required=False, help_text="YAML or JSON.")
    text = forms.CharField(
        label="or paste it",
        required=False,
        strip=False,
        widget=forms.Textarea(attrs={"rows": 14, "class": "mono code", "spellcheck": "false", "wrap": "off"}),
    )
    target = forms.TypedChoiceField(
        label="service",
        required=False,
        choices=lambda: [
            ("", "Detect from the file"),
            *((row.label, row.label) for row in Target.objects.all()),
        ],
        coerce=find_service,
        empty_value=None,
    )

    def clean(self) -> dict[str, Any]:
        """Puts the file's text into `text`, and the experiment of another tool into `imported`."""
        cleaned = super().clean() or {}
        if file := cleaned.get("file"):
            cleaned["text"] = _text_of(file)
        if not cleaned.get("text", "").strip():
            raise forms.ValidationError("Select a file or paste its text.")
        target = cleaned.get("target")
        try:
            chosen = (target.name, target.environment.name) if target else ()
            cleaned["imported"] = imported = read(cleaned["text"], *chosen)
        except BadInput as error:
            raise forms.ValidationError([str(problem) for problem in error.problems]) from None
        if imported and not imported.document["target"]:
            self.data = {**self.data.dict(), "text": cleaned["text"]}
            self.add_error("target", "No service matches the file. Select a service.")
        return cleaned


def _text_of(file: Any) -> str:
    try:
        return document.read_text(file, file.name)
    except BadInput as error:
        raise forms.ValidationError(str(error)) from None
