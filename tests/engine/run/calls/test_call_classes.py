"""Each class of calls gets one fault before any call gets a second."""

from unittest.mock import Mock

from engine.run.injection.call_sweep import cells
from engine.run.injection.call_sweep.tracing import Traced
from engine.target.disturbances import REQUEST_LOST, RESPONSE_LOST

# name, whether it writes, its class, and whether a write came before it
CALLS = [
    ("SELECT a", False, 0, False),
    ("SELECT b", False, 0, False),
    ("INSERT", True, 2, False),
    ("COMMIT", True, 3, True),
    ("SELECT c", False, 4, True),
]


def in_order(*, last=(), avoid=(), tried=(), one_per_group=False):
    """Returns the first faults of the classes, and the others."""
    arrow = Mock(last={f"order: {entry}" for entry in last}, spec=["last", "avoided", "spec"])
    arrow.avoided = {f"order: {entry}" for entry in avoid}
    arrow.spec = {"one_per_group": one_per_group}
    calls = []
    for at, (name, writes, group, follows_write) in enumerate(CALLS):
        call = {"journey": "order", "name": name, "number": 1, "at": at, "writes": writes}
        call |= {"protocol": "postgres", "faults": [REQUEST_LOST, RESPONSE_LOST]}
        more = {"group": group, "follows_write": follows_write, "was_tried": name in tried}
        calls.append(Traced(call, arrow, None, name, **more))
    return [[(cell.traced.name, cell.fault) for cell in part] for part in cells.order_cells([calls])]


def test_commits_and_writes_come_first_and_the_rest_of_a_class_last():
    firsts, others = in_order()
    assert firsts == [(name, RESPONSE_LOST) for name in ("COMMIT", "INSERT", "SELECT c", "SELECT a")]
    assert others[-2:] == [("SELECT b", RESPONSE_LOST), ("SELECT b", REQUEST_LOST)]
    assert len({*firsts, *others}) == len(firsts + others) == 2 * len(CALLS)


def test_what_an_earlier_assessment_has_tried_comes_last():
    last = ["COMMIT: response-lost", "SELECT a: response-lost", "SELECT a: request-lost"]
    firsts, others = in_order(last=last)
    assert [name for name, _ in firsts] == ["INSERT", "SELECT c", "COMMIT", "SELECT b"]
    assert ("COMMIT", REQUEST_LOST) in firsts
    assert {f"{name}: {fault}" for name, fault in others[-3:]} == set(last)


def test_after_a_crash_each_other_class_gets_one_fault_of_another_kind():
    avoid = [f"{name}: response-lost" for name, *_ in CALLS]
    firsts, others = in_order(avoid=avoid, tried=["COMMIT", "SELECT b"], one_per_group=True)
    assert (firsts, others) == ([("INSERT", REQUEST_LOST), ("SELECT c", REQUEST_LOST)], [])
