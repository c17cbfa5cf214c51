"""Logs in to another host as `ssh HOST` would. An error names the host at fault, which may be a jump host."""

import os
import socket
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from engine import credentials
from engine.drivers.ssh.config import Copies
from engine.drivers.ssh.host_keys import HostKeys
from engine.drivers.ssh.place import Place, import_asyncssh, place_at
from engine.drivers.ssh.proxy_command import ProxyCommand
from engine.errors import Unreachable
from engine.formats.text import capitalize
from engine.records.causes import Cause, Reason

CONNECT_TIMEOUT = 10.0  # seconds to connect and log in
KEEPALIVE_INTERVAL = 2  # seconds between two signs of life; three that are missed end the connection
CONFIGS = ("~/.ssh/config", "/etc/ssh/ssh_config")
MAX_JUMPS = 8


async def connect(place: Place) -> Any:
    """Logs in to the host with the user's SSH configuration. Raises Unreachable."""
    with tempfile.TemporaryDirectory(prefix="chaosboard-ssh-") as folder:
        copies = Copies(Path(folder))
        files = [Path(name).expanduser() for name in CONFIGS]
        config = [copies.add(file, file.parent) for file in files if os.access(file, os.R_OK)]
        try:
            return await _connect(place, config)
        except (OSError, ValueError) as error:
            raise Unreachable(
                f"Can't read ~/.ssh/config: {copies.explain(error)}.", "Fix the file."
            ) from None


async def _connect(place: Place, config: list[Path], depth: int = 0) -> Any:
    if depth > MAX_JUMPS:
        raise Unreachable(
            Reason(f"The way to {place} is a circle.", Cause.JUMP_HOST_DOWN),
            "Set `ProxyJump none` for that host at the top of ~/.ssh/config.",
        )
    login = _Login(place, await _options(place, config), config)
    with ExitStack() as on_error:
        tunnel: Any = None
        if jumps := place.jumps or login.options.tunnel:
            before, _, last = jumps.rpartition(",")
            jump = place_at(last, jumps=before, passphrase=place.passphrase, is_jump=True)
            tunnel = await _connect(jump, config, depth + 1)
            on_error.callback(tunnel.abort)
            connection = await login.perform(f" from {jump}", tunnel=tunnel)
        elif command := login.options.config.get("ProxyCommand"):
            tunnel = ProxyCommand(command)
            on_error.callback(tunnel.close)
            connection = await _through_command(login, tunnel, depth)
        else:
            return await login.perform()
        connection.set_tunnel(tunnel)
        on_error.pop_all()
        return connection


async def _through_command(login: "_Login", proxy: ProxyCommand, depth: int) -> Any:
    """Logs in through a ProxyCommand. On silence, it tries the jump host to tell which one is at fault."""
    jump = proxy.jump_host()
    try:
        return await login.perform(f" from {jump}" if jump else "", sock=proxy.socket)
    except Unreachable:
        if login.fingerprint or login.has_begun:
            raise
        if jump:
            (await _connect(jump, login.config, depth + 1)).abort()
            raise
        why = proxy.last_error() or "no answer"
        raise Unreachable(
            Reason(f"The ProxyCommand `{proxy.command}` failed: `{why}`.", Cause.JUMP_HOST_DOWN),
            f"Check it with `{login.place.command('ssh')}`.",
        ) from None


async def _options(place: Place, config: list[Path]) -> Any:
    """Returns asyncssh's connection options for the host, read from the SSH configuration files."""
    return await import_asyncssh().SSHClientConnectionOptions.construct(
        host=place.host,
        port=place.port or (),
        username=place.user or (),
        config=config,
        known_hosts=None,
        client_keys=None,
    )


