"""What a run does when people ask for something while it goes on."""

import time
from collections.abc import Callable

from engine.errors import EngineError, Refused
from engine.formats.text import seconds
from engine.run.injector import Injector
from engine.run.interventions import (
    MAX_EXTENSION,
    RECOVERY,
    Alert,
    AlertMessage,
    Extension,
    Intervention,
    Interventions,
    Note,
)
from engine.run.reporter import Reporter


class InterventionHandler:
    """Stores notes and extends faults and the recovery; each request is answered by an event."""

    def __init__(
        self, new: Interventions, injector: Injector, report: Reporter, recovery_timeout: float
    ) -> None:
        self.recovering = False
        self.recovery_timeout = recovery_timeout  # seconds, with all extensions
        self.on_alerts: Callable[[AlertMessage], None] = lambda message: None
        self._new = new
        self._injector = injector
        self._report = report
        self._extended = 0.0  # seconds by which this run was extended in total

    def handle_new(self) -> None:
        for intervention in self._new():
            self._handle(intervention)

    def _handle(self, intervention: Intervention) -> None:
        if isinstance(intervention, Note):
            now = self._report.at()
            at = now if intervention.at is None else min(max(intervention.at, 0.0), now)
            self._report.log.add("note", at, level="person", text=intervention.text, by=intervention.by)
            return
        if isinstance(intervention, AlertMessage):
            self.on_alerts(intervention)
            return
        if isinstance(intervention, Alert):
            age = max(time.time() - intervention.arrived, 0.0)
            at, name = max(self._report.at() - age, 0.0), intervention.by
            self._report.log.add("note", at, level="warn", text=f"Alert {name} fired", alert=name)
            return
        try:
            text = self._extend(intervention)
        except EngineError as refusal:
            request = f"{intervention.by} asked for {seconds(intervention.seconds)} more"
            text = f"{request}, which was refused: {refusal}"
            self._report.emit("note", level="warn", text=text, not_extended=True)
            return
        self._report.emit(
            "extension", what=intervention.what, seconds=intervention.seconds, by=intervention.by, text=text
        )

    def _extend(self, extension: Extension) -> str:
        """Extends the recovery or a fault, and returns that in words. Raises Refused."""
        if not 0 < extension.seconds <= MAX_EXTENSION - self._extended:
            raise Refused(f"A run can be extended by at most {seconds(MAX_EXTENSION)} in total.")
        if extension.what == RECOVERY:
            if not self.recovering:
                raise Refused(
                    "The run is not in its recovery phase, so the recovery timeout can't be extended."
                )
            self.recovery_timeout += extension.seconds
            line = "the recovery may take"
        else:
            window = self._injector.extend(extension.what, extension.seconds)
            self._report.fault(window)
            line = f"{window.line} lasts"
        self._extended += extension.seconds
        return f"{line} {seconds(extension.seconds)} longer, as {extension.by} asked"
