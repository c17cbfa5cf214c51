"""Injects the two faults of a recorded state again, with the engine of its release, and leaves them active."""

import json
import sys
from pathlib import Path

from engine import state, undo
from engine.faults import REGISTRY
from engine.target import Node

if __name__ == "__main__":
    faults = json.loads(Path(sys.argv[1]).read_text())
    for fault, port in zip(faults, map(int, sys.argv[2:]), strict=True):
        node = Node(fault["node"], f"127.0.0.1:{port}", control="process", control_params={"port": port})
        kind, root = fault["fault"], state.root()
        record = undo.prepare(root, "2", fault["step"], kind, REGISTRY.get(kind)(), node, 300, id=fault["id"])
        undo.inject(root, record)
