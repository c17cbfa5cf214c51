"""What an incident says of a real container that is stopped, removed or replaced."""

import asyncio
import time

import pytest

from engine.drivers.docker import stops
from engine.drivers.docker.nodes import PROJECT, Containers
from engine.inspection import probe_for
from engine.probes.checks.node_checks import CheckedSession
from engine.target import Node, placeholder_address
from tests.support.hosts.docker_engine import DockerEngine, docker_engine

__all__ = ["docker_engine"]


@pytest.mark.systems
def test_a_stop_is_told_from_an_exit_with_the_same_status(docker_engine: DockerEngine):
    stopped, finished = docker_engine.run("web-10"), docker_engine.run("web-1", "true")
    stopped.stop()
    assert stopped.wait()["StatusCode"] == finished.wait()["StatusCode"] == 0
    stopped.remove()

    def was_stopped(name: str) -> bool:
        params = {"container": name, "base_url": docker_engine.url}
        return stops.was_stopped(Node(name, "", control="docker", control_params=params), time.time())

    assert (was_stopped("web-10"), was_stopped("web-1")) == (True, False)


@pytest.mark.systems
def test_the_container_that_compose_prepares_as_a_replacement_is_no_node(docker_engine: DockerEngine):
    old = docker_engine.run("voting-vote-1", labels={PROJECT: "voting"})
    docker_engine.client.containers.create(
        old.image.id, ["true"], name=f"{old.id[:12]}_voting-vote-1", labels={PROJECT: "voting"}
    )
    nodes = Containers(project="voting", base_url=docker_engine.url).nodes(())
    assert [node.name for node in nodes] == ["vote-1"]


def test_a_database_without_an_address_is_not_running():
    node = Node("db-1", placeholder_address("db-1", 5432), kind="postgres")
    reading = asyncio.run(CheckedSession(probe_for("postgres"), node, 2).look())
    assert reading.error.endswith("not running, or not on a network")
