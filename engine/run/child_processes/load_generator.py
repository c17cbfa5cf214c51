"""The load process: clients that call the target at a set rate and record every operation.

    python -m engine.run.child_processes.load_generator     (its spec is the first line of its standard input)

It writes history.arrows, ops.bin and dataset.json into the spec's directory. It says `ready` when a
write was acknowledged and read back. After `stop` it waits for the open
operations, makes the workload's last calls, compares the replicas, removes its data from the target, and says `done`.
After the message {"hurry": true} it waits for no replica.
The end of its input ends it at once. While it works, it removes the data that earlier runs left in the service.
"""

import asyncio
import itertools
import os
import secrets
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from random import Random
from typing import Any

from engine import state as files
from engine.clients import Dataset, Failed, Gone, Session, Unknown
from engine.clients.application import resolve_as_application
from engine.clients.shared import client_choice
from engine.errors import EngineError
from engine.formats import text
from engine.history.arrow_writer import FILE_NAME
from engine.history.arrow_writer import Writer as History
from engine.parameters import build
from engine.records.calls import AS_APPLICATION, MISMATCH, Call
from engine.records.samples import Outcome, Writer
from engine.run.child_processes import load_data_check
from engine.run.child_processes.dataset_state import DatasetNotes
from engine.run.child_processes.load_clients import (
    Done,
    KeptClient,
    LoadClient,
    PatientClient,
    ReconnectingClient,
)
from engine.run.child_processes.load_data_check import RETRY_INTERVAL, DataCheck
from engine.run.child_processes.observer_specs import LoadSpec
from engine.run.child_processes.parent_pipe import ParentPipe, tell_parent
from engine.run.child_processes.set_calls import SetCalls
from engine.run.child_processes.shard_writers import ShardWriters
from engine.run.child_processes.test_clients import ApplicationClients, ConnectionState, SideClients
from engine.run.child_processes.ticker import LEAD_IN_NS, Ticker
from engine.run.preparation.leftover_data import Leftovers
from engine.run.watchers.replicas import Ledger
from engine.runtime.clock import NS, now_ns
from engine.target import Node, Target, TargetDocument
from engine.target.clients import refuse_forbidden
from engine.workloads import REGISTRY as WORKLOADS
from engine.workloads import Workload

FLUSH_INTERVAL = 0.025  # seconds
PREPARE_TIMEOUT = 10.0  # seconds, retries included
REMOVE_TIMEOUT = 3.0  # seconds for the removal after failed reads; otherwise PREPARE_TIMEOUT applies
LEFTOVERS_TIMEOUT = 1.0  # seconds for which the end of a run waits for the removal of earlier runs' data
SERVING_TIMEOUT = 3.0  # seconds
FIRST_READS = 5  # attempts to read one write back, before another write is tried
LIBRARY_TIMEOUT = 15.0  # seconds for the first write of the test clients, before the own client replaces them
KEPT_PATIENCE = 15.0  # seconds after the stop for a kept connection to recover. Sentinel needs 10 to end it
URL_PATIENCE = 3.0  # seconds that the client on a URL gets instead: enough to tell that it is stuck
REMEDY = "Fix the service, its connection settings or the workload."
MAX_SHOWN = 60  # characters of an unexpected answer


