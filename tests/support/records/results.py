"""Parts of a run's result, complete, as JSON has them."""

from collections.abc import Iterator
from typing import Any


def fault(**parts: Any) -> dict[str, Any]:
    return {
        "id": "f0",
        "name": "pause",
        "line": "pause n1",
        "nodes": ["n1"],
        "state": "clean",
        "text": "gone",
        "injected_at": 2.0,
        "healing_at": 2.9,
        "healed_at": 3.0,
        "due_at": 2.0,
        "untested": "",
        "traffic": [],
        "effect": "",
        "own_wait": 0.0,
        "service": "",
        "ended_by_restart": False,
        "summary": "",
        "untested_cause": "",
        "ended_at": None,
        "started_by_rollback": None,
        "connections_hit": 0,
        "restored": [],
        "demoted": [],
        "hit_nothing": False,
        "mechanism": "",
        "is_graceful": False,
        "needed_rollback": False,
        "part_of": "",
        **parts,
    }


def phase(name: str, **parts: Any) -> dict[str, Any]:
    return {"phase": name, "samples": 0, "availability": None, "p50": None, "p99": None, "max": None, **parts}


def judgement(name: str, verdict: str, **parts: Any) -> dict[str, Any]:
    return {"name": name, "verdict": verdict, "headline": "", **parts}


def setting(name: str, value: str, **parts: Any) -> dict[str, Any]:
    return {"service": "", "name": name, "value": value, "nodes": ["n1"], **parts}


def undescribed(data: Any, schema: dict[str, Any], path: str = "") -> Iterator[str]:
    """The keys in `data` of which a JSON Schema knows nothing, by their paths."""
    schema = schema.get("anyOf", [schema])[0]
    if isinstance(data, list):
        for item in data:
            yield from undescribed(item, schema.get("items", {}), f"{path}[]")
    elif isinstance(data, dict) and "properties" in schema:
        yield from (f"{path}.{key}" for key in data.keys() - schema["properties"].keys())
        for key in data.keys() & schema["properties"].keys():
            yield from undescribed(data[key], schema["properties"][key], f"{path}.{key}")
    elif isinstance(data, dict):
        for key, value in data.items():
            yield from undescribed(value, schema.get("additionalProperties", {}), f"{path}.{key}")
