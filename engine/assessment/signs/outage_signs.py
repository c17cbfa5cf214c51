"""Whether a dependency came back after its fault."""

from engine.assessment.signs.observations import Observation, probes_of

NOTICED = 2.0  # seconds after a rollback, within which a check has met a dependency that is still starting


def is_back(seen: Observation) -> bool:
    """Returns whether the dependency passed its checks at the run's end, or was rolled back if it has none."""
    if not seen.on_nodes:
        return True
    return seen.fault.state == "clean" and all(
        not p.outages or p.outages[-1].end is not None for p in probes_of(seen.result, seen.dependency)
    )


def back_at(observation: Observation) -> float:
    """Returns when the dependency first answered its own checks again. Its process may have started long before."""
    healed = observation.fault.healed_at or observation.end
    probes = probes_of(observation.result, observation.dependency) if observation.on_nodes else []
    ends = (o.end for p in probes for o in p.outages if o.end and o.start <= healed + NOTICED)
    return max([healed, *ends])
