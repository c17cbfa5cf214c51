"""Plans, reports and findings as a reader may see them: the services of other teams have neutral names.

What a finding quotes of such a service is withheld, and so is each field that `_sharing` does not list.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from apps.accounts.visibility import all_that_is_seen, is_limited, once
from apps.assessments import _private, _sharing
from apps.runs.access import call_names
from apps.runs.models import Run
from apps.runs.visibility.involved import Involved
from apps.runs.visibility.public import PublicVeil
from apps.runs.visibility.veil import LEFT_OUT, Veil
from apps.targets import hidden
from apps.targets.fields import Reader
from engine import faults
from engine.assessment.plan_parts import CALLS, EXPERIMENT, Options, Plan
from engine.assessment.result import Finding, Report
from engine.errors import EngineError, Refused
from engine.formats.json_object import Json

# Keys whose values are fixed words, the numbers of runs, or about the reader's own code
FIXED = frozenset({
    "chart", "declared", "fault", "impact", "kind", "measured", "question", "questions", "run", "runs", "severity",
    "verdict", "kinds", "class", "fail_on", "type", "trace_id", "location", "library",
    "label", "experiment", "fault_kinds", "action", "code", "state", "only_with", "situation", "met",
    "reads",
})  # fmt: skip
HIDDEN_CALL = "(hidden)"


def veil_of(row: Any) -> Veil:
    """Returns what hides other teams' services in this assessment or finding from the present reader."""
    if not is_limited():
        return Veil()
    return once((Veil, type(row), row.pk), lambda: Veil(row.involved))


def redact_column(row: Any, stored: Any) -> Any:
    """Returns a stored value of the row, with neutral names for the services of other teams."""
    veil = veil_of(row)
    return _redact_nested(stored, veil) if veil else stored


def keep_listed_fields(kind: Any, renamed: Any, veil: Veil) -> Any:
    """Returns `renamed`, a value of type `kind`, with only the fields in `_sharing.TABLE` if a service is hidden."""
    return Reader(_sharing.TABLE, set(veil.names.values())).read(kind, renamed) if veil else renamed


def redact_plan(row: Any, stored: Json) -> Any:
    return keep_listed_fields(Plan, redact_column(row, stored), veil_of(row))


def redact_report(row: Any, stored: Json) -> Any:
    shown = _private.redact_report(stored, _visible_services(row), sees_all=not veil_of(row))
    if shown.get("tests") and (veil_of(row) or hidden.known().hidden):
        shown["tests"] = [
            test | {"text": _text_of_test(test, shown, veil_of(row))} for test in shown["tests"]
        ]
    shown = redact_column(row, shown | {"calls": []})
    shown = keep_listed_fields(
        Report, shown | {"calls": veil_of(row).calls(stored.get("calls", ()))}, veil_of(row)
    )
    return public_report(shown) if row.is_public else _private.with_cleanup_texts(shown)


def _text_of_test(test: Json, shown: Json, veil: Veil) -> str:
    """Returns the test's text, which may quote a finding, a run or a reason, as the reader may see it."""
    if test["findings"]:
        return next(
            (str(each["text"]) for each in shown["findings"] if each["key"] == test["findings"][0]), ""
        )
    if test["question"] == EXPERIMENT and test["run"]:
        keys = tuple(
            int(each["run"]) for each in shown["tests"] if each["question"] == EXPERIMENT and each["run"]
        )
        return once((_headlines_of, keys), lambda: _headlines_of(keys)).get(int(test["run"]), "")
    if not (veil and test["text"]):
        return str(test["text"])
    if test["question"] == EXPERIMENT and test["service"] in veil.names:
        return f"{LEFT_OUT}."
    return (
        _private.UNTRIED if test["question"] == CALLS else str(_redact_nested(test["text"], veil, "reason"))
    )


def _headlines_of(keys: Sequence[int]) -> dict[int, str]:
    with all_that_is_seen():
        runs = Run.objects.defer("result", "target_document").filter(pk__in=keys)
        return {run.pk: run.headline for run in runs}


def public_report(stored: Json) -> Json:
    """Returns the report for readers without a login. Other teams' services must have neutral names already."""
    shown = _private.redact_report(stored, (), sees_all=False) | {
        key: [public_finding(Finding.from_dict(one)).to_dict() for one in stored.get(key, ())]
        for key in _private.LISTS
    }
    shown = Reader(_sharing.TABLE, is_anonymous=True).read(Report, shown)
    return _private.with_cleanup_texts(_redact_nested(shown, PublicVeil()))


