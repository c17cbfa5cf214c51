"""Commands in a pod, by its exec subresource (a websocket), each with the command that takes it back.

Before the first command the pod is marked by an annotation that also says what undoes it; the mark goes
when the undo command has ended well. So the pod itself says whether it is still to be undone.
"""

import json
import re
from collections.abc import Sequence
from typing import Any
from urllib.parse import urlencode

from engine.drivers.kubernetes import chart, marks
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import CONNECT_TIMEOUT, Api
from engine.drivers.shared import backend_errors
from engine.errors import EngineError, Refused, Unreachable
from engine.secrets import Masker, reveal_arguments, secrets_of_arguments, show_command
from engine.target.capabilities import Captured, ReadBack

UNDO = "chaosboard/undo"  # annotation: the command that takes it back, as JSON
MAX_OUTPUT = 300  # characters of what a command printed that are told
NOT_STARTED = re.compile(
    r"unable to start container process: (.*?)(: unknown)?$|(executable file .* not found.*)", re.DOTALL
)
SHELL_TIMEOUT = 10.0  # seconds
# Without this shell itself, and without processes of other containers or of the host, which a pod may see
MATCHING = """for p in /proc/[0-9]*; do [ $p/ns/mnt -ef /proc/self/ns/mnt ] || continue
case "$({ tr '\\0' ' ' <$p/cmdline; } 2>/dev/null)" in *"$0"*) ;; *"$1"*) echo ${p#/proc/} ;; esac; done"""


class NotStarted(EngineError):
    """The container has no such program, or may not run it."""


def capture(pod: Object, container: str) -> Captured:
    """Records the pod and container. Raises Refused if another fault has marked the pod."""
    marks.refuse_other({"kind": "Pod", **pod})
    meta = pod["metadata"]
    return {"namespace": meta["namespace"], "pod": meta["name"], "uid": meta["uid"], "container": container}


def execute(
    api: Api, captured: Captured, mark: str, command: Sequence[str], undo: Sequence[str], seconds: float
) -> str:
    """Marks the pod, runs `command` in it and returns what it printed; raises EngineError where it failed."""
    at = Place("pods", captured["namespace"], captured["pod"])
    until = marks.fault_end_time(mark)

    def add_mark(pod: Object) -> Object | None:
        if pod["metadata"]["uid"] != captured["uid"]:
            return None
        marks.refuse_other({"kind": "Pod", **pod}, mark)
        return {"metadata": marks.build_mark_patch(mark, until, {UNDO: json.dumps(list(undo))})}

    now = api.change(at, add_mark)
    if now is None or marks.read_mark(now) != mark:
        raise Unreachable(f"The pod {captured['pod']} is gone, so nothing was run in it.")
    try:
        return run(api, captured, command, seconds)[-MAX_OUTPUT:]
    except NotStarted:  # so there is nothing to undo, perhaps by a program that is missing too
        api.change(at, lambda pod: _build_unmark_patch(pod, mark))
        raise


def run_undo_command(api: Api, captured: Captured, mark: str, undo: Sequence[str], seconds: float) -> None:
    """Runs `undo` in the pod if it has this fault's mark, and removes the mark if that succeeds."""
    at = Place("pods", captured["namespace"], captured["pod"])
    now = api.get(at)
    if now is None or now["metadata"]["uid"] != captured["uid"] or marks.read_mark(now) != mark:
        return
    if undo:
        run(api, captured, undo, seconds)
    api.change(at, lambda pod: _build_unmark_patch(pod, mark))


def _build_unmark_patch(pod: Object, mark: str) -> Object | None:
    return {"metadata": marks.build_unmark_patch(UNDO)} if marks.read_mark(pod) == mark else None


def verify_undone(api: Api, captured: Captured, mark: str) -> ReadBack:
    now = api.get(Place("pods", captured["namespace"], captured["pod"]))
    if now is None or now["metadata"]["uid"] != captured["uid"]:
        return ReadBack(True, f"the pod {captured['pod']} was replaced, which also removed the fault")
    if marks.read_mark(now) == mark:
        return ReadBack(
            False, f"the pod {captured['pod']} still has chaosboard's label: its undo command did not succeed"
        )
    return ReadBack(True, f"the pod {captured['pod']} has no chaosboard label")


