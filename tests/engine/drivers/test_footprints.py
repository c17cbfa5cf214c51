"""What the drivers of pods and containers resolve to."""

from engine.drivers.docker.driver import Docker
from engine.drivers.kubernetes.driver import Kubernetes
from engine.drivers.kubernetes.footprints import pod_footprint
from engine.host.footprints import of_address
from tests.support.kubernetes.fixtures import NODE, db, params, server, state, web

__all__ = ["db", "params", "server", "state", "web"]


def test_the_pods_of_a_workload_are_one_thing_under_each_spelling(db, web, params):
    ways = [{"workload": "statefulset/db"}, {"selector": "app=db"}, {"pod": "db-1"}]
    assert all(db.footprint(NODE).overlaps(Kubernetes(**way, **params).footprint(NODE)) for way in ways)
    assert not db.footprint(NODE).overlaps(web.footprint(NODE))


def test_the_address_of_a_pod_leads_to_it(db):
    pod, address = db.find_pod(db._api(), NODE), of_address("192.0.2.7:5432")
    pod["status"]["podIP"] = "192.0.2.7"
    assert pod_footprint(db._api(), pod, 0).overlaps(address)
    pod["spec"]["hostNetwork"] = True  # the address is that of its Kubernetes node
    assert not pod_footprint(db._api(), pod, 0).overlaps(address)


def test_a_container_includes_its_addresses_and_those_that_share_its_network(docker_engine):
    host = docker_engine.run("host", network="bridge", ports={"6379/tcp": 16379})
    docker_engine.run("guest", network_mode="container:host")
    docker_engine.run("apart", network="bridge")
    host.reload()
    own, guest, apart = (
        Docker(name, docker_engine.url).footprint(NODE) for name in ("host", "guest", "apart")
    )
    ip = host.attrs["NetworkSettings"]["Networks"]["bridge"]["IPAddress"]
    for footprint in (guest, of_address("localhost:16379"), of_address(f"{ip}:80")):
        assert (own.overlaps(footprint), apart.overlaps(footprint)) == (True, False)
