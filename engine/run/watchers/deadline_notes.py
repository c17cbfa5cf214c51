"""Notes each gRPC caller without a deadline, once in a run."""

from engine.run.reporter import Reporter


class DeadlineNotes:
    def __init__(self, report: Reporter) -> None:
        self._report = report
        self._noted: set[tuple[str, str]] = set()

    def suspect(self, caller: str, dependency: str) -> None:
        """Notes once that a gRPC caller has no deadline. That is no finding yet: it may cancel by its own timer."""
        if (caller, dependency) not in self._noted:
            self._noted.add((caller, dependency))
            text = (
                f"{caller} calls {dependency} over gRPC without a deadline. "
                "To see whether these calls ever time out, test them with the fault `hang`."
            )
            self._report.emit("note", level="info", text=text, suspicion=True)
