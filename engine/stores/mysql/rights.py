"""The privileges that it takes to make the sessions of MySQL or MariaDB read-only, and to end them afterwards."""

import re

from engine.stores.mysql.protocol import ServerError
from engine.stores.mysql.role import Member

_GLOBAL_GRANT = re.compile(r"GRANT (.+?) ON \*\.\* TO ")


async def missing_rights(member: Member, setting: str) -> list[str]:
    """Returns the privileges that the read-only fault needs and the login lacks. `setting` must be off."""
    held = await _global_grants(member)
    has_dynamic_rights = not member.is_mariadb and member.version >= (8, 0, 16)
    to_kill = "CONNECTION ADMIN" if member.is_mariadb else "CONNECTION_ADMIN"
    super_kills = not member.is_mariadb or member.version < (11, 0)
    missing = []
    try:
        await member.server.execute(f"SET GLOBAL {setting} = 0")
    except ServerError:
        missing.append("SYSTEM_VARIABLES_ADMIN" if has_dynamic_rights else "SUPER")
    if "ALL PRIVILEGES" in held:
        return missing
    if "PROCESS" not in held:
        missing.append("PROCESS")
    if to_kill not in held and not (super_kills and "SUPER" in held):
        missing.append(to_kill)
    if has_dynamic_rights and "SYSTEM_USER" not in held:  # without it, a session of root can't be ended
        missing.append("SYSTEM_USER")
    return missing


async def _global_grants(member: Member) -> set[str]:
    """Returns the login's global privileges, including those of its active roles."""
    grants = (_GLOBAL_GRANT.match(line) for (line,) in await member.server.ask("SHOW GRANTS"))
    return {name.strip() for grant in grants if grant for name in grant[1].split(",")}
