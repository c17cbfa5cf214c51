import re

from engine.assessment.questions import Question, Scenario, Subject, Trait
from engine.assessment.questions.shared import stores
from engine.drivers import why_not_supported
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.target.capabilities import Sessions

_TABLE = re.compile(r"""\bfrom\s+(?:only\s+)?((?:(?:"[^"]+"|`[^`]+`|\w+)\.?){1,2})""", re.IGNORECASE)


class Locked(Question):
    """The table that a data check reads is locked for writes. A single Redis server pauses all writes instead.

    The fault lasts for 3 passes of each journey, or 33 s at most. This question needs a journey that writes to a
    required store.
    """

    circumstance = "while writes to {dependency} waited for a lock"
    failure = "Writes to {dependency} wait for a lock"
    order = 54
    of_nodes = True
    traits = Trait.WAITS | Trait.SILENT | Trait.LOCKS

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        if subject.is_optional or not stores.is_written(subject) or stores.is_replica(subject):
            return []
        parameters: Json = {"nodes": stores.writer_selector(service)}
        if not why_not_supported(service.nodes[0], Sessions):  # it speaks SQL
            tables = (
                (each, found[1]) for each in stores.effects_in(subject) if (found := _TABLE.search(each.sql))
            )
            effect, table = next(tables, (None, ""))
            if not effect:
                raise Refused(
                    f"chaosboard doesn't know which table of {service.name} to lock.",
                    "Add a data check with `sql`.",
                )
            parameters |= {"table": table} | ({"database": effect.database} if effect.database else {})
        elif len(service.nodes) > 1:  # Sentinel takes a paused primary for a dead one
            return []
        return [[subject.timing.until_timeout("lock-table", parameters)]]
