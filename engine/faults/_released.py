"""The tables of faults that earlier releases offered, read from the registry. `engine.renamed` serves them."""

from engine.faults import REGISTRY, FaultTrait

_BUILT_IN = {name: REGISTRY.get(name) for name in REGISTRY.built_in()}


def _with(traits: FaultTrait) -> frozenset[str]:
    return frozenset(name for name, fault in _BUILT_IN.items() if fault.traits & traits)


ENDS_NODES = {name: fault.ending_verb for name, fault in _BUILT_IN.items() if fault.ending_verb}
CHANGES = {name: fault.data_warning[:2] for name, fault in _BUILT_IN.items() if fault.data_warning}
SILENCING = _with(FaultTrait.ABSENT)
SLOWING = _with(FaultTrait.SLOWS)