class LoadGenerator:
    """Runs the clients of one run, which share its workload, its dataset and its files."""

    def __init__(
        self, workload: Workload, dataset: Dataset, directory: Path, nodes: Sequence[Node] = ()
    ) -> None:
        self.workload = workload
        self.dataset = dataset
        self.nodes = {node.name: i for i, node in enumerate(nodes, 1)}  # their numbers in ops.bin
        self.history = History(directory / FILE_NAME)
        self.ops = Writer(directory / "ops.bin", directory / "ops-strings.jsonl")
        self._set_calls = SetCalls(dataset)
        self.calls = self._set_calls.fit_to_service(workload.calls(Random()))
        self.clients = [LoadClient(self, number) for number in range(workload.clients)]
        self.application: ApplicationClients | None = None  # see `connect_as_application`
        self.stopping = False
        self.moves = 0  # how often nodes have moved
        self.last_moves: dict[str, int] = {}  # by node: the value of `moves` after its last move
        self.service = dataset.target  # with all its nodes, also if the clients use its entry address
        self.leftovers: Leftovers | None = None  # None without a state directory
        self._ledger = Ledger(workload)
        self._hurry = asyncio.Event()
        self._directory = directory
        self._notes = DatasetNotes(directory)
        self._side_clients: SideClients | None = None
        self._shard_writers: ShardWriters | None = None
        self._times_routing = False
        self._handed_out = Counter[bool]()  # how many writes, and how many other calls, were handed out
        self._ticks = 0  # how many calls have been due

    def connect_as_application(self, coordinators: Sequence[Target], *, times_routing: bool = False) -> None:
        """Adds test clients that connect as an application would. They make the writes, and the usual clients the reads."""
        self._times_routing = times_routing
        self.application = ApplicationClients(self.dataset, coordinators)
        self._side_clients = SideClients(self.workload.keeps, self._directory, self.nodes)
        numbers = range(len(self.clients), 2 * len(self.clients))
        kinds = itertools.cycle((KeptClient, ReconnectingClient, KeptClient, PatientClient))
        self.clients += [next(kinds)(self, number) for number in numbers]

    async def perform(
        self, session: Session, process: int, call: Call, timeout: float, scheduled: int
    ) -> tuple[Outcome, str, int]:
        """Makes the call, records both its events, and returns its outcome, error and end (monotonic ns)."""
        return (await self.operate(session, process, call, timeout, scheduled))[:3]

    async def operate(
        self, session: Session, process: int, call: Call, timeout: float | None, scheduled: int
    ) -> Done:
        """Makes the call, records its start and its end in the history, and returns its outcome with the answer."""
        f, value, key = call
        if self.leftovers:
            self.leftovers.count_operation()
        op, _ = self.history.invoke(process, f, key, value, scheduled)
        outcome, error, version, timed_out = Outcome.OK, "", None, False
        try:
            async with asyncio.timeout(timeout):
                if self._side_clients:
                    value, version = await self._side_clients.call_without_them(session, call)
                else:
                    value, version = await session.call(call)
        except Failed as failed:
            outcome, error = Outcome.FAIL, str(failed)
        except Unknown as unknown:
            outcome, error = Outcome.INFO, str(unknown)
        except TimeoutError:
            outcome, error, timed_out = Outcome.INFO, f"no answer within {timeout:g} s", True
        ended = self.history.end(op, outcome, value, error=error, node=session.asked, version=version)
        self._ledger.record(call, outcome)
        if (task := asyncio.current_task()) and task.cancelling():
            raise asyncio.CancelledError  # the process ends, and a session may have turned that into a failure
        return Done(outcome, error, ended, value, timed_out)

    def handle(self, message: Any) -> None:
        """Takes a message of the runner: either that the run is in a hurry, or a service whose nodes have moved."""
        if "hurry" in message:
            self._hurry.set()
        else:
            self.follow(message)

    def follow(self, document: TargetDocument) -> None:
        """Sends operations to the new addresses of the nodes from now on. It ignores services other than the target."""
        target = Target.from_dict(document)
        if target.name == self.dataset.target.name:
            self.dataset.follow(client_choice.reached_by(self.workload, target))
            before = {node.name: node.address for node in self.service.nodes}
            self.service = target
            self.moves += 1
            self.last_moves |= {n.name: self.moves for n in target.nodes if n.address != before.get(n.name)}
            if self.application:
                self.application.follow(target)
            if self._shard_writers:
                self._shard_writers.follow(self.dataset.target)

    async def run(self, ending: "asyncio.Future[Any]") -> None:
        """Sets up the data, works until `ending`, and meanwhile removes the data that earlier runs have left."""
        if self.leftovers:
            self.leftovers.begin()
        removal = None
        try:
            if error := await _retry_for(self._prepare, PREPARE_TIMEOUT):
                raise EngineError(f"Setup of the workload fails: {error.rstrip('.')}.", REMEDY)
            if self.leftovers:  # only now: the setup refuses a service in which a write could do harm
                removal = asyncio.create_task(self.leftovers.remove_earlier(self._note_removed_earlier))
            await self._try_and_send(ending)
            if removal and ending.result() == "stop":
                await asyncio.wait([removal], timeout=LEFTOVERS_TIMEOUT)
        finally:
            if removal:
                removal.cancel()
            if self.leftovers:
                self.leftovers.close()

    async def _prepare(self) -> None:
        """Creates the workload's data, and notes where it is, even if it is unknown whether any was created."""
        try:
            await self.dataset.prepare()
        except Unknown:
            self._note_data_place()
            raise
        self._note_data_place()

    def _note_data_place(self) -> None:
        """Notes where the workload's data is and how to remove it, in case the cleanup fails."""
        name, command = self.dataset.data_place()
        has_record = bool(self.leftovers and self.leftovers.has_record)
        self._notes.add({"name": name, "command": command, "has_record": has_record})

    def _note_removed_earlier(self, dataset: Dataset) -> None:
        names = [*self._notes.state.get("removed_earlier", ()), dataset.data_place().name]
        self._notes.add({"removed_earlier": names})

    async def _try_and_send(self, ending: "asyncio.Future[Any]") -> None:
        """Tries a first write, says `ready`, and keeps the clients busy until `ending`. After "stop", it checks the data."""
        if error := await self._try_first_write() or await self._try_test_clients():
            self.history.close()
            await self._clean_up(REMOVE_TIMEOUT)
            raise EngineError(f"{error.rstrip('.')}.", REMEDY)
        await self._set_calls.create_keys()
        if len(self.dataset.target.nodes) > 1:
            await _retry_for(self._note_serving, SERVING_TIMEOUT)
        if options := self.dataset.leader_options():
            self._notes.add({"leader_options": options})
        if error := await _retry_for(self._start_shard_writers, SERVING_TIMEOUT):
            self._notes.add({"why_no_shards": error})
        workers = [asyncio.create_task(client.work()) for client in self.clients]
        if self.application and self._side_clients:
            self._side_clients.start(
                self.dataset.session(1), self.application.on_url(), self.workload.timeout
            )
            if self._times_routing:
                self._side_clients.start_connecting(self.application.kept, self.workload.timeout)
        ticker = Ticker(now_ns() + LEAD_IN_NS, round(NS / self.workload.rate), self._hand_out_call)
        tell_parent("ready")
        try:
            while not ending.done():
                await asyncio.wait(
                    [ending, *workers], timeout=FLUSH_INTERVAL, return_when=asyncio.FIRST_COMPLETED
                )
                self.flush()
                for worker in workers:
                    if worker.done():
                        worker.result()  # raises: a worker ends early only by a defect
            if ending.result() == "stop":
                await self._wait_for_kept_connections()
                ticker.stop()
                await self._finish(workers)
        finally:
            ticker.stop()
            for worker in workers:
                worker.cancel()
            if self._shard_writers:
                self._shard_writers.cancel()
        self.flush()

    async def _wait_for_kept_connections(self) -> None:
        """Waits until each test client that keeps its connection has written once more.

        The last change of a role may have broken that connection, and its library may be backing off.
        """
        kept = [client for client in self.clients if isinstance(client, KeptClient)]
        stopped = now_ns()
        while not self._hurry.is_set():
            waited = (now_ns() - stopped) / NS
            awaits_kept = waited < KEPT_PATIENCE and any(each.acknowledged_at < stopped for each in kept)
            awaits_url = (
                waited < URL_PATIENCE
                and self._side_clients
                and 0 < self._side_clients.url_acknowledged_at < stopped
            )
            if not (awaits_kept or awaits_url):
                return
            await asyncio.sleep(FLUSH_INTERVAL)

    async def _finish(self, workers: "list[asyncio.Task[None]]") -> None:
        """Stops the clients, checks the data, and then removes it."""
        self.stopping = True
        for client in self.clients:
            client.stop()
        stops = (each.stop() for each in (self._side_clients, self._shard_writers) if each)
        await asyncio.gather(*workers, *stops)
        self.flush()
        await DataCheck(self, self._ledger, self._notes, self._hurry, self._side_clients, self._ticks).run()
        if self._shard_writers:
            self._notes.add({"shards": await self._shard_writers.read_back(self._hurry)})
        if self.application and self._side_clients and "unread" not in self._notes.state:
            connections: ConnectionState = self.application.state() | {
                "url_lost": self._side_clients.lost_on_url
            }
            self._notes.add({"application_clients": connections})
        await self._clean_up(REMOVE_TIMEOUT if "unread" in self._notes.state else PREPARE_TIMEOUT)

    async def _clean_up(self, patience: float) -> None:
        """Tries for `patience` seconds to remove the workload's data, and notes the outcome."""
        if error := await _retry_for(self._remove, patience):
            self._notes.add({"left": error})
        else:
            self._notes.add({"removed": True, "kept": self.dataset.kept})

    async def _remove(self) -> None:
        """Makes one attempt to remove the workload's data, and then forgets its record."""
        try:
            await self.dataset.remove()
        except Gone:
            if "unread" in self._notes.state and "gone" not in self._notes.state:
                raise  # the data may come back with its node
        if self.leftovers:
            self.leftovers.forget()

    async def _note_serving(self) -> None:
        self._notes.add({"serving": await self.dataset.serving()})

    async def _start_shard_writers(self) -> None:
        if shards := await self.dataset.other_shards():
            self._shard_writers = ShardWriters(shards, self._directory, self.workload.timeout)

    async def _try_first_write(self) -> str:
        """Writes and reads back until both succeed. Returns why they did not in time, or ""."""
        end = now_ns() + int(PREPARE_TIMEOUT * NS)
        writes, errors = filter(self.workload.is_write, self.calls), Counter[str]()
        async with self.dataset.session(0) as writer, self.dataset.session(0, last=True) as reader:
            while error := await self._write_and_read(writer, reader, next(writes)):
                errors[error] += not error.endswith(MISMATCH)  # which only follows from a write that failed
                if now_ns() >= end:
                    return max(errors, key=errors.__getitem__)
                await asyncio.sleep(RETRY_INTERVAL)
        return ""

    async def _try_test_clients(self) -> str:
        """Tries a write with the application's library, and then with chaosboard's own client. Returns why it fails, or ""."""
        if not (application := self.application):
            return ""
        await application.choose(self.service)
        writes = filter(self.workload.is_write, self.calls)

        async def write() -> None:
            async with application.kept() as session:
                done = await self.clients[-1].call(
                    session, next(writes), load_data_check.MIN_LAST_CALL_TIMEOUT, now_ns()
                )
            if done.outcome is not Outcome.OK:
                raise Failed(done.error)

        error = await _retry_for(write, LIBRARY_TIMEOUT)
        if error and application.use_own_client(error):
            error = await _retry_for(write, PREPARE_TIMEOUT)
        self._notes.add({"application_clients": application.state()})
        return error and f"Writes with {application.access.words} fail: {error}"

    async def _write_and_read(self, writer: Session, reader: Session, write: Call) -> str:
        """Makes one write, and reads until it shows. Returns what went wrong, or ""."""
        client, timeout = self.clients[0], max(self.workload.timeout, load_data_check.MIN_LAST_CALL_TIMEOUT)
        done = await client.call(writer, write, timeout, now_ns())
        if done.outcome is not Outcome.OK:
            return f"Writes fail: {done.error}"
        if (read := self.workload.read_of(write)) is None:
            return ""
        for _ in range(FIRST_READS):
            done = await client.call(reader, read, timeout, now_ns())
            if done.outcome is not Outcome.OK:
                return f"Reads fail: {done.error}"
            if self.workload.shows(write, done.answer):
                self._notes.add({"read_back": True})
                return ""
            await asyncio.sleep(RETRY_INTERVAL)
        answer = "nothing" if done.answer is None else text.shorten(f"{done.answer!r} ", MAX_SHOWN).strip()
        return f"An acknowledged write can't be read: wrote {write.value!r}, read {answer}"

    def _hand_out_call(self, scheduled: int) -> None:
        """Gives the call that is due to the next client in turn. If there are test clients, they get all writes."""
        client, call = self.clients[self._ticks % len(self.clients)], None
        if self.application:
            call = next(self.calls)
            is_write, count = self.workload.is_write(call), self.workload.clients
            client = self.clients[self._handed_out[is_write] % count + (count if is_write else 0)]
            self._handed_out[is_write] += 1
        self._ticks += 1
        client.due.append((scheduled, call))
        client.wake.set()

    def flush(self) -> None:
        self.history.flush()
        self.ops.flush()


