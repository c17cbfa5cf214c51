"""Whether a dependency came back after its fault."""

from engine.assessment.observations import Observation, probes_of


def is_back(seen: Observation) -> bool:
    """Whether the dependency answered its own checks at the end of the run. Without checks, the rollback counts."""
    if not seen.on_nodes:
        return True
    return seen.fault.state == "clean" and all(
        not p.outages or p.outages[-1].end is not None for p in probes_of(seen.result, seen.dependency)
    )
