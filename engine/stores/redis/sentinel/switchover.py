"""Asks Sentinels for a switchover, and for the primary that most of them name."""

import time
from collections import Counter
from contextlib import suppress

from engine.errors import EngineError, Unreachable
from engine.managers import Switchover
from engine.stores.redis.blocking import RedisServers
from engine.target import join_address
from engine.target.capabilities import ReadBack

TIMEOUT = 10.0  # seconds until another server is the primary
POLL_INTERVAL = 0.05  # seconds


class SentinelSwitchover(Switchover):
    """Beside the Sentinels, `captured` has the connection, and under `me` the address of the former primary."""

    @property
    def _servers(self) -> RedisServers:
        return RedisServers.of(self.captured)

    def leader(self) -> str:
        leader, _ = self._poll_sentinels()
        if leader is None:
            raise Unreachable("The Sentinels disagree about the primary.", "Retrying.")
        return leader

    def hand_over(self) -> str:
        """Asks a Sentinel for a failover, waits for the new primary, and returns its address."""
        before, _ = self._poll_sentinels()
        why = EngineError("No Sentinel accepted the failover command.")
        for place in self.captured["sentinels"]:
            try:
                self._servers.ask_sentinel(place, "SENTINEL", "FAILOVER", self.captured["master"])
                break
            except EngineError as error:
                if "INPROG" in str(error):
                    break
                why = error
        else:
            raise why
        end = time.monotonic() + TIMEOUT
        while time.monotonic() < end:
            now, _ = self._poll_sentinels()
            if now not in (None, before):
                return str(now)
            time.sleep(POLL_INTERVAL)
        raise EngineError(f"The Sentinels did not elect a new primary within {TIMEOUT:.0f} s.")

    def successor(self) -> str:
        servers, leader = self._servers, self.leader()
        return "" if servers.run_id(leader) == servers.run_id(self.captured["me"]) else leader

    def led(self) -> ReadBack:
        """Checks that the server that most Sentinels name is the primary, and that the old one no longer is."""
        servers, old = self._servers, self.captured["me"]
        place, number = self._poll_sentinels()
        if place is None:
            return ReadBack(False, "the Sentinels disagree about the primary")
        if not servers.is_primary(place):
            return ReadBack(False, f"{place} is named by {number}, but is not the primary yet")
        if self._acts_as_primary(old) and servers.run_id(old) != servers.run_id(place):
            return ReadBack(False, f"{place} is the primary, and {old} still acts as one too")
        return ReadBack(True, f"{place} is the primary, confirmed by {number}")

    def _poll_sentinels(self) -> tuple[str | None, str]:
        """Returns the primary that most of the Sentinels name, or None, and how many name it, in words."""
        votes: Counter[str] = Counter()
        sentinels, question = self.captured["sentinels"], ("GET-MASTER-ADDR-BY-NAME", self.captured["master"])
        for place in sentinels:
            with suppress(EngineError):
                votes[join_address(*self._servers.ask_sentinel(place, "SENTINEL", *question))] += 1
        if not votes:
            raise Unreachable("None of the Sentinels answers.", "Check that they are running.")
        place, number = votes.most_common(1)[0]
        return (place if 2 * number > len(sentinels) else None), f"{number} of {len(sentinels)} Sentinels"

    def _acts_as_primary(self, address: str) -> bool:
        with suppress(EngineError):
            return self._servers.is_primary(address)
        return False
