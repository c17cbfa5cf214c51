"""etcd lists its members with their client URLs."""

from dataclasses import replace
from urllib.parse import urlsplit

from engine.parameters import dump
from engine.probes.membership import Membership, pages
from engine.stores.etcd.protocol import STATUS, Etcd, etcd_client
from engine.target import Node


async def read(node: Node) -> Membership:
    async with etcd_client(node, 1) as client:
        return await _read_at(client)


async def _read_at(client: Etcd) -> Membership:
    status = await client.post(STATUS)
    me = status["header"]["member_id"]
    own = Membership(
        "leader" if status.get("leader") == me else "follower",
        election="The nodes elect the leader with Raft.",
        cluster=str(status["header"]["cluster_id"]),
        node_id=str(me),
    )
    if status.get("isLearner"):  # a learner refuses to list the members
        return replace(own, role="learner")
    listed = await client.post("/v3/cluster/member/list")
    urls = {member["ID"]: member.get("clientURLs", ()) for member in listed["members"]}
    if len(urls) == 1:
        return Membership()
    return replace(
        own,
        members=tuple(urlsplit(url).netloc for of_member in urls.values() for url in of_member),
        own_addresses=tuple(urlsplit(url).netloc for url in urls[me]),
        names={
            str(member["ID"]): member.get("name", "")
            for member in listed["members"]
            if member.get("name") != "default"
        },
    )


async def of_api(api: Node) -> Membership:
    """Recognizes an etcd member that was entered as an HTTP service, by its /version page."""
    if "etcdserver" not in await pages.get(api, "/version"):
        return Membership()
    return Membership(members=(api.address,), connection={**dump(api.connection), "path": ""})
