"""Test data that earlier runs left in a service, because they were killed or could not remove it.

Each load process keeps a locked record of its data in the state directory, until that data is removed.
"""

import asyncio
import json
import os
import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import IO, NotRequired, TypedDict
from urllib.parse import quote

from engine import state as files
from engine.clients import LIFETIME, Dataset, Failed, Gone, Unknown
from engine.clients import REGISTRY as CLIENTS
from engine.clients.shared import client_choice
from engine.formats.json_object import Json
from engine.parameters import build
from engine.target import Target, normalize_address
from engine.workloads import REGISTRY as WORKLOADS

PREFIX = re.compile(r"chaosboard/.+-[0-9a-f]{8}")
MAX_AGE = 30 * 24 * 3600  # seconds, after which no run tries to remove the data any more
MAX_RECORDS = 20  # for one run, the newest first
ATTEMPTS = 3  # each begins at another node
TIMEOUT = 30.0  # seconds for the data of one run
MIN_STEP = 100  # operations between two updates of a record


class Record(TypedDict):
    kind: str
    addresses: list[str]
    database: str
    workload: dict[str, Json]  # as in `LoadSpec`
    prefix: str
    began: int  # as in `DataSpec`
    operations: int  # the run made at most so many
    environment: NotRequired[str]
    is_kept: NotRequired[bool]  # the data stays for LIFETIME


class Leftovers:
    """The record of this run, and those of earlier runs on its service. No method raises."""

    def __init__(self, state: Path, service: Target, workload: dict[str, Json], dataset: Dataset) -> None:
        self._service = service
        self._folder = state / "leftovers" / quote(service.name, safe="")
        self._path = self._folder / f"{quote(dataset.use.prefix, safe='')}.json"
        self._record: Record = {
            "kind": service.kind,
            "environment": service.environment,
            "addresses": [normalize_address(node.address) for node in service.nodes],
            "database": service.connection.database,
            "workload": workload,
            "prefix": dataset.use.prefix,
            "began": dataset.use.began,
            "operations": MIN_STEP,
            "is_kept": bool(dataset.kept),
        }
        # A plug-in's `remove` may rely on its `prepare`.
        self._is_removable = _can_remove(dataset) and service.kind in CLIENTS.built_in()
        self._file: IO[str] | None = None
        self._operations = 0

    @property
    def has_record(self) -> bool:
        return self._file is not None

    def begin(self) -> None:
        """Writes and locks the record of this run's data. Call it before the first write."""
        if self._is_removable:
            with suppress(OSError):
                lock = files.lock(self._path, json.dumps(self._record))
                self._file = None if isinstance(lock, str) else lock

    def count_operation(self) -> None:
        """Counts an operation before it is sent, and keeps the record's upper bound ahead of the count."""
        self._operations += 1
        if self._file and self._operations > self._record["operations"]:
            self._record["operations"] += max(MIN_STEP, self._operations // 10)
            with suppress(OSError):
                os.pwrite(self._file.fileno(), json.dumps(self._record).encode(), 0)  # it never gets shorter

    def forget(self) -> None:
        """Deletes this run's record once its data is removed, unless the data is kept."""
        if not self._record["is_kept"]:
            with suppress(OSError):
                self._path.unlink()

    def close(self) -> None:
        if self._file:
            self._file.close()
            self._file = None

    async def remove_earlier(self, removed: Callable[[Dataset], None]) -> None:
        """Removes the data that earlier runs have left, and calls `removed` with each dataset that is gone."""
        for path, record in self._abandoned_records()[:MAX_RECORDS]:
            with suppress(Exception):  # the record stays for the next run, and this run must not fail
                dataset = self._reopen(record)
                async with asyncio.timeout(TIMEOUT):
                    await _remove(dataset, record["operations"])
                removed(dataset)
                path.unlink()

    def _abandoned_records(self) -> list[tuple[Path, Record]]:
        found: list[tuple[int, Path, Record]] = []
        for path in self._folder.glob("*.json"):
            with suppress(OSError, ValueError, LookupError, TypeError):
                if files.is_locked(path):
                    continue
                if time.time() - path.stat().st_mtime > MAX_AGE:
                    path.unlink()
                elif self._is_of_this_service(record := files.read(path)) and _is_due(record):
                    found.append((int(record["began"]), path, record))
        return [(path, record) for _, path, record in sorted(found, reverse=True)]

    def _is_of_this_service(self, record: Record) -> bool:
        """Returns whether the record is of this cluster, and not of a namesake. A selector's addresses may all change."""
        is_here = record.get("environment", self._service.environment) == self._service.environment
        has_same_nodes = (self._service.selector and is_here) or set(record["addresses"]) & set(
            self._record["addresses"]
        )
        return bool(
            has_same_nodes and record["kind"] == self._service.kind and PREFIX.fullmatch(record["prefix"])
        )

    def _reopen(self, record: Record) -> Dataset:
        ((name, params),) = record["workload"].items()
        workload = build(WORKLOADS.get(name), params)
        connection = replace(self._service.connection, database=record["database"])
        client = client_choice.client_for(name, workload, record["kind"], connection.requests)
        use = replace(workload.data_spec(record["prefix"]), began=record["began"])
        return client.open(
            client_choice.reached_by(workload, replace(self._service, connection=connection)), use
        )


def _can_remove(dataset: Dataset) -> bool:
    return not dataset.kept or dataset._is_kept_by_record


def _is_due(record: Record) -> bool:
    return not record.get("is_kept") or time.time() - record["began"] > LIFETIME


async def _remove(dataset: Dataset, operations: int) -> None:
    """Removes an abandoned dataset, in up to ATTEMPTS attempts. Raises Failed or Unknown."""
    if not _can_remove(dataset):
        raise Failed(dataset.kept)
    for attempt in range(1, ATTEMPTS + 1):
        try:
            with suppress(Gone):
                await dataset._remove_abandoned(operations)
            return
        except (Failed, Unknown):
            if attempt == ATTEMPTS:
                raise
