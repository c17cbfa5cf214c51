"""What chaosboard's container says of flags that `docker run` lacks."""

import pytest

from chaosboard.laptop import container
from chaosboard.supervisor.preparation import CannotStart
from engine.drivers.docker.driver import Docker
from engine.host.network import networks
from engine.host.restarting import kernel_attributes
from engine.runtime import container_flags
from engine.target.capabilities import Contained
from tests.support.hosts.laptop import documented

PLAIN = {
    "HostConfig": {"NetworkMode": "bridge", "CgroupnsMode": "private"},
    "AppArmorProfile": "docker-default",
    "Mounts": None,
    "NetworkSettings": {"Ports": {"8000/tcp": [{"HostPort": "9000"}], "8001/tcp": None}},
}


def test_the_missing_flags_are_those_of_the_documented_command(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kernel_attributes, "has_capability", lambda capability: False)
    missing = container.missing_flags(PLAIN)
    assert missing == list(container_flags.PRESSURE)
    assert " ".join(missing) in " ".join(documented())


def test_a_fault_names_only_the_flags_that_it_lacks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("engine.drivers.docker.engine.cached_info", lambda url: ({}, ""))
    monkeypatch.setenv(container_flags.MISSING, "--cap-add NET_ADMIN,--cgroupns host")
    assert networks.why_not_change().endswith("container with --cap-add NET_ADMIN.")
    assert Docker("web").why_not_offered(Contained).endswith("with --cap-add NET_ADMIN --cgroupns host.")


def test_the_address_is_that_of_the_published_port() -> None:
    assert container.url(PLAIN, 8000) == "http://localhost:9000"
    with pytest.raises(CannotStart, match=r"Add -p 127\.0\.0\.1:8001:8001\."):
        container.url(PLAIN, 8001)
