"""The tables that earlier releases had in shared modules. Only `engine.renamed` names them."""

import asyncio
from collections.abc import Awaitable, Callable

from engine.kinds import Table, built_in, of

Start = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]
GREETINGS = ((b"INFO {", "nats"), (b"ceph v2", "ceph-mon"))
MARIADB_TLS = bytes.fromhex("20000001008a00000000000121") + bytes(23)
POSTGRES_TLS = bytes.fromhex("0000000804d2162f")
OPTIONS = tuple(name for name in of("postgres").options if name != "read_from")
SAFER = Table(lambda name, kind: {name: kind.advice["failover"]} if "failover" in kind.advice else {})
SIGNALS = dict.fromkeys(of("postgres").programs, of("postgres").shutdown_signal)
WORK_IN_DATA = tuple(name for name, kind in built_in() if kind.works_in_data == "idle")