def redact_options(row: Any, stored: Json) -> Any:
    return (
        keep_listed_fields(Options, redact_column(row, stored | {"calls": [], "known": None}), veil_of(row))
        if veil_of(row)
        else stored
    )


def redact_finding(row: Any, stored: Json) -> Any:
    if stored.get("kind") in _private.OF_ALERTS and hidden.known().hidden:
        run = Run.objects.defer("result").filter(pk=row.run_id).first()
        if not run or run.veil.alerts.hidden_labels:
            stored = _private.without_alerts(stored)
    shown = redact_column(
        row, _private.redact_finding(stored, _visible_services(row), sees_all=not veil_of(row))
    )
    return keep_listed_fields(Finding, shown, veil_of(row))


def public_finding(found: Finding) -> Finding:
    """Returns the finding for readers without a login, who see no logs and no code."""
    shown = _private.redact_finding(_private.without_alerts(found.to_dict()), (), sees_all=False) | {
        "missing": ""
    }
    return Finding.from_dict(Reader(_sharing.TABLE, is_anonymous=True).read(Finding, shown))


def _visible_services(row: Any) -> set[str]:
    return {service["name"] for service in row.involved} - veil_of(row).names.keys()


def redact_reason(row: Any, stored: str) -> str:
    """Returns a text that may quote the error of a run, as the present reader may see it."""
    veil = veil_of(row)
    return _redact_nested(stored, veil, "reason") if veil else stored


def redact_value(stored: Any, involved: Sequence[Involved], kind: Any = None) -> Any:
    """Redacts a value that is in no row, such as a preview, for the present reader.

    The reader always sees the first of `involved`. An object needs its type as `kind`.
    """
    veil = Veil(involved) if is_limited() else Veil()
    return keep_listed_fields(kind, _redact_nested(stored, veil), veil) if veil else stored


@contextmanager
def redact_errors(row: Any) -> Iterator[None]:
    """Hides the services of other teams in an EngineError of the block, and raises it as Refused."""
    try:
        yield
    except EngineError as error:
        if veil := veil_of(row):
            raise Refused(veil.error(str(error))) from None
        raise


def _redact_nested(value: Any, veil: Veil, key: str = "") -> Any:
    """Walks through a JSON value, and removes what the veil hides. `key` is the value's own key."""
    if key in FIXED:
        return value
    if isinstance(value, str):
        return veil.error(call_names.in_text(value)) if key in ("reason", "pace") else veil.text(value)
    if key == "entries":  # without any, it would claim that all calls were tried
        return [HIDDEN_CALL] if value else []
    if isinstance(value, dict) and (private := faults.find_fault_class(key).private_parameters):
        value = {name: item for name, item in value.items() if name not in private}
    if isinstance(value, list):
        return [_redact_nested(item, veil, "services" if key == "services" else "") for item in value]
    if key == "document":  # its probes and journeys have details that no name reveals
        value = {name: value[name] for name in ("name", "target", "faults") if name in value}
    if isinstance(value, dict) and key == "journeys":  # their names by other names
        return {veil.text(name): veil.text(other) for name, other in value.items()}
    if isinstance(value, dict) and key == "services" and value["name"] in veil.names:
        value = {"name": value["name"], "kind": "", "nodes": 0}
    if isinstance(value, dict) and value.get("question") == EXPERIMENT and "remedy" in value:
        value = _redact_skipped_experiment(value, veil)
    if isinstance(value, dict) and value.get("library") and "fix" in value:
        # The fix for a library names no service: its `redis` is code.
        return {
            name: item if name == "fix" else _redact_nested(item, veil, name) for name, item in value.items()
        }
    if isinstance(value, dict):
        return {name: _redact_nested(item, veil, name) for name, item in value.items()}
    return value


def _redact_skipped_experiment(gap: Json, veil: Veil) -> Json:
    """Withholds from other teams why an experiment can't run, since that may quote its document."""
    name = {"experiment": veil.text(gap["experiment"])} if "experiment" in gap else {}
    is_withheld = veil.is_anonymous or gap["service"] in veil.names
    return gap | name | ({"reason": f"{LEFT_OUT}.", "remedy": ""} if is_withheld else {})
