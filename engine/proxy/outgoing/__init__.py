"""The calls of one node to one destination, measured and disturbed in the kernel's path. The node is not changed.

One process does this: `tap` finds the calls, `calls` measures them, `packets` disturbs them, and `work` takes orders.
Faults on requests need a link too, through which the kernel redirects the calls. All effects end with the process.
"""

import contextlib
import sys
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial

from engine.errors import EngineError
from engine.host import processes
from engine.host.dns import host_names
from engine.host.network import networks
from engine.host.network.segments import pack_address
from engine.host.watchdog import Watchdog
from engine.proxy import in_container
from engine.proxy.in_container import MAX_HANG
from engine.proxy.outgoing.addresses import Addresses
from engine.proxy.outgoing.caller import Caller
from engine.proxy.outgoing.work import Work
from engine.target.capabilities import Captured

POLL_INTERVAL = 0.1  # seconds between two checks whether the node runs
MAX_POLL_SHARE = 0.2  # of a processor, for finding a node that is down
NARROW_INTERVAL = 1.0  # seconds between two looks at the node's users and control groups
LOOKUP_INTERVAL = 5.0  # seconds between two lookups of the host names
RESET_TIMEOUT = 5.0  # seconds for open connections to be reset
ENTER_TRIES = 10  # to begin in the new network of a node
ENTER_INTERVAL = 0.5  # seconds between them
SWITCH_INTERVAL = 0.0005  # seconds for which another thread may keep packets waiting


def serve(
    captured: Captured,
    mark: str,
    find: Callable[[], list[int]],
    alive: Callable[[], bool],
    ready: Callable[[], None],
) -> None:
    """Measures and disturbs a node's calls to one destination while `alive()`. `find` returns the node's processes after
    a restart, or raises EngineError.

    This thread stays in the network of the host, and follows the node and the host names.
    """
    sys.setswitchinterval(SWITCH_INTERVAL)
    caller = Caller(captured["pids"], whole=captured["whole"], origin=captured.get("origin"))
    to = Addresses()
    to.add(captured["addresses"], caller.pids[0])
    for name, found in captured["found"].items():
        to.learn(name, {address for text in found if (address := pack_address(text))})
    serves = captured["serves"] if captured.get("stands") else ""
    work = Work(mark, caller, to, proxied=captured["proxied"], serves=serves)
    watchdog = Watchdog()

    def feed_and_check_alive() -> bool:
        watchdog.feed(MAX_HANG)
        return alive()

    def run() -> None:
        work.enter(f"/proc/{caller.pids[0]}/ns/net")
        watchdog.feed(MAX_HANG)
        work.adopt(reset=True)
        in_container.run(
            work.loop,
            mark,
            work,
            feed_and_check_alive,
            partial(report_ready_after_resets, time.monotonic() + RESET_TIMEOUT),
        )

    def report_ready_after_resets(end: float) -> None:
        if work.resets and time.monotonic() < end:
            work.loop.after(POLL_INTERVAL / 10, partial(report_ready_after_resets, end))
        else:
            ready()

    with ThreadPoolExecutor(2) as pool:
        working = pool.submit(run)
        pool.submit(_follow_names, work, caller, to, working)
        _Follower(work, caller, captured, find).follow(working)
    working.result()


def _follow_names(work: Work, caller: Caller, to: Addresses, working: "Future[None]") -> None:
    def learn(name: str, addresses: set[bytes]) -> None:
        if to.learn(name, addresses):
            work.adopt()

    while wait([working], LOOKUP_INTERVAL).not_done:
        for pid in caller.pids[:1]:
            for name in list(to.names):
                work.loop.from_thread(partial(learn, name, host_names.look_up(pid, name)))


class _Follower:
    """Finds the node again after a restart, also in a new network namespace."""

    def __init__(self, work: Work, caller: Caller, captured: Captured, find: Callable[[], list[int]]) -> None:
        self._work, self._caller, self._find = work, caller, find
        self._process = captured["process"]
        self._namespace = captured["namespace"]
        self._matches: list[str] = []

    def follow(self, working: "Future[None]") -> None:
        pause, narrowed = POLL_INTERVAL, 0.0
        while wait([working], pause).not_done:
            used = time.thread_time()
            if processes.status(self._process) == "gone":
                self._caller.pids = []
                self._narrow([])
                with contextlib.suppress(EngineError, OSError):  # it does not run, or has ended again
                    self._found(self._find())
            elif (
                time.monotonic() > narrowed + NARROW_INTERVAL
                and self._namespace == networks.namespace_inode()
            ):
                narrowed = time.monotonic()  # elsewhere, the kernel may know users by other numbers
                self._narrow(self._caller.matches())
            pause = max(POLL_INTERVAL, (time.thread_time() - used) / MAX_POLL_SHARE)

    def _narrow(self, matches: list[str]) -> None:
        """Limits the kernel's rules to the sockets that fit `matches`, if these have changed."""

        def narrow() -> None:
            if self._work.tap:
                self._work.tap.narrow(matches)
                self._work.adopt()  # what the rules before have missed

        if matches != self._matches:
            self._matches = matches
            self._work.loop.from_thread(narrow)

    def _found(self, pids: list[int]) -> None:
        """Takes `pids` as the node's processes after a restart, and resumes the work on them."""
        namespace = networks.namespace_inode(pids[0])
        if self._caller.whole and networks.is_host_namespace(
            namespace
        ):  # a container that is still being made
            return
        self._process, self._caller.pids = processes.identity(pids[0]), pids
        moved, self._namespace = namespace != self._namespace, namespace
        self._work.loop.from_thread(partial(self._resume_work, self._process, moved=moved))

    def _resume_work(
        self, process: processes.Identity, tries: int = ENTER_TRIES, *, moved: bool = False
    ) -> None:
        """Resumes the work on a restarted node, in its new network if it `moved`. Raises EngineError after the last try:
        the fault must not seem active then.
        """
        if moved:
            self._work.stop()
        if processes.status(process) == "gone":  # it will be followed to its next network
            return
        try:
            if not self._work.tap:
                self._work.enter(f"/proc/{process['pid']}/ns/net")
            self._work.adopt()
        except (OSError, EngineError) as error:
            if tries == 1:
                raise EngineError(f"Can't follow the node after its restart: {error}") from None
            self._work.loop.after(ENTER_INTERVAL, partial(self._resume_work, process, tries - 1))
