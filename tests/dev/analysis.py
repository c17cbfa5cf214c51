"""Analyzes the stored runs again, so that a changed figure or rule shows."""

from apps.assessments import finding_list, services
from apps.assessments.models import Attempt
from apps.runs.models import Run
from apps.runs.scoring.rejudge import judge_again


def main() -> None:
    for run in Run.objects.filter(state=Run.State.DONE).order_by("pk"):
        if (run.directory / "events.jsonl").exists():
            judge_again(run.pk, "make dev")
            finding_list.store_run_findings(run.pk)  # a rule may have changed, and the result not
    Attempt.objects.update(read=False)
    services.tick()


if __name__ == "__main__":
    main()
