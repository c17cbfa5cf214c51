"""The command that fails a managed store over, as a person gives it to an assessment: one line of text."""

import re
import shlex
from dataclasses import replace

from engine import drivers, faults
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.parameters import Privilege, build, dump, privileges
from engine.target import Target
from engine.target.capabilities import Identify

FAULT = "failover-command"
OPTION = "failover_command"
VARIABLE = re.compile(r"([A-Za-z_]\w*)=(.*)", re.ASCII | re.DOTALL)
OF_SHELL = {"|", "||", "&", "&&", ";", "<", ">", ">>"}


def read_command(given: object, where: str = OPTION) -> str:
    """Returns the command as it may be stored, with the secrets among its variables sealed. Raises BadInput."""
    if given is None or given == "":
        return ""
    try:
        if isinstance(given, list):
            given = shlex.join(map(str, given))
        if not isinstance(given, str):
            raise ValueError("Enter a program with its arguments.")
        fault = dump(_build_fault(given))
    except BadInput as error:
        raise BadInput([Problem(where, each.message) for each in error.problems]) from None
    except ValueError as error:
        raise BadInput([Problem(where, str(error))]) from None
    variables = (f"{name}={value}" for name, value in fault.get("env", {}).items())
    return shlex.join([*variables, *fault["command"]])


def parse_fault_parameters(line: str) -> Json:
    """Splits a command line into the fault's parameters. Leading words like `A=b` set variables."""
    try:
        words = shlex.split(line)
    except ValueError:
        raise ValueError("The command has an open quote or ends with a backslash. Correct it.") from None
    if operator := next((word for word in words if word in OF_SHELL), ""):
        raise ValueError(f"The command runs without a shell, so `{operator}` has no effect. Use a script.")
    variables = {}
    while words and (variable := VARIABLE.fullmatch(words[0])):
        variables[variable[1]] = variable[2]
        del words[0]
    return {"command": words} | ({"env": variables} if variables else {})


def privileges_of(line: str) -> list[Privilege]:
    """Returns the program that the command runs and the secrets that it reads."""
    return [replace(each, where=OPTION) for each in privileges(_build_fault(line))] if line else []


def can_identify_server(service: Target) -> bool:
    """Returns whether a driver can tell which server answers for this kind of service."""
    return any(
        service.kind in drivers.REGISTRY.get(name).kinds for name in drivers.drivers_offering(Identify)
    )


def refuse_unsuited(service: Target) -> None:
    """Raises BadInput for an application, and for a store whose server can't be identified."""
    if not can_identify_server(service):
        why = (
            f"{service.name} is not a PostgreSQL, MySQL, MariaDB, Redis or MongoDB store. Assess the store itself. "
            "To see what users notice, choose “Fail over” in Add test."
        )
        raise BadInput([Problem(OPTION, why)])


def _build_fault(line: str) -> faults.Fault:
    return build(faults.REGISTRY.get(FAULT), parse_fault_parameters(line))