def find_pids(api: Api, captured: Captured, container: str, text: str) -> list[int] | None:
    """Returns the pids with `text` in their command line, or None if the pod is gone. Raises EngineError."""
    printed = run_script(api, captured, container, MATCHING, text)
    return None if printed is None else [int(word) for word in printed.split() if word.isdecimal()]


def run_script(api: Api, captured: Captured, container: str, script: str, *arguments: str) -> str | None:
    """Returns a shell script's output, or None if the pod is gone. Raises Refused if it has no shell."""
    pod = api.get(Place("pods", captured["namespace"], captured["pod"]))
    if pod is None or pod["metadata"]["uid"] != captured["uid"]:
        return None
    # Undo records of earlier versions name no container: their faults hit the first.
    within = {"container": container or pod["spec"]["containers"][0]["name"], **captured}
    try:
        return run(api, within, ["sh", "-c", script, "chaosboard-shell", *arguments], SHELL_TIMEOUT)
    except NotStarted:
        raise Refused(
            f"Pod {captured['pod']} has no shell to find its processes.", "Use the fault `kill` instead."
        ) from None


def run(api: Api, captured: Captured, command: Sequence[str], seconds: float) -> str:
    """Runs a command in the pod and returns its output. Raises EngineError on failure or timeout."""
    from websocket import WebSocketException

    with_pod = f"`{show_command(command)}` in the pod {captured['pod']}"
    session = open_session(api, captured, reveal_arguments(command))
    try:
        session.run_forever(timeout=seconds)
        if session.is_open():
            raise EngineError(f"{with_pod} did not end within {seconds:g} s; it may still be running there.")
        status = _read_exit_status(session, with_pod)
        said = str(session.read_all()).strip()
    except (OSError, WebSocketException) as error:
        raise Unreachable(f"The connection broke during {with_pod}: {error}.") from None
    finally:
        session.close(timeout=CONNECT_TIMEOUT)
    if status:
        said = Masker(secrets_of_arguments(command))(said)
        raise EngineError(
            f"{with_pod} ended with status {status}: {said[-MAX_OUTPUT:] or 'it printed nothing'}."
        )
    return said


def open_session(api: Api, captured: Captured, command: Sequence[str], *, stdin: bool = False) -> Any:
    """Starts `command` in the container, and returns its WSClient. Raises Refused or Unreachable."""
    import websocket
    from kubernetes.stream.ws_client import WSClient  # type: ignore[import-untyped]  # it has no types

    asked = [("command", word) for word in command] + [("stdout", "true"), ("stderr", "true")]
    asked += [("container", captured["container"]), ("stdin", str(stdin).lower())]
    at = Place("pods", captured["namespace"], captured["pod"])
    url = f"{api.host}{at.path}/exec?{urlencode(asked)}".replace("http", "ws", 1)
    websocket.setdefaulttimeout(CONNECT_TIMEOUT)  # the library waits for ever otherwise
    try:
        return WSClient(api.configuration, url, api.credentials(), capture_all=True)
    except websocket.WebSocketBadStatusException as error:
        if error.status_code == 403:
            raise Refused(
                f"The Kubernetes credentials lack permission to get and create pods/exec in namespace {captured['namespace']}.",
                f"{chart.how_to_grant([('create', 'pods/exec', at.namespace)])}.",
            ) from None
        raise Unreachable(f"No command could be run in the pod {captured['pod']}: {error}.") from None
    except (OSError, websocket.WebSocketException) as error:
        raise Unreachable(
            f"The Kubernetes API{backend_errors.at_url(api.host)} did not answer: {backend_errors.redact_host(error, api.host)}."
        ) from None


def _read_exit_status(session: Any, what: str) -> int:
    """Returns the exit status from the session's error channel. Raises EngineError if there is none."""
    from kubernetes.stream.ws_client import ERROR_CHANNEL

    try:
        answer = json.loads(session.read_channel(ERROR_CHANNEL))
        if answer["status"] == "Success":
            return 0
        said = str(answer.get("message") or "")
        if cause := NOT_STARTED.search(said):
            raise NotStarted(f"{what} could not be started: {cause[1] or cause[3]}.")
        return int(answer["details"]["causes"][0]["message"])
    except (TypeError, ValueError, KeyError, IndexError):
        raise EngineError(f"{what} ended without an exit status, so it may have failed.") from None
