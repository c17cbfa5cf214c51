"""Whether anything would start a node again after a crash. It only reads."""

import os
import re
from contextlib import suppress

import psutil

from engine.drivers import control
from engine.drivers.docker import engine as containers
from engine.drivers.docker import swarm
from engine.drivers.docker.driver import Docker
from engine.drivers.local import systemctl
from engine.drivers.process import Process
from engine.drivers.systemd import Systemd
from engine.errors import EngineError
from engine.host import managers, processes
from engine.host.network import networks
from engine.host.restarting import restartable, scripts, successors
from engine.target import Node

NOT_AFTER_A_KILL = ("no", "on-success", "on-watchdog")  # values of Restart=
_KEEPS_CHILDREN = re.compile(
    rf"{successors.SUPERVISORS.pattern}|gunicorn|uwsgi|forever|monit|containerd-shim|conmon"
)


def why_left_down(node: Node) -> str:
    """Returns why nothing would restart the node after a crash, or "" if something would or may."""
    with suppress(EngineError, psutil.Error):
        match driver := control(node):
            case Docker():
                return _why_container_stays_down(driver)
            case Systemd():
                return _why_unit_stays_down(driver.user_manager, driver.unit)
            case Process():
                return _why_process_stays_down(driver.find(node))
    return ""


def _why_container_stays_down(driver: Docker) -> str:
    with containers.engine(driver.engine_url(), containers.READ_TIMEOUT) as api:
        attrs = swarm.find(api, driver.container)
    if not attrs or containers.restart_policy_of(attrs) != "no" or containers.manager_of(attrs):
        return ""
    is_of_unit = "PODMAN_SYSTEMD_UNIT" in (attrs["Config"].get("Labels") or {})
    may_be_replaced = swarm.task_of(attrs) or is_of_unit or attrs["HostConfig"].get("AutoRemove")
    return "" if may_be_replaced else "its container has no restart policy"


def _why_unit_stays_down(user: bool, name: str) -> str:
    (unit,) = systemctl.show_all(user, [name], ["Restart", "TriggeredBy", "UpheldBy"])
    is_started_by_others = unit.get("TriggeredBy") or unit.get("UpheldBy")
    is_left = unit["Restart"] in NOT_AFTER_A_KILL and not is_started_by_others
    return f"its unit has Restart={unit['Restart']}" if is_left else ""


def _why_process_stays_down(pid: int) -> str:
    if managers.find(pid) or networks.is_in_other_network(pid) or restartable.is_worker(pid):
        return ""
    user, unit = systemctl.unit_of(pid)
    if unit:
        return _why_unit_stays_down(user, unit)
    place = successors.capture([processes.identity(pid)])
    ancestors = [ancestor["pid"] for ancestor in place["ancestors"]]
    if any(_KEEPS_CHILDREN.search(_program(ancestor)) for ancestor in ancestors):
        return ""
    if successors.supervisor_of(place):
        ours = {os.getpid(), *processes.ancestors(os.getpid())}  # a terminal or a test
        if systemctl.group_of(pid)[1] or any(
            _may_be_restart_loop(each) for each in ancestors if each not in ours
        ):
            return ""
    return "no supervisor was found"


def _program(pid: int) -> str:
    """Returns the name of the process's program and of its first argument, such as a script."""
    return " ".join(word.rpartition("/")[2] for word in psutil.Process(pid).cmdline()[:2])


def _may_be_restart_loop(pid: int) -> bool:
    is_shell = scripts.SHELL.fullmatch(psutil.Process(pid).name())
    next_tick = processes.ticks() + 1
    return bool(is_shell) and not scripts.has_moved_on(pid, next_tick)