class _Login:
    """One attempt to log in to one host."""

    def __init__(self, place: Place, options: Any, config: list[Path]) -> None:
        for name, what in ((place.key, "key"), (place.known_hosts, "known_hosts")):
            if name and ("\0" in name or not os.path.isfile(os.path.expanduser(name))):
                raise Unreachable(f"{name}, the {what} of the ssh driver for {place}, does not exist.")
        self.place, self.options, self.config = place, options, config
        self.host_keys = HostKeys(place, options)
        self.fingerprint = ""  # of the host's key, if that is not trusted
        self.has_begun = False  # whether the host has asked for the user's credentials

    async def perform(self, origin: str = "", **transport: object) -> Any:
        asyncssh, place = import_asyncssh(), self.place
        try:
            return await asyncssh.connect(
                place.host,
                place.port or (),
                username=place.user or (),
                config=self.config,
                client_factory=self._client,
                known_hosts=self.host_keys.match,
                server_host_key_algs=self.options.config.get("HostKeyAlgorithms", self.host_keys.types()),
                connect_timeout=CONNECT_TIMEOUT,
                keepalive_interval=KEEPALIVE_INTERVAL,
                keepalive_count_max=3,
                request_pty=False,
                agent_forwarding=False,
                x11_forwarding=False,
                **self._credentials(),
                **transport,
            )
        except (asyncssh.KeyImportError, asyncssh.KeyEncryptionError) as error:
            message = f"The key {place.key or f'for {place}'} cannot be used: {error}."
            raise Unreachable(Reason(message, Cause.LOGIN_REFUSED), "Check its passphrase.") from None
        except (OSError, OverflowError, UnicodeError, asyncssh.Error) as error:
            if self.fingerprint:
                raise self.host_keys.error(self.fingerprint) from None
            if isinstance(error, asyncssh.HostKeyNotVerifiable):  # it is revoked, or has expired
                message = Reason(f"The host key of {place} is not valid: `{error}`.", Cause.CHANGED_HOST_KEY)
                raise Unreachable(message, "Give the host a new key or certificate.") from None
            if self.has_begun and isinstance(error, asyncssh.PermissionDenied | asyncssh.ProtocolError):
                raise self._login_refused_error(error) from None
            raise self._host_down_error(error, origin) from None

    def _client(self) -> Any:
        def note_key(host: str, address: str, port: int, key: Any) -> bool:
            self.fingerprint = key.get_fingerprint()
            return False

        client = import_asyncssh().SSHClient()
        client.validate_host_public_key = note_key
        client.begin_auth = lambda user: setattr(self, "has_begun", True)
        return client

    def _credentials(self) -> dict[str, object]:
        """Returns asyncssh's login options. Skips missing and public IdentityFiles, which it can't handle."""
        place, config = self.place, self.options.config
        how: dict[str, object] = {"preferred_auth": "publickey"}
        if place.key:
            how |= {"client_keys": [place.key], "agent_path": None}
        elif named := config.get("IdentityFile"):
            files = [name for name in named if os.access(os.path.expanduser(name), os.R_OK)]
            how |= {"client_keys": [name for name in files if not name.endswith(".pub")]}
            how |= {"ignore_encrypted": True, "agent_identities": config.get("IdentitiesOnly") and files}
        if place.passphrase:
            how["passphrase"] = credentials.reveal(place.passphrase)
        if place.password:
            how["preferred_auth"] = "publickey,password,keyboard-interactive"
            how["password"] = credentials.reveal(place.password)
        return how

    def _login_refused_error(self, error: Exception) -> Unreachable:
        place = self.place
        why = "neither a key nor the password was accepted" if place.password else "no key was accepted"
        copy = place.command("ssh-copy-id", *(["-i", place.key] if place.key else []))
        remedy = f"Choose another user, unlock your key with `ssh-add`, or authorize it with `{copy}`."
        if not isinstance(
            error, import_asyncssh().PermissionDenied
        ):  # sshd ends the login after six wrong keys
            why, remedy = f"`{error}`", "Set IdentityFile and `IdentitiesOnly yes` in ~/.ssh/config."
        message = f"{place} refused the login of {self.options.username}: {why}."
        return Unreachable(Reason(self._sentence(message), Cause.LOGIN_REFUSED), remedy)

    def _host_down_error(self, error: Exception, origin: str) -> Unreachable:
        place, why = self.place, str(error) or f"no answer within {CONNECT_TIMEOUT:g} s"
        remedy = f"Check that it is up, and that `{place.command('ssh')}` works."
        if isinstance(error, socket.gaierror | UnicodeError):
            why = f"the name {self.options.host} is unknown"
            remedy = f"Correct the name, or give `Host {place.host}` a HostName in ~/.ssh/config."
        elif isinstance(error, ConnectionRefusedError):
            why = f"port {self.options.port} of {self.options.host} is closed"
        message = self._sentence(f"{place} cannot be reached by SSH{origin}: {why}.")
        return Unreachable(
            Reason(message, Cause.JUMP_HOST_DOWN if place.is_jump else Cause.HOST_DOWN), remedy
        )

    def _sentence(self, text: str) -> str:
        return capitalize(text) if self.place.is_jump else text
