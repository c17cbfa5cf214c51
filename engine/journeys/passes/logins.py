"""Keeps the logins of a journey's users from run to run, as a browser keeps its session, and tells a refused login.

They are sealed in the folder `logins` of the state directory, and never in the files of a run.
"""

import base64
import hashlib
import json
import re
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote

from engine import credentials
from engine import state as files
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.journeys import MARKS, Journey, templates
from engine.journeys.player import Pass, Player
from engine.journeys.sending import User
from engine.records.causes import Cause, cause_of
from engine.target import Target
from engine.wire.cookies import Cookies
from engine.wire.words import MIN_SECRET

FOLDER = "logins"
LIFETIME = 3600.0  # seconds after the last run
UNPROVED_LIFETIME = 300.0  # seconds, of a login with which no pass has succeeded
MIN_LEFT = 120.0  # seconds that a token must still be valid, or it would expire under a fault
REMEDY = "Check the password, or unlock the account and raise its limit on logins."
REFUSALS = (
    Cause.STATUS, Cause.LOGGED_OUT, Cause.NO_REDIRECT, Cause.OTHER_REDIRECT, Cause.MISSING_TEXT,
    Cause.FAILED_CHECK, Cause.NOT_KEPT,
)  # fmt: skip
_JWT_CLAIMS = re.compile(r"eyJ[\w-]+\.([\w-]+)\.")


def is_refused(journey: Journey, request: int, error: str) -> bool:
    """Returns whether a pass failed because its login was refused, rather than by a server error."""
    has_asked = request < len(journey.setup) and any(r.changes_data for r in journey.setup[: request + 1])
    return has_asked and cause_of(error) in REFUSALS


class KeptLogins:
    """Gives the users of `player` the logins that an earlier run has saved.

    Keeps none without a `state` directory, or where the setup makes something new with its mark.
    """

    def __init__(self, player: Player, state: Path | None) -> None:
        self._player, setup = player, player.journey.setup
        is_login = setup and {*MARKS}.isdisjoint(templates.names([request.sent for request in setup]))
        self._state = state if is_login else None
        self._saved: dict[str, Json] = {}  # by the number of the user
        self._proved: set[User] = set()
        self._path: Path | None = None
        with suppress(OSError, ValueError, TypeError, LookupError, EngineError):  # the users log in anew
            self._restore()

    def _file(self, state: Path) -> Path:
        """Returns the logins' file. Its name differs for another address, setup or password, and reveals none."""
        journey, context = self._player.journey, self._player.context
        names = (request.service or context.service for request in journey.setup)
        sites = map(context.sites.of_service, names)
        identity = {
            "journey": [context.service, journey.name, [request.to_dict() for request in journey.setup]],
            "at": [sorted((end.origin, end.authority) for end in site.endpoints) for site in sites],
            "secrets": sorted(context.revealed),
        }
        sealed = credentials.seal_data(state, identity)["sealed"]
        return state / FOLDER / f"{hashlib.sha256(sealed.encode()).hexdigest()[:32]}.json"

    def _restore(self) -> None:
        if not self._state:
            return
        self._path, player = self._file(self._state), self._player
        forget_expired(self._state)
        stored = credentials.reveal_data(self._state, files.read(self._path) or {})
        self._saved = {
            number: login for number, login in stored.get("users", {}).items() if _is_still_valid(login)
        }
        player.slowest_login = stored.get("took", 0.0)
        for user in player.users:
            if login := self._saved.get(str(user.number)):
                user.cookies, user.values = Cookies.load(login["cookies"]), login["values"]
                user.logins, user.logged_in = 1, True
                if report := player.context.on_secret:  # so that the run masks them in logs
                    for secret in _secrets(login):
                        report(secret, User(user.number, is_visitor=True))

    def _restored_login(self, user: User) -> Json | None:
        return self._saved.get(str(user.number)) if user.logins == 1 else None

    def note_success(self, user: User) -> None:
        self._proved.add(user)

    def drops(self, user: User, failed: Pass, *, is_last_try: bool) -> bool:
        """Logs the user out, and returns True, if a saved login may be why its first pass failed.

        After a server error it does so only on the last try, or each check of a broken application would log in.
        """
        login = self._restored_login(user) if user.logged_in else None
        if login and (cause_of(failed.error) in REFUSALS or (is_last_try and login["is_proved"])):
            user.logged_in = False
            return True
        return False

    def save(self) -> None:
        """Saves the users' logins, sealed. If they can't be written, the run goes on without that."""
        if not (self._state and self._path):
            return
        users = {
            str(user.number): {
                "cookies": user.cookies.dump() if user.cookies else [],
                "values": user.values,
                "is_proved": user in self._proved,
                "at": old["at"]
                if (old := self._restored_login(user)) and not old["is_proved"]
                else time.time(),
            }
            for user in self._player.users
            if user.logins
        }
        with suppress(OSError, EngineError):
            data = {"users": self._saved | users, "took": self._player.slowest_login}
            files.write_quickly(self._path, json.dumps(credentials.seal_data(self._state, data)))


def kept_user(journey: Journey, services: Sequence[Target]) -> User:
    """Returns the journey's first user, with its login if one is kept."""
    player = Player(journey, services)
    KeptLogins(player, files.root())
    return player.users[0]


def hand_over(journey: Journey, services: Sequence[Target], users: Sequence[User]) -> None:
    """Keeps logins that were made outside a run, for the first users of the next one."""
    player = Player(journey, services)
    kept = KeptLogins(player, files.root())
    for own, user in zip(player.users, (user for user in users if user.logged_in), strict=False):
        own.cookies, own.values, own.logins = user.cookies, user.values, own.logins + 1
        kept.note_success(own)
    kept.save()


def forget_expired(state: Path) -> None:
    for file in (state / FOLDER).glob("*.json"):
        with suppress(OSError):
            if time.time() - file.stat().st_mtime > LIFETIME:
                file.unlink()


def _secrets(login: Json) -> set[str]:
    cookies = [cookie["value"] or "" for cookie in login["cookies"]]
    values = (*login["values"].values(), *cookies, *map(unquote, cookies))
    return {value for value in values if isinstance(value, str) and len(value) >= MIN_SECRET}


def _is_still_valid(login: Json) -> bool:
    for claims in _JWT_CLAIMS.findall(" ".join(_secrets(login))):
        with suppress(ValueError, TypeError, LookupError):
            if json.loads(base64.urlsafe_b64decode(f"{claims}=="))["exp"] < time.time() + MIN_LEFT:
                return False
    return bool(login["is_proved"] or time.time() - login["at"] < UNPROVED_LIFETIME)
