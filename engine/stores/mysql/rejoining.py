"""What members of a Galera cluster or of Group Replication need to come back."""

import re
from collections.abc import Sequence
from contextlib import suppress

from engine.drivers.server_settings import start_settings
from engine.drivers.shared.rejoining import Rejoin
from engine.errors import EngineError, Refused
from engine.host.network import listening
from engine.host.restarting.respawn import Launch
from engine.stores.mysql.blocking import Servers
from engine.stores.mysql.galera import restarting as galera
from engine.stores.mysql.role import BOOTSTRAP, ON_BOOT, is_on
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack

VARIABLES = (
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('wsrep_cluster_address', 'wsrep_provider_options',"
    f" 'group_replication_group_name', '{BOOTSTRAP}', '{ON_BOOT}')"
)
BOOTSTRAP_OPTION = (
    f"SELECT 1 FROM performance_schema.variables_info WHERE variable_name = '{BOOTSTRAP}'"
    " AND variable_source = 'COMMAND_LINE'"
)
CLUSTER_ADDRESS = r"(--)?wsrep.cluster.address=.*"
NO_PEERS = re.compile(r"gcomm://(\?.*)?")  # such an address founds a cluster at each start
START_POSITION = r"--wsrep.start.position=.*"  # wrappers compute it anew for each start


class MysqlRejoin(Rejoin):
    def capture(
        self, node: Node, peers: Sequence[Node], launch: Launch | None, settings: list[str]
    ) -> Captured:
        """Checks that a restart would not found a second cluster, and records a Galera member's start command."""
        variables = _variables(node) if peers or (launch and galera.is_member(launch)) else {}
        _refuse_new_group(node, variables, may_change=launch is not None)
        configured = start_settings.find_matches(CLUSTER_ADDRESS, settings)
        address = (
            configured[-1].partition("=")[2] if configured else variables.get("wsrep_cluster_address", "")
        )
        founds = bool(NO_PEERS.fullmatch(address))
        if not launch or not galera.is_member(launch):
            if founds and peers:
                raise _no_peers_error(node)
            return {}
        launch = start_settings.remove_matches(START_POSITION, launch)
        if founds and (peers or galera.has_peers(launch)):
            if not (addresses := ",".join(filter(None, map(_group_address, peers)))):
                raise _no_peers_error(node)
            launch["argv"] = [*launch["argv"], f"--wsrep-cluster-address=gcomm://{addresses}"]
        return {"how": launch, "galera": galera.capture(node, peers, launch)}

    def command(self, captured: Captured, argv: list[str]) -> list[str]:
        return galera.command(captured, argv) if "galera" in captured else argv

    def read_back(self, captured: Captured, process: ReadBack) -> ReadBack:
        return galera.read_back(captured, process) if "galera" in captured else process

    def refuse_outage(
        self, service: Target, down: int, captures: Sequence[Captured], *, is_crash: bool
    ) -> None:
        is_total = down == len(service.nodes)
        if not is_total and not (is_crash and 2 * down >= len(service.nodes)):
            return
        variables = _variables(service.nodes[0])
        if variables.get("group_replication_group_name"):
            raise Refused(
                f"Can't end {down} of {len(service.nodes)} nodes of {service.name}: "
                "Group Replication would need a manual restart.",
                "Choose fewer nodes, or use pause.",
            )
        options = variables.get("wsrep_provider_options", "")
        recovers_itself = is_crash and not re.search(r"(?i)pc\.recovery = (false|no|off|0)", options)
        can_bootstrap = all(captured.get("galera", {}).get("members") for captured in captures)
        if is_total and options and not (recovers_itself or can_bootstrap):
            raise Refused(
                f"Can't end all nodes of {service.name}: Galera would need a manual bootstrap.",
                "Leave one node running, or use kill with pc.recovery on.",
            )


def _variables(node: Node) -> dict[str, str]:
    return dict(_rows(node, VARIABLES))


def _rows(node: Node, statement: str) -> list[tuple[str, str]]:
    """Runs a statement on the node. Returns no rows if there is no login or no client library."""
    with suppress(EngineError, ImportError):
        return list(
            Servers(node.connection).ask(node.own_address, lambda member: member.server.ask(statement))
        )
    return []


def _refuse_new_group(node: Node, variables: dict[str, str], *, may_change: bool) -> None:
    """Raises Refused if the server would bootstrap a new group, also by SET PERSIST or an unnamed file."""
    bootstraps = all(is_on(variables.get(name, "OFF")) for name in (BOOTSTRAP, ON_BOOT))
    if bootstraps and not (may_change and _rows(node, BOOTSTRAP_OPTION)):
        raise Refused(
            f"{node.name} would start a second group: `{BOOTSTRAP}` is on.",
            "Turn it off, both on the running server and in its configuration file.",
        )


def _group_address(peer: Node) -> str:
    """Returns the address at which other Galera members reach the peer, or "" if it is unknown."""
    options = _variables(peer).get("wsrep_provider_options", "")
    host = re.search(r"\bbase_host = ([^;]+)", options)
    port = re.search(r"\bgmcast\.listen_addr = [^;]*:(\d+)", options)
    return listening.reachable_address(host[1].strip("[]"), int(port[1])) if host and port else ""


def _no_peers_error(node: Node) -> Refused:
    return Refused(
        f"{node.name} would start a second cluster: its wsrep_cluster_address is `gcomm://`.",
        "List the other nodes there, and restart it.",
    )
