"""The disturbances of one link, each named by its mark: added, removed, and read with their hits."""

from typing import cast

from engine.proxy import Answer, Order, disturbance
from engine.proxy.call_tracing import TraceOrder, tracer_of
from engine.proxy.lease import lease
from engine.proxy.links.link import Link
from engine.proxy.loop import Loop
from engine.proxy.metering.hits import Hits
from engine.proxy.metering.meter import Reading

MEASURE_LEASE = 30.0  # seconds for which calls are measured after the last reading


def answer(loop: Loop, link: Link, order: Order) -> Answer:
    """Carries out the order `disturb`, `clear` or `read`. Raises ValueError, TypeError or KeyError if it is malformed."""
    if order["do"] == "read" and order.get("calls"):
        return {"marks": active_marks(link), "calls": measure(loop, link, order)}
    if order["do"] == "read" and "trace" in order:
        return trace(link, order)
    if order["do"] == "disturb":
        disturb(loop, link, order)
    elif order["do"] == "clear":
        clear(link, order["mark"])
        link.stop_measuring(order["mark"])
    elif order["do"] != "read":
        raise ValueError(f"unknown order {order['do']!r}")
    result: Answer = {"marks": active_marks(link)}
    if order.get("count"):
        result["hits"] = _hits(link)
    if obstacles := {toxic.mark: toxic.hits.obstacle for toxic in link.toxics() if toxic.hits.obstacle}:
        result["obstacles"] = obstacles
    if figures := {toxic.mark: toxic.hits.figures for toxic in link.toxics() if toxic.hits.figures}:
        result["figures"] = figures
    if order.get("trust"):
        result["trusted"] = grant.current if (grant := link.grant()) else []
    return result


def disturb(loop: Loop, link: Link, order: Order) -> None:
    """Adds the order's toxics to the link, in place of those with the same mark, whose count of hits is kept."""
    mark = order["mark"]
    toxics = disturbance.toxics(mark, order["how"], order["until"], link.protocol)
    hits = next((toxic.hits for toxic in link.toxics() if toxic.mark == mark), Hits())
    clear(link, mark)
    openers = link.selected(order)
    for toxic in toxics:
        toxic.openers, toxic.hits = openers, hits
        link.add(toxic)
        lease(loop, link, toxic)


def measure(loop: Loop, link: Link, order: Order) -> Reading:
    """Starts or continues measuring the link's calls, and returns a reading. `clear` ends that, and so does its lease."""
    mark = order.get("mark", "")
    measurement = link.measure(mark, link.selected(order))
    if measurement.lease is not None:
        measurement.lease.cancel()
    measurement.lease = loop.after(MEASURE_LEASE, lambda: link.stop_measuring(mark))
    return measurement.meter.reading(loop.instant())


def trace(link: Link, order: Order) -> Answer:
    """Tells the mark's `fail_call` toxic, if still active, which call to fail next, and returns its exchanges."""
    answer: Answer = {"marks": active_marks(link)}
    for toxic in link.toxics():
        if toxic.mark == order["mark"] and toxic.type == "fail_call":
            answer["exchanges"] = tracer_of(toxic).follow(cast("TraceOrder", order["trace"]))
    return answer


def clear(link: Link, mark: str) -> None:
    link.remove(*(toxic for toxic in link.toxics() if toxic.mark == mark))


def active_marks(link: Link) -> list[str]:
    return list(dict.fromkeys(toxic.mark for toxic in link.toxics()))


def _hits(link: Link) -> dict[str, tuple[int, str]]:
    return {
        toxic.mark: (toxic.hits.count, "datagram" if link.protocol == "udp" else toxic.kind.unit)
        for toxic in link.toxics()
    }
