"""Functions of Chaos Toolkit extensions, each call in a process of its own: `python -m engine.drivers.shared.chaostoolkit`.

A call is {"function": "module.name", "arguments": {…}}. In the texts among its arguments, ${node},
${address}, ${host} and ${port} are those of the node. Only functions of modules that CHAOSBOARD_ACTIONS
names are called.
"""

import contextlib
import importlib
import inspect
import json
import os
import signal
import subprocess
import sys
import typing
from collections.abc import Sequence
from importlib.util import find_spec
from typing import Any, NotRequired, TypedDict

from engine import ROOT
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.state import MARK, PART, SECRETS, usual_umask
from engine.target.capabilities import ActionCall

ALLOWED = "CHAOSBOARD_ACTIONS"


class Message(TypedDict):
    """What the process that calls functions is to `do`: check, run or look."""

    do: str
    calls: list[ActionCall]
    configuration: dict[str, str]
    tolerance: NotRequired[Any]


_NAMES = {
    bool: "yes or no",
    int: "a whole number",
    float: "a number",
    str: "a string",
    list: "a list",
    dict: "a mapping",
}
_FITS: dict[type, tuple[type, ...]] = {float: (float, int), dict: (dict,), list: (list, tuple)}


def why_not_available() -> str:
    """Why no action can be called on this host; "" where some can be."""
    if not _allowed_modules():
        return (
            f"no Chaos Toolkit actions are allowed on this host. List the allowed modules in {ALLOWED}, "
            f"separated by commas, for example {ALLOWED}=chaosaws.ec2,chaosk8s.pod."
        )
    if find_spec("chaoslib") is None:
        return "chaostoolkit-lib is not installed on this host: pip install chaostoolkit-lib."
    return ""


def _allowed_modules() -> list[str]:
    return [name for part in os.environ.get(ALLOWED, "").split(",") if (name := part.strip())]


def check_allowed(function: str) -> None:
    """Raises Refused where the function is in a module that CHAOSBOARD_ACTIONS does not allow."""
    if why := why_not_available():
        raise Refused(f"{function} was not called: {why}")
    module = function.rpartition(".")[0]
    if not any(module == name or module.startswith(f"{name}.") for name in _allowed_modules()):
        raise Refused(
            f"{function} is not among the actions that are allowed on this host.",
            f"To allow it, add {module or 'its module'} to {ALLOWED}.",
        )


def check(calls: Sequence[ActionCall], configuration: dict[str, str], seconds: float) -> None:
    """Raises Refused where a function is missing or not allowed, or does not take the arguments."""
    for call in calls:
        check_allowed(call["function"])
    _run_in_child({"do": "check", "calls": list(calls), "configuration": configuration}, seconds)


def run(call: ActionCall, configuration: dict[str, str], seconds: float, mark: str = "") -> Any:
    """Calls the action and returns its result. Raises EngineError if it fails or exceeds `seconds`.

    A `mark` lets `engine.host.actor.end` find and end its processes.
    """
    check_allowed(call["function"])
    return _run_in_child({"do": "run", "calls": [call], "configuration": configuration}, seconds, mark)[
        "returned"
    ]


def look(call: ActionCall, tolerance: Any, configuration: dict[str, str], seconds: float) -> tuple[bool, Any]:
    """Calls a Chaos Toolkit probe, and returns (whether its result is within the tolerance, the result)."""
    check_allowed(call["function"])
    message: Message = {"do": "look", "calls": [call], "configuration": configuration, "tolerance": tolerance}
    answer = _run_in_child(message, seconds)
    return bool(answer["within"]), answer["returned"]


def _run_in_child(message: Message, seconds: float, mark: str = "") -> Json:
    environ = {name: value for name, value in os.environ.items() if name not in SECRETS}
    environ |= {PART: "action", **({MARK: mark} if mark else {})}
    names = " and ".join(call["function"] for call in message["calls"])
    with subprocess.Popen(
        [sys.executable, "-m", "engine.drivers.shared.chaostoolkit"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        env=environ,
        start_new_session=True,
        cwd=ROOT,
        umask=usual_umask(),
    ) as child:
        try:
            said, _ = child.communicate(json.dumps(message).encode(), seconds)
        except subprocess.TimeoutExpired:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            raise Unreachable(f"{names} did not end within {seconds:g} s, so it was killed.") from None
    try:
        answered: Json = json.loads(said)
    except ValueError:
        raise EngineError(f"{names} exited without a result ({child.returncode}).") from None
    if "error" in answered:
        raise (Refused if answered["refused"] else EngineError)(answered["error"])
    return answered


# What happens in that process


def _check(message: Message) -> Json:
    for call in message["calls"]:
        _check_call(call, message["configuration"])
    return {}


def _check_call(call: ActionCall, configuration: dict[str, str]) -> None:
    from chaoslib import substitute
    from chaoslib.activity import ensure_activity_is_valid

    ensure_activity_is_valid(_activity(call))
    module, _, name = call["function"].rpartition(".")
    function = getattr(importlib.import_module(module), name)
    check_allowed(f"{function.__module__}.{name}")  # the module may only import the function from another one
    given = substitute(call["arguments"], configuration, None) or {}
    hints = typing.get_type_hints(inspect.unwrap(function))
    for argument, value in given.items():
        wanted = hints.get(argument)
        if wanted in _NAMES and not _has_type(value, wanted):
            raise Refused(f"{argument} of {call['function']} must be {_NAMES[wanted]}, not {value!r}.")


def _has_type(value: object, wanted: type) -> bool:
    if isinstance(value, bool):
        return wanted is bool
    return isinstance(value, _FITS.get(wanted, (wanted,)))


def _run(message: Message) -> Json:
    from chaoslib.activity import run_activity

    [call] = message["calls"]
    _check_call(call, message["configuration"])
    returned = run_activity(_activity(call), message["configuration"], {})
    return {"returned": returned}


def _look(message: Message) -> Json:
    from chaoslib.hypothesis import within_tolerance

    returned = _run(message)["returned"]
    within = within_tolerance(message["tolerance"], returned, message["configuration"], {})
    return {"within": bool(within), "returned": returned}


def _activity(call: ActionCall) -> Json:
    module, _, name = call["function"].rpartition(".")
    provider = {"type": "python", "module": module, "func": name, "arguments": call["arguments"]}
    return {"type": "action", "name": call["function"], "provider": provider}


def main() -> None:
    message = json.loads(sys.stdin.buffer.read())
    answers = os.dup(1)
    os.dup2(2, 1)  # what a function prints must not mix with the answer
    from chaoslib.exceptions import InvalidActivity

    try:
        said = {"check": _check, "run": _run, "look": _look}[message["do"]](message)
    except (Refused, InvalidActivity) as error:
        said = {"error": str(error), "refused": True}
    except Exception as error:
        names = " and ".join(call["function"] for call in message["calls"])
        said = {"error": f"{names} failed: {error}", "refused": False}
    with os.fdopen(answers, "w") as out:
        json.dump(said, out, default=str)


if __name__ == "__main__":
    main()
