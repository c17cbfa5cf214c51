"""Updates the stages of a flow after a change of toxics."""

import random
from typing import Protocol

from engine.proxy.links.interfaces import AnyFlow, Sink
from engine.proxy.links.side import Side
from engine.proxy.toxics import Stage, Toxic


class StagedFlow(AnyFlow, Protocol):
    chain: tuple[Stage, ...]
    version: int  # of the side's toxics, as this flow knows them
    skipped: set[Toxic] | None  # toxics that do not apply to this flow, by chance
    held: bool  # by a cut: it neither reads nor writes
    stuck: bool  # the sink did not take all data
    unread: bool  # the source has more data

    @property
    def side(self) -> Side: ...
    def writable(self) -> None: ...
    def stop_splicing(self) -> None: ...


def refit(flow: StagedFlow) -> None:
    """Rebuilds the flow's stages to match its side's current toxics. A removed stage passes on what it holds."""
    flow.version = flow.side.version
    old = {stage.toxic: stage for stage in flow.chain}
    wanted = [toxic for toxic in flow.side.toxics if toxic in old or _applies(flow, toxic)]
    wanted.sort(key=lambda toxic: toxic.kind.last)
    fixed = [stage for stage in flow.chain if stage.fixed]
    gone = [stage for stage in flow.chain if stage.toxic not in wanted and not stage.fixed]
    if wanted:
        flow.stop_splicing()
    stages = fixed + [old.get(toxic) or toxic.kind(flow, toxic) for toxic in wanted]
    flow.held = any(stage.holds for stage in stages)
    for stage in gone:
        stage.release()
    if flow.connection.closed:
        return
    _link_stages(flow, stages)
    for stage in stages:
        if stage.toxic not in old:
            stage.start(next((other for other in gone if other.toxic is stage.toxic.before), None))
    if gone:
        flow.unread = True
        flow.loop.soon(flow.writable if flow.stuck else flow.resume)


def insert(flow: StagedFlow, stage: Stage) -> None:
    """Adds a stage that belongs to the connection and to no toxic, before the others of the same `place`."""
    flow.stop_splicing()
    _link_stages(flow, [stage, *flow.chain])


def remove(flow: StagedFlow, stage: Stage) -> None:
    """Takes out a fixed stage that holds no data."""
    _link_stages(flow, [other for other in flow.chain if other is not stage])


def _link_stages(flow: StagedFlow, stages: list[Stage]) -> None:
    stages = sorted(stages, key=lambda stage: stage.place)
    flow.chain = tuple(stages)
    sinks: list[Sink] = [*stages[1:], flow]
    for stage, sink in zip(stages, sinks, strict=False):
        stage.next = sink


def _applies(flow: StagedFlow, toxic: Toxic) -> bool:
    """Whether the toxic applies to the flow; where that is a matter of chance, it is decided only once."""
    if not toxic.applies_to(flow.connection.opener):
        return False
    if toxic.toxicity >= 1:
        return True
    if flow.skipped is None:
        flow.skipped = set()
    flow.skipped &= set(flow.side.toxics)
    if toxic not in flow.skipped:
        if random.random() < toxic.toxicity:
            return True
        flow.skipped.add(toxic)
    return False
