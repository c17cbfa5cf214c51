"""Checks a stored history for the command line and for test suites: `check("history.edn").verdict`."""

import json
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from os import PathLike
from pathlib import Path
from typing import Any

from engine.checkers import REGISTRY as CHECKERS
from engine.checkers import Checker
from engine.errors import BadInput, EngineError, Problem
from engine.formats import units
from engine.formats.text import count
from engine.history import History, initial_values, read, source
from engine.history.detect_spec import AUTO, detect, detection_hint
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.judge.histories.time_limit import NoVerdict, run_with_time_limit, why_crashed
from engine.judge.histories.unread import require_read
from engine.parameters import build, parameters
from engine.records.verdict import Judgement, Verdict

ORDERLESS = ("sequential",)  # checkers that need no more than the order within each process
GRACE = 1.0  # seconds after the timeout in which a checker that watches the clock can say what it has found


@dataclass(frozen=True)
class Options:
    """How a history is judged; an empty text leaves the choice to the history."""

    spec: str = AUTO
    checker: str = ""
    format: str = "auto"
    level: str = ""
    timeout: str = ""  # a duration, or seconds
    initial: str = ""  # JSON, or a text
    certify: bool = False


@dataclass(frozen=True)
class Checked:
    """A history with its verdict; `judgement` has the findings."""

    path: Path
    spec: str
    history: History
    judgement: Judgement
    seconds: float

    @property
    def verdict(self) -> Verdict:
        return self.judgement.verdict


def check(path: str | PathLike[str], spec: str = AUTO, **options: Any) -> Checked:
    """Checks the history in a file, folder or archive. `options` are the fields of Options.

    Raises BadInput, with the line where there is one, for a history that cannot be read.
    """
    if not isinstance(options.get("initial", ""), str):
        options["initial"] = json.dumps(options["initial"])
    return judge(Path(path), Options(spec, **options))


def judge(path: Path, options: Options, progress: Callable[[str], None] = lambda text: None) -> Checked:
    """Reads the history at `path` and checks it. It calls `progress` with the name of each phase."""
    start = time.monotonic()
    _time_limit(options)  # a wrong option is named before a large file is read
    detected = options.spec == AUTO
    if not detected:
        _build_checker(options)
    progress("reading the history")
    history = _read(path, options.format)
    if detected:
        options = replace(options, spec=detect(history))
    try:
        checker = _build_checker(options)
        progress(f"judging {count(len(history), 'operation')}")
        refuse_others(history.columns, options.spec, SPECS.get(options.spec).names)
        judgement = _judge_history(path, history, checker, options)
    except BadInput as error:
        if not detected:
            raise
        raise BadInput([*error.problems, detection_hint(options.spec, SPECS.names())]) from None
    if history.skipped_line:
        skipped = f"line {history.skipped_line} is incomplete and was skipped"
        judgement = replace(judgement, headline=f"{judgement.headline}; {skipped}")
    return Checked(path, options.spec, history, judgement, time.monotonic() - start)


def _read(path: Path, format: str) -> History:
    with suppress(MemoryError):  # which frees what was read
        return read(path, format)
    raise BadInput([Problem(str(path), "does not fit into memory. Split the history, or allow more memory.")])


def _time_limit(options: Options) -> float | None:
    """Returns the time limit in seconds, or None without one. Raises BadInput if it is invalid."""
    if not options.timeout:
        return None
    try:
        seconds = units.parse(_with_unit(options.timeout), "duration")
    except ValueError as error:
        raise BadInput([Problem("--timeout", str(error))]) from None
    if seconds < 0.001:
        raise BadInput([Problem("--timeout", "Use at least 1ms.")])
    return seconds


def _check_within_limit(checker: Checker, history: History, options: Options) -> Judgement:
    """Runs the checker. After the time limit, the result is inconclusive, whatever the checker does."""
    if (seconds := _time_limit(options)) is None:
        return checker.check(history)
    grace = GRACE if hasattr(checker, "timeout") else 0.0
    headline = f"undecided after {seconds:g} s; a longer timeout may decide it"
    judgement = run_with_time_limit(seconds + grace, lambda: checker.check(history))
    return judgement or Judgement(options.spec, Verdict.UNKNOWN, headline)


