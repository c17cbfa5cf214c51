"""Has a server blocked its client's host during the run? Neither a rollback nor a restart of the client lifts that."""

import re
from collections.abc import Iterator, Sequence

import numpy as np

from engine import kinds
from engine.journeys import recorded
from engine.judge.recording import Recording
from engine.records import samples
from engine.records.samples import Samples
from engine.records.verdict import Judgement, Verdict

NAME = "host not blocked"
MIN_GOOD = 10  # answers in a row that show a ban as lifted; fewer may have used an old connection


def left_behind(run: Recording) -> list[Judgement]:
    """Returns a failure for each ban that the errors of probes, journeys or the workload still show at the end."""
    bans = dict.fromkeys(facts.ban for _, facts in kinds.every() if facts.ban)
    sources = list(_sources(run))
    return [
        Judgement(NAME, Verdict.VIOLATED, ban.headline, "no server blocks a client's host", "blocked")
        for ban in bans
        if any(_is_still_banned(ban.error, *source) for source in sources)
    ]


def _sources(run: Recording) -> Iterator[tuple[Samples, Sequence[str]]]:
    """Yields the answers to each probe at each node, to each journey and to the workload, with their error texts."""
    checks, pass_errors = run.samples, samples.strings(run.directory / recorded.ERRORS)
    for probe, node in set(checks[checks["status"] != 0][["probe", "node"]].tolist()):
        yield checks[(checks["probe"] == probe) & (checks["node"] == node)], run.check_errors
    for journey in range(len(run.journeys)):
        yield run.passes[run.passes["probe"] == journey], pass_errors
    yield samples.load(run.directory / "ops.bin"), run.operation_errors


def _is_still_banned(pattern: str, answers: Samples, errors: Sequence[str]) -> bool:
    numbers = [number for number in np.unique(answers["error"]) if number < len(errors)]
    refused = answers[np.isin(answers["error"], [n for n in numbers if re.search(pattern, errors[n])])]
    if not len(refused):
        return False
    later = answers[answers["scheduled"] > refused["scheduled"].max()]
    return int((later["status"] == 0).sum()) < MIN_GOOD
