"""The fault library: which faults a search finds, and which of them a service supports."""

from dataclasses import dataclass

from django.http import QueryDict

from apps.experiments.editor_page.choices import faults_offered, find_target
from apps.targets.models import Target
from engine.inspection import catalogue
from engine.inspection.catalogue import Entry


@dataclass
class Library:
    """The faults that the query asks for, by what they break; and by reason those that the service does not support."""

    q: str
    target: Target | None
    parts: dict[str, list[Entry]]
    unavailable: dict[str, list[Entry]]

    @classmethod
    def of(cls, query: QueryDict) -> "Library":
        q, target = query.get("q", "").strip(), find_target(query.get("service", ""))
        reasons = faults_offered(target.to_engine(), outgoing=True) if target else {}
        fitting, unavailable = [], {}
        for fault in catalogue.entries("faults"):
            if all(
                word in f"{fault.name} {fault.title} {fault.breaks} {fault.about}".lower()
                for word in q.lower().split()
            ):
                if why := reasons.get(fault.name):
                    unavailable.setdefault(why, []).append(fault)
                else:
                    fitting.append(fault)
        return cls(q, target, catalogue.by_part(fitting), unavailable)
