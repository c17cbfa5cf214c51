"""Test clients of MongoDB, which give their route to pymongo as its seeds."""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from dataclasses import replace
from typing import Any, ClassVar

from engine.clients import Dataset, Failed, Session, first_line
from engine.clients.application.library import Library
from engine.clients.application.route import Route, name_at
from engine.records.calls import Answer
from engine.stores.mongodb.client import _Dataset, _DocumentSession
from engine.stores.mongodb.connections import new_client
from engine.stores.mongodb.operations import CHANGES, COMMIT, Operation
from engine.stores.mongodb.protocol import Hello
from engine.target import Target, join_address

DIRECT = "directConnection"
GOODBYE_TIMEOUT = 0.5  # seconds for ending the client's sessions on the server
_OPERATION: ContextVar[Operation] = ContextVar("operation")


class Pymongo(Library):
    name: ClassVar[str] = "pymongo"

    def usual_route(self) -> Route:
        """Returns the default route. It is direct only for a single node, whose member name may not resolve."""
        route = super().usual_route()
        options = {name: value for name, value in route.connection.url_options.items() if name != DIRECT}
        if len(route.addresses) == 1:
            options[DIRECT] = "true"
        return replace(route, connection=replace(route.connection, url_options=options))

    def why_not_following(self, url: Route) -> str:
        if _is_direct(url.connection.url_options):
            return f"sets `{DIRECT}=true`"
        return super().why_not_following(url)

    def advice_for_url(self) -> str:
        if _is_direct(self.service.connection.url_options):
            return f"Remove `{DIRECT}=true` from the URL, and list all nodes in it."
        return "List all nodes in the URL, so that a new client can start while one of them is down."

    def advice_for_kept(self, route: Route) -> str:
        given = route.connection.url_options
        if limit := next((name for name in ("timeoutMS", "socketTimeoutMS") if name in given), ""):
            return (
                f"Keep `{limit}` shorter than an election, since a write waits that long for a silent node."
            )
        return (
            "Add `socketTimeoutMS=5000` to the URL. "
            "By default, a write waits up to 30 s for a silent node, also after an election."
        )

    def advice_for_new(self, route: Route) -> str:
        return (
            "Check that clients can reach each member by its name in `rs.conf()`. "
            "pymongo then passes over a silent node without any option."
        )

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, _Dataset)
        return _Session(self.service, dataset, route)


def _is_direct(url_options: dict[str, str]) -> bool:
    return url_options.get(DIRECT, "").lower() == "true"


class _Session(_DocumentSession):
    """One client of pymongo, which selects the server and retries a write by itself."""

    def __init__(self, service: Target, dataset: _Dataset, route: Route) -> None:
        timeout = route.connection.url_options.get("wTimeoutMS", "")
        concern = dataset.documents.write_concern | {
            "wtimeout": int(timeout) if timeout.isdecimal() else None
        }
        super().__init__(replace(dataset.documents, write_concern=concern))
        self.service = service
        self.route = route
        self.login = dataset.login
        self.client: Any = None

    async def perform(self, act: Callable[[Operation], Awaitable[Answer]]) -> Answer:
        async def run_as_current(operation: Operation) -> Answer:
            _OPERATION.set(operation)
            return await act(operation)

        self.asked = ""
        return await super().perform(run_as_current)

    async def _reach(self, preference: str) -> tuple[Any, Hello]:
        if self.client is None:
            self.client = self._new_client()
        return self.client, Hello("primary")

    def _new_client(self) -> Any:
        from pymongo.errors import ConfigurationError

        connection = self.route.connection
        options: dict[str, Any] = {
            "replicaSet": connection.options.get("replicaSet"),
            **connection.url_options,
        }
        options["event_listeners"] = [_listener(self._on_command)]
        try:
            return new_client(self.route.addresses, connection, self.login, **options)
        except (ConfigurationError, ValueError, TypeError) as error:
            raise Failed(f"pymongo refuses the options of the URL: {first_line(error)}") from None

    def _on_command(self, event: Any) -> None:
        """Counts each attempt to send a commit, or a write outside a transaction, and notes its node."""
        name, operation = event.command_name, _OPERATION.get(None)
        if operation and (name == COMMIT or (name in CHANGES and "autocommit" not in event.command)):
            if operation.abandoned:  # asyncio.wait_for can swallow a cancellation
                raise asyncio.CancelledError
            operation.sent += 1
            host, port = event.connection_id
            self.asked = name_at(self.service, join_address(host, port))

    async def close(self) -> None:
        import pymongo

        client, self.client = self.client, None
        if client is not None:
            with pymongo.timeout(GOODBYE_TIMEOUT):
                await client.close()


def _listener(on_command: Callable[[Any], None]) -> Any:
    from pymongo.monitoring import CommandListener

    class Listener(CommandListener):
        def started(self, event: Any) -> None:
            on_command(event)

        def succeeded(self, event: Any) -> None: ...

        def failed(self, event: Any) -> None: ...

    return Listener()
