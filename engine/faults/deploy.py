import random
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from engine.drivers import Driver, control
from engine.drivers.local import node_supervision
from engine.errors import EngineError, Refused
from engine.faults import FaultTrait, Selection, Wording
from engine.faults.shared import ending
from engine.faults.shared.cluster import Rollout
from engine.faults.shared.managed import ManagedRestart
from engine.formats.text import join
from engine.host.sockets import open_requests
from engine.parameters import param
from engine.runtime.clock import NS, now_ns
from engine.target import WORKER, Node, Target, blast_radius
from engine.target.capabilities import Captured, Delayed, Effect, ReadBack

POLL_INTERVAL = 0.005  # seconds
FRESH = NS // 20  # a request of this age has most of its time before it
RESUME_TIME = 0.05  # seconds for a worker to take a job after its pause
DRAINED = 5 * NS  # without a listener, after which only kept connections keep a server running
MAX_REQUESTS = 500  # that are recorded


@dataclass(frozen=True)
class Deploy(ManagedRestart):
    """Restart the node while it has work in progress, with its process manager's stop signal and grace period.

    For a pod it is a rollout of its Deployment or StatefulSet, which ends when two pods are replaced.
    A rollout needs the service's entry address, lasts at most 3 min, and leaves an unused ReplicaSet.
    """

    title = "Deploy under load"
    wording = Wording(of_nodes="deployed")
    traits = FaultTrait.RESTARTS | FaultTrait.GRACEFUL
    ending_verb = "restarts"

    after: float = param(0.0, unit="duration", help="Minimum wait before the stop signal is sent.", most=10.0)
    wait: float = param(
        3.0,
        unit="duration",
        help="If no request is in progress, wait up to this long for one before sending the signal.",
        most=10.0,
    )
    backlog: float = param(
        0.0,
        unit="duration",
        help="How long to pause the node before it is stopped, so that jobs pile up.",
        most=5.0,
    )

    measures: ClassVar[str] = "whether the process has ended"

    def line(self, nodes: Sequence[str]) -> str:
        return f"restart {join(nodes)} with work open"

    def line_on(self, names: Sequence[str], nodes: Sequence[Node]) -> str:
        return f"roll out new pods for {join(names)}" if _are_pods(nodes) else self.line(names)

    @classmethod
    def accepted_by(cls, driver: type[Driver]) -> bool:
        return issubclass(driver, Rollout) or super().accepted_by(driver)

    def rehearse(self, target: Target) -> None:
        for node in self.candidates(target):
            if isinstance(driver := control(node), Rollout):
                at_once = driver.capture_rollout(node)["at_once"]
                if why := blast_radius.why_not_at_once(at_once, target):
                    raise Refused(why, "Lower maxUnavailable, or raise the max blast radius.")
                if self.backlog:
                    raise Refused(f"Can't pause {node.name}: it is a pod.", "Remove `backlog`.")
                return

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> Selection:
        """Selects the nodes. For pods it starts one rollout, which may replace any pod of the service."""
        selection = super().aim(target, leader, dice, busy)
        if not _are_pods([piece.node for piece in selection.pieces]):
            return selection
        return Selection(selection.pieces[:1], tuple(node.name for node in target.nodes), selection.down[:1])

    def capture(self, driver: Any, node: Node) -> Captured:
        if isinstance(driver, Rollout):
            return {"rollout": driver.capture_rollout(node), "observed": {"lingered": {}}}
        return super().capture(driver, node)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str:
        """Stops the node gracefully while it has work in progress, and records its open requests."""
        began, observed = now_ns(), captured["observed"]
        time.sleep(self.after)  # slowed calls need this time to keep requests open
        if "rollout" in captured:
            observed["signaled"] = now_ns()
            driver.roll_out(captured["rollout"], mark, until)
            return Delayed.by(self.after)
        supervision = node_supervision.supervision_for(driver, node, captured)
        if self.backlog:
            driver.pause(captured)
            time.sleep(self.backlog)  # jobs pile up
            driver.unpause(captured)
            time.sleep(RESUME_TIME)  # until the worker has taken one

        def stop() -> None:
            observed["signaled"] = now_ns()
            supervision.stop()
            observed["stopped"] = now_ns()

        if requests := _requests_of(node, supervision.state().pid):
            with closing(requests):
                self._wait_for_request(requests)
                since = requests.listened_at  # the last poll before the signal
                _stop_and_track_requests(requests, stop, lambda: driver.signal(captured, "KILL"))
            accepted = [r for r in requests.seen.values() if r.is_accepted and r.last_seen >= since]
            # gunicorn stops accepting, but listens until it exits. Its backlog is then reset, and the judge could
            # take those requests for the ones that came on kept connections at the same time.
            accepted = [r for r in accepted if not (r.has_overtaken and r.first_seen > observed["signaled"])]
            observed["requests"] = [[r.received, r.last_seen] for r in accepted[-MAX_REQUESTS:]]
        else:
            stop()
        return Delayed.by(self.after if self.backlog else (observed["signaled"] - began) / NS)

    def _wait_for_request(self, requests: open_requests.OpenRequests) -> None:
        """Waits up to `wait` seconds for a request in progress, preferably one that has just arrived."""
        began = now_ns()
        while (waited := (now_ns() - began) / NS) < self.wait:
            ages = [r.last_seen - r.received for r in requests.poll() if r.is_accepted]
            if ages and (min(ages) < FRESH or waited > self.wait / 3):
                return
            time.sleep(POLL_INTERVAL)  # the kernel announces no request of another process

    def follow_outer(self, captured: Captured, hits: int | None, *, is_over: bool) -> bool:
        """Returns whether the outer fault may end. A rollout needs its slowed calls until the pods have ended."""
        return "rollout" not in captured or "stopped" in captured["observed"]

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if "rollout" in captured:
            progress: Effect = driver.rolled_out(captured["rollout"], captured["observed"]["lingered"])
            if progress.ended:
                captured["observed"]["stopped"] = now_ns()
            return progress
        effect = ending.measure_restart(driver, node, captured)
        return replace(effect, ended=bool(effect.holds))

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if "rollout" in captured:
            driver.revert_rollout(captured["rollout"], mark)
            return
        if self.backlog:
            driver.unpause(captured)
        super().heal(driver, node, captured, mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if "rollout" not in captured:
            return super().read_back(driver, node, captured, mark)
        answer: ReadBack = driver.rollout_reverted(captured["rollout"], mark)
        return answer


def _are_pods(nodes: Sequence[Node]) -> bool:
    return bool(nodes) and all(isinstance(control(node), Rollout) for node in nodes)


def _requests_of(node: Node, pid: int) -> open_requests.OpenRequests | None:
    with suppress(EngineError, OSError):  # the network of a container is closed to all but root
        if pid and not node.portless and node.kind != WORKER:
            return open_requests.OpenRequests(pid, node.own_endpoint[1])
    return None


def _stop_and_track_requests(
    requests: open_requests.OpenRequests, stop: Callable[[], None], kill: Callable[[], None]
) -> None:
    """Follows the requests until `stop` returns.

    Some servers go on serving kept connections after they have drained. A balancer would close those, and the run's
    clients don't, so such a server is killed before its grace time is over.
    """
    with ThreadPoolExecutor(1, "stop") as pool:
        stopping = pool.submit(stop)
        while wait([stopping], POLL_INTERVAL).not_done:
            now = requests.poll()
            if now and all(request.received > requests.listened_at + DRAINED for request in now):
                kill()
                break
    stopping.result()
