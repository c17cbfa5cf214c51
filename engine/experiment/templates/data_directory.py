"""Fills the data directory of a node into a template."""

import math

from engine.drivers import driver_for
from engine.drivers.shared import data_directories
from engine.errors import EngineError
from engine.experiment.documents import ExperimentDocument
from engine.formats.json_object import Json
from engine.host.storage.directories import check
from engine.target import Node, Target
from engine.target.capabilities import Family

DATA = "{data}"  # stands for the directory in the faults of a template


def with_data_directory(document: ExperimentDocument, target: Target) -> ExperimentDocument:
    """Aims the faults at the first node whose data directory is found, or drops the placeholder if none is."""
    if DATA not in str(document.get("faults")):
        return document
    filled = _first_node_with_directory(target)
    return {**document, "faults": [_fill_in_directory(step, filled) for step in document["faults"]]}


def lacks_data_directory(document: ExperimentDocument, target: Target) -> bool:
    """Returns whether a person must enter the data directory."""
    return DATA in str(document.get("faults")) and not _first_node_with_directory(target)


def _first_node_with_directory(target: Target) -> dict[str, str]:
    """Returns the first node whose data directory is found, as parameters of a fault."""
    found = ((node.name, directory) for node in target.nodes if (directory := data_directory(node)))
    return next(({"nodes": name, "directory": directory} for name, directory in found), {})


def _fill_in_directory(step: Json, filled: Json) -> Json:
    """Returns the step with `filled` in place of the data directory's placeholder."""
    return {
        key: {k: v for k, v in value.items() if v != DATA} | filled if isinstance(value, dict) else value
        for key, value in step.items()
    }


def data_directory(node: Node) -> str:
    """Returns a node's main data directory, or "" if none is found or it holds other files too."""
    try:
        directory = data_directories.find(driver_for(node, Family)[1], node)[0]
        check(directory, math.inf)
    except EngineError:
        return ""
    return str(directory)
