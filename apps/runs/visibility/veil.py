"""What a run has stored, with the services of other teams under neutral names. Verdicts and figures stay as they are.

Names of services, probes, journeys, nodes and requests are replaced as whole words. What such a service answered is left out.
Of the rest, the reader gets only the fields that `access/result_fields.py` and `event_fields.py` list.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from apps.runs.access import call_names, event_fields
from apps.runs.access.alerts import HiddenAlerts
from apps.runs.visibility.involved import Involved
from apps.targets.fields import Reader
from apps.targets.hidden import NEUTRAL, is_hidden, neutral
from engine.formats.json_object import Json
from engine.formats.text import capitalize, uncapitalize
from engine.judge.result import Result
from engine.records.events import StoredEvent
from engine.target import TargetDocument
from engine.wire.errors import quoted_bodies

LEFT_OUT = "Only its team sees the details"
# Keys whose values are fixed words, or about the target alone
KEPT = frozenset({
    "by", "checks", "convergence", "ending", "faults", "kind", "known_by", "leader_changes", "leadership", "level",
    "phase", "phases", "split_brain", "started_at", "steps", "target", "verdict", "versions", "workload",
    "impact", "impact_basis", "outage_ended_by", "source", "timeline", "work",
})  # fmt: skip
OF_THE_TARGET = ("fault", "leader", "violation", "extension", "phase")  # kinds of events
OF_FAULTS = ("line", "text", "effect", "untested", "reach", "summary")  # keys of sentences about a fault
FAILED_REQUESTS = (
    "first_failure",
    "first_failure_after",
    "changed_answer",
    "first_blamed",
)  # keys of a journey under a fault
ERRORS = ("Not started: ", "Run error: ")  # how headlines begin that quote an error


class Veil:
    """Hides other teams' services in one run from the present reader. It is false if none is hidden."""

    is_anonymous = False

    def __init__(self, involved: Sequence[Involved] = ()) -> None:
        self.alerts = HiddenAlerts()  # a run sets its own
        hidden = {i: s for i, s in enumerate(involved) if i and is_hidden(s["key"], s["team"])}
        self.names = {s["name"]: neutral(s["key"] or f"0{i}") for i, s in hidden.items()}
        self._reader = Reader(event_fields.TABLE, set(self.names.values()), self.is_anonymous)
        self.watched = [self.names[s["name"]] for s in hidden.values() if s["probes"]]
        self._probes = {
            probe: self.names[s["name"]] + (f" probe {n}" if len(s["probes"]) > 1 else "")
            for s in hidden.values()
            for n, probe in enumerate(s["probes"], 1)
        }
        self._hidden_nodes = {word for s in hidden.values() for word in (*s["nodes"], *s["addresses"])}
        seen = [s for i, s in enumerate(involved) if i not in hidden]
        self._seen = {word for s in seen for word in (s["name"], *s["nodes"])}
        self._words = self._replacements(list(hidden.values()), seen) if hidden else {}
        effects = "|".join(re.escape(name) for s in hidden.values() for name in s.get("effects", ()))
        self._why_unread = re.compile(rf"(?i)(effect (?:{effects or '(?!)'}) not tested): .*")
        words = "|".join(map(re.escape, sorted(self._words, key=len, reverse=True)))
        self._word = re.compile(rf"(?<![\w-])(?<!\d\.)(?:{NEUTRAL.pattern}|{words})(?![\w-]|\.\d)")

    def __bool__(self) -> bool:
        return bool(self.names)

    @property
    def _is_restricted(self) -> bool:
        return self.is_anonymous or bool(self)

    def _replacements(self, hidden: list[Involved], seen: list[Involved]) -> dict[str, str]:
        """Returns the neutral form of each word that reveals a hidden service.

        A word that a visible service has too stays, unless it is the name of a hidden one.
        """
        words: dict[str, str] = {}
        for service in hidden:
            words |= dict.fromkeys(service["addresses"], "its address")
            words |= dict.fromkeys(service["requests"], "a check")
            nodes = (node for node in service["nodes"] if not node.isdecimal())  # figures stay
            words |= dict.fromkeys(nodes, f"a node of {self.names[service['name']]}")
            words |= dict.fromkeys(service.get("effects", ()), "recorded")
            words |= dict.fromkeys(service.get("former_names", ()), self.names[service["name"]])
            for number, experiment in enumerate(service.get("experiments", ()), 1):
                words[experiment] = f"experiment {number} of {self.names[service['name']]}"
            for journey in service.get("journeys", ()):  # a headline has its plural
                words[journey] = f"a journey of {self.names[service['name']]}"
                words[f"{journey}s"] = f"passes of {self.names[service['name']]}"
        words |= self._probes | self.names
        words = {form: new for word, new in words.items() for form in _spellings(word)} | words
        for service in seen:
            own = (
                service["name"],
                *service["probes"],
                *service["nodes"],
                *service["addresses"],
                *service["requests"],
                *service.get("effects", ()),
                *(word for journey in service.get("journeys", ()) for word in (journey, f"{journey}s")),
            )
            words |= {word: word for word in own if word not in self.names}
        return {word: new for word, new in words.items() if word}

    def text(self, text: str) -> str:
        """Returns the text with neutral words for all that names a hidden service."""
        if not self:
            return text
        shown = self._word.sub(
            lambda word: self._words.get(word[0], word[0]), self._why_unread.sub(r"\1", text)
        )
        return self._cut_before_quote(shown) if shown.startswith(ERRORS) else shown

    def headline(self, text: str) -> str:
        """Redacts a headline. If any service is hidden, call names go too, since they don't say whose they are."""
        text = self.alerts.headline(text)
        return self.text(call_names.in_text(text)) if self._is_restricted else text

    def calls(self, rows: Iterable[Json]) -> list[Json]:
        """Returns the rows of the table of calls that involve no hidden service."""
        return list(self._redact_json(call_names.rows_without(rows, self.names)) if self else rows)

    def fault(self, text: str) -> str:
        """Redacts a sentence about a fault, which may name a hidden service as its destination."""
        return str(self._redact_destinations(text, "line")) if self else text

    def error(self, text: str) -> str:
        """Redacts an error, and cuts it off where it begins to quote a hidden service."""
        return self._cut_before_quote(self.text(text))

    def _cut_before_quote(self, text: str) -> str:
        quoting = re.search(rf"{NEUTRAL.pattern}.*?(?=[:.] )", text)
        return f"{text[: quoting.end()]}. {LEFT_OUT}" if quoting else text

    def target(self, document: Json) -> Json:
        if self._is_restricted:
            document = self._reader.read(TargetDocument, document)
        named = [key for key in ("depends_on", "optional") if key in document]
        return {**document, **{key: [self.names.get(name, name) for name in document[key]] for key in named}}

    def result(self, stored: Json) -> Json:
        shown = self._with_neutral_names(self.alerts.result(stored))
        return dict(self._reader.read(Result, shown)) if self._is_restricted else shown

    def _with_neutral_names(self, stored: Json) -> Json:
        if not self:
            return stored
        walked = {key: value for key, value in stored.items() if key not in ("measurements", "traced_calls")}
        result: Json = self._redact_json(call_names.remove_from_headlines(walked))
        if "traced_calls" in stored:
            result["traced_calls"] = self.calls(stored["traced_calls"])
        result |= {key: stored[key] for key in ("name",) if key in stored}
        if "measurements" in stored:
            result["measurements"] = {
                name: [self._redact_measurement(row) for row in rows if self._shows_row(name, row)]
                for name, rows in stored["measurements"].items()
                if isinstance(rows, list)
            }
        self._withhold_responses(result)
        if stored.get("ending") == "failed":
            result["ending_reason"] = self.error(stored.get("ending_reason") or "")
            for row in result.get("evidence") or ():
                row |= {
                    key: self._cut_before_quote(row[key]) for key in ("headline", "measured") if row.get(key)
                }
        return result

    def _withhold_responses(self, result: Json) -> None:
        """Removes hidden services' responses from a result whose names are replaced already.

        Rejections keep only their status, since they don't say which service sent them.
        """
        for journey in result.get("journeys") or ():
            for under in journey.get("faults") or ():
                for key in filter(under.get, FAILED_REQUESTS):
                    is_private = under[key]["node"] in self._hidden_nodes
                    under[key] = None if is_private else self._redact_json(under[key])
        if load := result.get("own_load"):
            for key in ("blocked", "refused_login"):
                load[key] = quoted_bodies.status_only(load.get(key, ""))
            for rejection in load.get("rejections", ()):
                rejection["error"] = quoted_bodies.status_only(rejection["error"])

    def _shows_row(self, collector: str, row: object) -> bool:
        """Returns whether the reader may see a collector's row. The resource usage of a hidden service is withheld."""
        if not isinstance(row, dict) or "service" not in row:
            return False
        return collector != "resources" or row["service"] not in self.names

    def _redact_measurement(self, row: Json) -> Json:
        """Returns a collector's row with neutral names. A hidden service's keeps only numbers, as any text may occur."""
        if hidden := self.names.get(row["service"]):
            return {**numbers_of(row), "service": hidden, "node": ""}
        return {key: self._redact_all_texts(value) for key, value in row.items()}

    def _redact_all_texts(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {self.text(key): self._redact_all_texts(item) for key, item in value.items()}
        if isinstance(value, list):
            return [self._redact_all_texts(item) for item in value]
        return self.text(value) if isinstance(value, str) else value

    def events(self, events: Iterable[Any]) -> list[StoredEvent]:
        return [event | {"data": self.event(event["kind"], event["data"])} for event in events]

    def event(self, kind: str, data: Json) -> Json:
        shown = self._event_with_neutral_names(kind, self.alerts.event(kind, data))
        return event_fields.keep_listed_fields(self._reader, kind, shown) if self._is_restricted else shown

    def _event_with_neutral_names(self, kind: str, data: Json) -> Json:
        if not self:
            return data
        if kind in OF_THE_TARGET:
            return dict(self._redact_destinations(data))
        if kind == "interval":
            return self._redact_interval(data)
        if call_names.is_table(kind, data):
            return {**data, "value": self.calls(data["value"])}
        shown: Json = self._redact_json(call_names.remove_from_headlines(data))
        if kind == "run" or (kind == "fact" and data.get("name") != "effect"):
            shown |= {key: data[key] for key in ("name", "nodes", "value") if key in data}
        elif kind == "note" and not data.get("by"):
            shown["text"] = self._cut_before_quote(shown["text"])
        elif kind == "verdict":
            if "availability" in data:
                shown["availability"] = self._with_neutral_probe_names(data["availability"])
            if data.get("ending") == "failed" and "details" in data:  # the rest of the error in the headline
                quoted = shown["headline"] != data["headline"]
                shown["details"] = "" if quoted else self._cut_before_quote(shown["details"])
        return shown

    def _with_neutral_probe_names(self, figures: Json) -> Json:
        return {self._probes.get(probe, probe): value for probe, value in figures.items()}

    def _redact_interval(self, data: Json) -> Json:
        shown = {**data, "probes": self._with_neutral_probe_names(data["probes"])}
        if "calls" in data:
            shown["calls"] = [own | {"to": self.names.get(own["to"], own["to"])} for own in data["calls"]]
        if "resources" in data:
            shown["resources"] = [own for own in data["resources"] if own["service"] not in self.names]
        if "passes" in data:
            shown["passes"] = self._with_neutral_probe_names(data["passes"])
        if "errors" in data:
            errors: Counter[str] = Counter()
            by_service = shown.pop("errors_by_service", None if self.watched else {"": data["errors"]})
            if by_service is None:  # earlier versions did not record whose errors they were
                errors["other"] = sum(data["errors"].values())
            for service, counts in (by_service or {}).items():
                for error, times in counts.items():
                    hidden = self.names.get(service)
                    errors[f"errors of {hidden}" if hidden else self.text(error)] += times
            shown["errors"] = dict(errors)
        return shown

    def _redact_json(self, value: Any) -> Any:
        if isinstance(value, str):
            return self.text(value)
        if isinstance(value, list | tuple):
            return [self._redact_json(item) for item in value]
        if not isinstance(value, dict):
            return value
        shown = {
            key: self._redact_destinations(item) if key in KEPT else self._redact_json(item)
            for key, item in value.items()
        }
        if hidden := self.names.get(value.get("service", "")):
            shown |= {key: item for key, item in self._neutral_details(hidden, value).items() if key in value}
        return shown

    def _redact_destinations(self, value: Any, key: str = "") -> Any:
        """Redacts data about the target, which names another service only as a fault's `to` or `service`."""
        if isinstance(value, dict) and "line" in value and value.get("service") in self.names:
            return self._hidden_fault(value)
        if isinstance(value, str) and key in OF_FAULTS:
            if any(f" in {name}" in value for name in self.names):
                return self.text(value)
            return self._word.sub(
                lambda word: word[0] if word[0] in self._seen else self.names.get(word[0], word[0]), value
            )
        if isinstance(value, list):
            return [self._redact_destinations(item) for item in value]
        if isinstance(value, dict):
            return {name: self._redact_destinations(item, name) for name, item in value.items()}
        return value

    def _hidden_fault(self, fault: Json) -> Json:
        """Keeps the kind, the state and the times of a fault on a hidden service."""
        name = self.names[fault["service"]]
        shown: Json = {
            **{key: fault.get(key) and LEFT_OUT for key in (*OF_FAULTS, "open")},
            "service": name,
            **dict.fromkeys(("line", "summary"), f"{fault.get('fault') or fault.get('name')} in {name}"),
        }
        return {key: shown.get(key, item) for key, item in fault.items()}

    def _neutral_details(self, name: str, part: Json) -> Json:
        """Returns what replaces the details in a hidden service's probe, cause, note, journey or load."""
        turn = {True: "started again", False: "ended"}.get(part.get("running"), "changed")  # type: ignore[arg-type]  # None is no key
        servers = [
            row if row["node"] in self._seen else {**row, "node": f"server {n}"}
            for n, row in enumerate(part.get("nodes", ()), 1)
            if isinstance(row, dict)  # a stopped service lists only names
        ]
        return {"what": "checks", "text": f"A node of {name} {turn}", "nodes": servers}


def numbers_of(row: Json) -> Json:
    return {key: value for key, value in row.items() if isinstance(value, int | float | None)}


def _spellings(word: str) -> list[str]:
    """Returns the forms that the word may have in a sentence: capitalized, lower-cased, or cut off."""
    beginnings = [f"{word[: space.start()].rstrip(',;:')}…" for space in re.finditer(" ", word)]
    return [form(whole) for whole in (word, *beginnings) for form in (str, capitalize, uncapitalize)]
