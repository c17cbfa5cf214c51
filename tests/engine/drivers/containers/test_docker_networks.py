"""A container gets back what it had on a network, also what only newer engines know."""

from typing import Any

import pytest

from engine.drivers.docker import engine, networks


def container(**endpoint: object) -> dict[str, Any]:
    usual = {"NetworkID": "id", "IPAddress": "172.18.0.2", "MacAddress": "02:42:ac:12:00:02"}
    return {"Id": "web", "NetworkSettings": {"Networks": {"front": usual | endpoint}}}


@pytest.mark.parametrize(
    "chosen",
    [{"GwPriority": 5}, {"MacAddress": "02:00:00:00:00:07"}, {"IPAMConfig": {"LinkLocalIPs": ["fe80::7"]}}],
)
def test_a_chosen_setting_is_restored_and_verified(
    chosen: dict[str, object], monkeypatch: pytest.MonkeyPatch
) -> None:
    before, asked = list(networks._endpoints(container(**chosen)).values()), []
    monkeypatch.setattr(engine, "connect_network", lambda api, id, network, settings: asked.append(settings))
    networks.reconnect_all(None, {"Id": "web", "NetworkSettings": {"Networks": {}}}, before)
    assert asked == [chosen]
    assert networks.unrestored_networks(container(), before) == ["front"]
    assert networks.unrestored_networks(container(**chosen), before) == []


def test_a_record_of_an_earlier_release_is_still_verified() -> None:
    (before,) = networks._endpoints(container()).values()
    del before["priority"], before["mac"]
    assert (
        networks.unrestored_networks(container(GwPriority=5, MacAddress="02:00:00:00:00:07"), [before]) == []
    )
