from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Self

from engine.drivers.shared.roles import Roles, ask_or_none
from engine.formats.json_object import Json
from engine.stores.mysql.blocking import Servers
from engine.stores.mysql.role import READ_ONLY_OPTIONS, Member
from engine.target.capabilities import Captured, ReadBack


@dataclass(frozen=True)
class MariadbRoles(Roles):
    """Of MySQL and MariaDB. `before` is what `followers` saw before the fault; older undo records lack it.

    A replica is promoted when it is writable and no longer replicates. If it was read-only, to be writable is enough.
    """

    before: Json = field(default_factory=lambda: {"read_only": []})

    @classmethod
    def of(cls, captured: Captured) -> Self:
        """Restores the roles from an undo record, with defaults for what older records lack."""
        before = captured.get("before") or {"read_only": list(captured["followers"]), "option": "--read-only"}
        return replace(super().of(captured), before=before)

    @property
    def captured(self) -> Captured:
        return {**super().captured, "before": self.before}

    def leads(self, address: str) -> bool:
        if address in self.before["read_only"]:
            return not self._is_read_only(address)
        return not Servers(self.connection).ask(address, Member.why_not_source)

    def followers(self, me: str, peers: Sequence[str]) -> list[str]:
        followers = super().followers(me, peers)
        self.before["read_only"] = [
            address for address in followers if ask_or_none(self._is_read_only, address)
        ]
        self.before["option"] = Servers(self.connection).ask(me, Member.read_only_option)
        rejoins = Servers(self.connection).ask(me, Member.rejoins_group)
        if followers and rejoins:
            self.before["member"] = me
        return followers

    @property
    def rejoins(self) -> bool:
        return "member" in self.before

    def rejoined(self) -> ReadBack:
        state = Servers(self.connection).ask(self.before["member"], Member.group_state)
        if state is None:
            return ReadBack(
                True, "its state in the group is not checked without SELECT on performance_schema"
            )
        if state == "ALONE":
            return ReadBack(
                False, "has formed a group of its own: turn off group_replication_bootstrap_group"
            )
        return ReadBack(state == "ONLINE", f"is {state} in its group", returning=state != "ONLINE")

    def arguments(self, argv: list[str], leader: str) -> list[str] | None:
        writable = [word for word in argv if word not in READ_ONLY_OPTIONS]
        if not leader:
            return writable
        return [*writable, self.before["option"]] if self.before["option"] else None

    def _is_read_only(self, address: str) -> bool:
        return Servers(self.connection).ask(address, Member.is_read_only)
