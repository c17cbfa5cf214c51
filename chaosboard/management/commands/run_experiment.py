import getpass
import json
import sys
import time
import traceback
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from django.core.management.base import CommandError, CommandParser

from apps import links
from apps.experiments.models import Experiment
from apps.experiments.services import find_exported, import_experiment, planned
from apps.reports.files.exports import as_junit
from apps.runs import services
from apps.runs.models import Figures, Run
from apps.runs.results import record_of, result_of
from apps.runs.scoring import baseline
from apps.targets.names import find_row
from chaosboard.management.verdicts import NO_WORKER, VerdictCommand, has_worker
from engine.assessment.runs import findings_of
from engine.errors import EngineError
from engine.formats import document
from engine.formats.text import display_word, verdict_line
from engine.judge.clusters.analysis import summary_lines
from engine.judge.histories.story import example_lines
from engine.judge.result import with_reason
from engine.judge.users import key_figures
from engine.records.verdict import Verdict
from engine.run.commands.run_command import show_plan
from engine.runtime.crash import log_wording_errors

POLL_INTERVAL = 0.5  # seconds
BAD_INPUT = 3
PRINTED_FIELDS = {
    "phase": ("phase", "text"),
    "fault": ("line", "state", "text"),
    "note": ("text",),
    "fact": ("text",),
}


class Command(VerdictCommand):
    help = "Runs an experiment. Exit status: 0 passed, 1 failed or worse than the baseline, 2 inconclusive, 3 bad input."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("experiment", metavar="NAME_OR_FILE")
        parser.add_argument("--wait", action="store_true", help="wait for the verdict")
        parser.add_argument(
            "--no-save", action="store_true", help="refuse a file that differs from the stored experiment"
        )
        parser.add_argument(
            "--dry-run", action="store_true", help="print the plan without running it; implies --no-save"
        )
        parser.add_argument("--json", metavar="OUT", help="write the result to this file; implies --wait")
        parser.add_argument("--junit", metavar="OUT", help="write the report as JUnit XML; implies --wait")
        parser.add_argument(
            "--baseline",
            metavar="RUN",
            help="run to compare with; exits 1 if this run is worse; implies --wait",
        )
        parser.add_argument("--slower", default="10%", help="allowed increase of times; default 10%%")
        parser.add_argument(
            "--less-available", default="1%", help="allowed drop of availability in points; default 1%%"
        )
        parser.add_argument(
            "--target-version", default="", help="version of the service, shown in comparisons and trends"
        )

        parser.add_argument(
            "--confirm",
            default="",
            metavar="NAME",
            help="the environment's name, if it requires confirmation",
        )

    def execute(self, *args: Any, **options: Any) -> Any:
        try:
            return super().execute(*args, **options)
        except CommandError:
            raise
        except Exception as error:  # Python would exit with 1, which means failed
            traceback.print_exc()
            raise CommandError(
                f"chaosboard crashed: {error!r}", returncode=Verdict.UNKNOWN.exit_status
            ) from None

    def handle(self, *args: Any, **options: Any) -> None:
        by = getpass.getuser()
        try:
            base = self._baseline(options)
            saves = not (options["no_save"] or options["dry_run"])
            experiment = self._experiment(options["experiment"], by, saves)
            if options["dry_run"]:
                show_plan(planned(experiment.current.to_engine(), experiment.target))
                return
            run = services.request_run(
                experiment,
                by=by,
                trigger="command",
                target_version=options["target_version"][:100],
                confirmation=options["confirm"],
            )
        except EngineError as error:
            raise CommandError(str(error), returncode=BAD_INPUT) from None
        self.stdout.write(f"run {run.pk}: {run.name}: {links.absolute(run.get_absolute_url())}")
        if options["wait"] or options["json"] or options["junit"] or base:
            if options["no_save"] and not has_worker():  # a user of `chaosboard run` may not expect one
                self.stderr.write(f"warning: {NO_WORKER}")
            run = self._follow(run)
            worse = self._worse(run, *base) if base else False
            if options["junit"]:
                Path(options["junit"]).write_text(as_junit(run), "utf-8")
            self._finish(run, options["json"], worse)

    def _baseline(self, options: Mapping[str, Any]) -> tuple[Figures, baseline.Tolerance] | None:
        if not options["baseline"]:
            return None
        shares = (baseline.share_of(options[name]) for name in ("slower", "less_available"))
        return baseline.baseline_of(options["baseline"]), baseline.Tolerance(*shares)

    def _worse(self, run: Run, base: Figures, tolerance: baseline.Tolerance) -> bool:
        """Prints how the run is worse than the baseline, and returns whether it is."""
        differences = baseline.worse(baseline.figures_of(run), base, tolerance)
        for line in differences:
            self.stdout.write(f"worse than run {base.run_id}: {line}")
        if not differences:
            self.stdout.write(f"not worse than run {base.run_id}")
        return bool(differences)

    def _experiment(self, wanted: str, by: str, saves: bool) -> Experiment:
        """The stored experiment of that name, or the one in the file of that name, which is stored if `saves` is set."""
        if stored := find_row(Experiment.objects.all(), wanted):
            return stored
        path = Path(wanted)
        if not path.is_file():
            raise CommandError(f"Unknown experiment or file {wanted!r}.", returncode=BAD_INPUT)
        try:
            with path.open("rb") as file:
                text = document.read_text(file, str(path))
        except OSError as error:
            raise CommandError(f"Can't read {path}: {error}", returncode=BAD_INPUT) from None
        return import_experiment(text, by=by) if saves else find_exported(text)

    def _follow(self, run: Run) -> Run:
        last = 0
        while True:
            run.refresh_from_db()
            for event in run.events.filter(n__gt=last).order_by("n"):
                last = event.n
                words = [
                    display_word(str(event.data.get(key) or "")) for key in PRINTED_FIELDS.get(event.kind, ())
                ]
                if any(words):
                    self.stdout.write(f"{event.at:8.2f} s  {event.kind}: {', '.join(filter(None, words))}")
            if run.done:
                return run
            time.sleep(POLL_INTERVAL)

    def _finish(self, run: Run, out: str | None, worse: bool = False) -> None:
        if out:
            result = run.result or {
                "verdict": run.verdict,
                "headline": run.headline,
                "ending": run.ending,
                "name": run.name,
            }
            Path(out).write_text(json.dumps(result, indent=1, ensure_ascii=False), "utf-8")
        with log_wording_errors("the findings"):
            for finding in findings_of(record) if (record := record_of(run)) else ():
                self.stdout.write("\n".join(finding.lines))
        with log_wording_errors("the result"):
            judged = result_of(run)
            examples = example_lines(story for check in judged.checks for story in check.stories)
            for line in (*examples, *summary_lines(judged), *key_figures(judged)):
                self.stdout.write(line)
        reason = (run.result or {}).get("ending_reason") or ""
        self.stdout.write(verdict_line(run.verdict or "unknown", with_reason(run.headline, reason)))
        status = Verdict.of(run.verdict or "unknown").exit_status
        if worse and status == 0:
            status = Verdict.VIOLATED.exit_status
        if status:
            self.stdout.flush()
            sys.exit(status)
