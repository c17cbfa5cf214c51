"""A node of OpenSearch or Elasticsearch lists the HTTP addresses of all nodes."""

from engine.probes.membership import Membership
from engine.stores.opensearch.client_options import api_of
from engine.target import Node, split_address
from engine.target.reported_addresses import address_of


async def read(node: Node) -> Membership:
    async with api_of(node, 1) as api:
        listed = await api.ask("GET", "/_nodes/http", filter_path="nodes.*.http.publish_address")
        if len(listed["nodes"]) == 1:
            return Membership()
        own = await api.ask("GET", "/_nodes/_local/http", filter_path="nodes.*.name")
        ((me, about),) = own["nodes"].items()
        state = await api.ask("GET", "/_cluster/state/master_node", local="true")
    addresses = {key: _address(row["http"]["publish_address"]) for key, row in listed["nodes"].items()}
    return Membership(
        "manager" if state.get("master_node") == me else "member",
        tuple(addresses.values()),
        "The nodes elect a manager, which chooses the primary of each shard.",
        cluster=str(state["cluster_uuid"]),
        cluster_name=state.get("cluster_name", ""),
        names={me: about["name"]},
        node_id=me,
        own_addresses=(addresses[me],),
    )


def _address(published: str) -> str:
    """Converts `search1/10.0.0.1:9200` to `search1:9200`, since TLS certificates are issued for the name."""
    name, _, address = published.rpartition("/")
    return address_of(name, split_address(address)[1]) if name else address