async def _retry_for(act: Callable[[], Awaitable[None]], seconds: float) -> str:
    """Repeats `act` for up to `seconds`. Returns "" once it succeeds, and otherwise its most frequent error.

    The last error would be worse: that attempt is often cut short, which hides the server's own words.
    """
    end, errors = now_ns() + int(seconds * NS), Counter[str]()
    while (left := (end - now_ns()) / NS) > 0:
        try:
            async with asyncio.timeout(left):
                await act()
            return ""
        except (Failed, Unknown) as error:
            errors[str(error)] += 1
        except TimeoutError:
            break
        await asyncio.sleep(RETRY_INTERVAL)
    return max(filter(None, errors), key=errors.__getitem__, default=f"no answer within {seconds:g} s")


def read(spec: LoadSpec) -> LoadGenerator:
    """Builds the load generator that `spec` describes. Raises BadInput if the spec is wrong."""
    name, params = next(iter(spec["workload"].items()))
    workload = build(WORKLOADS.get(name, "workload"), params, f"workload.{name}")
    directory = Path(spec["directory"])
    key = f"chaosboard/{spec.get('run', directory.name)}-{secrets.token_hex(4)}"
    target = Target.from_dict(spec["target"])
    refuse_forbidden(target.nodes_and_entry)
    load = LoadGenerator(
        workload, client_choice.open_dataset(name, workload, target, key), directory, target.nodes
    )
    load.service = target
    if workload.connects_as_application:
        coordinators = [Target.from_dict(each) for each in spec.get("coordinators", ())]
        load.connect_as_application(coordinators, times_routing=spec.get("has_application", False))
    if state := os.environ.get(files.OWNER):
        load.leftovers = Leftovers(Path(state), target, spec["workload"], load.dataset)
    return load


async def main(pipe: ParentPipe, spec: LoadSpec) -> None:
    """Runs the workload that `spec` describes, and ends the process."""
    load = read(spec)
    if load.application:
        resolve_as_application(lambda: load.service)
    await load.run(pipe.ending(load.handle))
    tell_parent("done")
    os._exit(0)  # whatever is still open belongs to nodes that do not answer


if __name__ == "__main__":
    import uvloop

    try:
        pipe = ParentPipe()
        spec = pipe.read_spec()
        has_library = any(each.get("connect") == AS_APPLICATION for each in spec["workload"].values())
        (asyncio.run if has_library else uvloop.run)(main(pipe, spec))  # see `resolve_as_application`
    except EngineError as error:
        sys.exit(f"load generator: {error}")
