"""What a person chooses for an assessment, as the API and schedules take it."""

from collections.abc import Mapping
from dataclasses import replace

from apps.assessments.models import Assessment
from apps.targets.models import Target
from engine.assessment import Options
from engine.assessment.cluster import failover_command
from engine.assessment.commands import changes
from engine.assessment.plan_parts import FAIL_ON, FINDINGS
from engine.assessment.result import Report
from engine.errors import BadInput, Problem, suggest
from engine.formats import units

SWITCHES = ("tipping_point", "restart", "quick", "allow_data_loss", "locks")
KEYS = ("only", *SWITCHES, "fail_on", "like", failover_command.OPTION)


def options_from(data: Mapping[str, object]) -> Options:
    """Reads an assessment's options from an API request or a schedule. Raises BadInput with all problems."""
    problems = [Problem(key, f"unknown key; {suggest(key, KEYS)}") for key in data if key not in KEYS]
    problems += [
        Problem(key, "Send true or false.") for key in SWITCHES if not isinstance(data.get(key, False), bool)
    ]
    only = data.get("only", [])
    names = [name for name in only if isinstance(name, str)] if isinstance(only, list) else []
    if names != only:
        problems.append(Problem("only", 'Send a list of services, questions or steps, such as ["db"].'))
    if (fail_on := data.get("fail_on", FINDINGS)) not in FAIL_ON:
        problems.append(Problem("fail_on", f"Send {' or '.join(FAIL_ON)}."))
    if not isinstance(like := data.get("like", ""), str) or not like.isprintable():
        problems.append(Problem("like", "Send the name of a topic, stream, queue or index."))
    if problems:
        raise BadInput(problems)
    return Options(
        tuple(names),
        bool(data.get("tipping_point")),
        bool(data.get("restart")),
        fail_on=str(fail_on),
        quick=bool(data.get("quick")),
        allow_data_loss=bool(data.get("allow_data_loss")),
        like=str(like).strip(),
        locks=bool(data.get("locks")),
        failover_command=failover_command.read_command(data.get(failover_command.OPTION)),
    )


def limit_to_changes(options: Options, target: Target, budget: object = "") -> Options:
    """Returns the options of `--changed`, with the latest complete assessment as the baseline. Raises BadInput."""
    if options.tipping_point:
        raise BadInput(
            [Problem("changed", "The search for the tipping point needs all calls. Choose one of the two.")]
        )
    try:
        seconds = units.parse(str(budget or "0s"), "duration")
    except ValueError as error:
        raise BadInput([Problem("budget", str(error))]) from None
    done = target.assessments.filter(state=Assessment.State.DONE, finding=None, report__complete=True)
    baseline = done.filter(is_list=False, options__only=[], options__quick=False, plan__budget=None).first()
    report = Report.from_dict(baseline.report) if baseline else Report(target.name)
    if not any(cell.answers for cell in report.matrix):
        raise BadInput(
            [Problem("changed", "No complete assessment has tested its calls. Test all calls first.")]
        )
    return replace(options, known=changes.known_from(report), budget=seconds, has_baseline=True)
