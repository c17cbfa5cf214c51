"""Reaches another host by SSH. The engine is copied there, and injects and rolls back faults."""

from dataclasses import dataclass
from typing import Any

from engine.drivers import Message, RemoteAnswer, RemoteDriver, answer_timeout
from engine.parameters import param
from engine.wire import login_permit


@dataclass(frozen=True)
class Ssh(RemoteDriver):
    """A node on another host, controlled over SSH. Faults roll back there if the connection is lost."""

    host: str = param(privilege="login", help="Host name, address, or host in ~/.ssh/config.")
    port: int | None = param(None, help="SSH port. Default: from ~/.ssh/config, or 22.", least=1, most=65535)
    user: str = param("", help="Default: from ~/.ssh/config, or the user that runs chaosboard.")
    key: str = param(
        "", help="File of the private key. Default: from ~/.ssh/config, the SSH agent or ~/.ssh."
    )
    passphrase: str = param("", secret=True, help="Passphrase of the private key.")
    password: str = param(
        "", secret=True, help="The user's password. It is used for sudo, and to log in if no key is accepted."
    )
    sudo: bool = param(False, help="Control the node as root. A login as root needs no sudo on the host.")
    known_hosts: str = param(
        "", help="File of known host keys. Default: from ~/.ssh/config, or ~/.ssh/known_hosts."
    )
    python: str = param(
        "python3",
        privilege="program",
        help="Python 3.11 or newer on the host. By default, python3.11 and later names are tried too.",
    )
    folder: str = param(
        "~/.chaosboard", help="Directory on the host in which chaosboard keeps its engine and rollback data."
    )

    def exchange(self, message: Message) -> RemoteAnswer:
        from engine.drivers.ssh import connections

        login_permit.require(self.host, message["do"])
        return connections.ask(self._place(), message, answer_timeout(message))

    def _root_remedy(self) -> str:
        return f"Allow sudo without a password on {self.host}, and turn on `sudo` if the node's driver has it off."

    def tell(self, message: Message) -> None:
        from engine.drivers.ssh import connections

        connections.tell(self._place(), message)

    def _place(self) -> Any:
        from engine.drivers.ssh.place import Place

        return Place(
            host=self.host,
            port=self.port,
            user=self.user,
            key=self.key,
            known_hosts=self.known_hosts,
            python=self.python,
            folder=self.folder,
            passphrase=self.passphrase,
            password=self.password,
            sudo=self.sudo,
        )