def _judge_history(path: Path, history: History, checker: Checker, options: Options) -> Judgement:
    started, initial = _with_initial(path, history, options)
    try:
        judgement = require_read(_check_within_limit(checker, started, options), history, options.spec)
        if options.certify and not hasattr(checker, "certify"):
            judgement = _add_certificate(judgement, options, started)
    except EngineError:
        raise
    except NoVerdict as error:
        return Judgement(options.spec, Verdict.UNKNOWN, str(error))
    except (Exception, SystemExit) as error:  # a checker that crashed has shown nothing
        return Judgement(options.spec, Verdict.UNKNOWN, why_crashed(error))
    if judgement.verdict is Verdict.HELD and not history.columns.calls_known and _needs_call_times(checker):
        headline = "no answer is wrong by itself, but the order is not known: the history has no calls"
        judgement = replace(judgement, verdict=Verdict.UNKNOWN, headline=headline)
    return replace(judgement, headline=f"{judgement.headline}; {initial}") if initial else judgement


def _needs_call_times(checker: Checker) -> bool:
    level = getattr(checker, "level", "strict")
    return CHECKERS.name_of(type(checker)) not in ORDERLESS and level.startswith("strict")


def _with_initial(path: Path, history: History, options: Options) -> tuple[History, str]:
    """Returns the history with its registers' initial values, and these in words ("" without any)."""
    words = initial_values.WORDS.get(options.spec)
    if words is None:
        return history, ""
    if options.initial:
        initial = initial_values.everywhere(history, _parse_json_or_text(options.initial))
    else:
        initial = initial_values.find(history, words)
        if (model := source.model_value(path)) and model[0] is not None:
            initial = initial_values.everywhere(history, model[0])
    texts = sorted({json.dumps(history.columns.values.values[code]) for code in initial.values()})
    if not texts:
        return history, ""
    shown = ", ".join(texts[:3]) + (", …" if len(texts) > 3 else "")
    return initial_values.with_initial(history, initial, words), f"initial value {shown}"


def _parse_json_or_text(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return text


def own_checker(spec: str) -> Checker:
    """Returns the default checker of a data model. Raises BadInput if there is no such model."""
    return _build_checker(Options(spec))


def _default_checker_name(spec: str) -> str:
    SPECS.get(spec, "--spec")
    return next(name for name, cls in CHECKERS if spec in cls.judges)


def _build_checker(options: Options) -> Checker:
    """Builds the checker that the options name. Raises BadInput for an unknown spec, checker or option."""
    cls = CHECKERS.get(options.checker or _default_checker_name(options.spec), "--checker")
    known = {parameter.name for parameter in parameters(cls)}
    chosen: dict[str, Any] = {"spec": options.spec} if "spec" in known else {}
    if options.timeout and "timeout" in known:
        chosen["timeout"] = _with_unit(options.timeout)
    if options.certify and "certify" in known:
        chosen["certify"] = True
    if options.level:
        chosen["level"] = options.level
    if unknown := chosen.keys() - known:
        message = f"the checker {CHECKERS.name_of(cls)} has no such option"
        raise BadInput([Problem(f"--{name}", message) for name in sorted(unknown)])
    return build(cls, chosen, "--checker")


def _with_unit(text: object) -> str:
    return str(text) if str(text)[-1:].isalpha() else f"{text}s"


def _add_certificate(judgement: Judgement, options: Options, history: History) -> Judgement:
    """Checks again by searching for an order of all operations, and says in the headline if that agrees."""
    if judgement.verdict is Verdict.UNKNOWN:
        return judgement
    chosen = {"spec": options.spec, "certify": True}
    if options.timeout:
        chosen["timeout"] = _with_unit(options.timeout)
    other = _check_within_limit(build(CHECKERS.get("linearizable"), chosen), history, options)
    proofs = {finding["certified"] for finding in other.findings}
    proof = "; ".join(sorted(proofs)) or other.headline
    same = other.verdict is judgement.verdict
    certified = f"certified: {proof}" if same else f"not certified: {other.headline}"
    return replace(judgement, headline=f"{judgement.headline}; {certified}")
