"""Each class of calls gets one fault before any call gets a second."""

from engine.run._call_sweep import cells
from engine.run._call_sweep.tracing import Traced
from engine.target.disturbances import REQUEST_LOST, RESPONSE_LOST

# name, whether it writes, its class, and whether a write came before it
CALLS = [
    ("SELECT a", False, 0, False),
    ("SELECT b", False, 0, False),
    ("INSERT", True, 2, False),
    ("COMMIT", True, 3, True),
    ("SELECT c", False, 4, True),
]


def test_commits_and_writes_come_first_and_the_rest_of_a_class_last():
    faults = [REQUEST_LOST, RESPONSE_LOST]
    calls = [
        Traced({"at": at, "writes": writes, "protocol": "postgres", "faults": faults}, None, None, name)
        for at, (name, writes, *_) in enumerate(CALLS)
    ]
    for traced, (*_, group, follows_write) in zip(calls, CALLS, strict=True):
        traced.group, traced.follows_write = group, follows_write
    order = [(cell.traced.name, cell.fault) for cell in cells.in_order([calls])]
    assert order[:4] == [(name, RESPONSE_LOST) for name in ("COMMIT", "INSERT", "SELECT c", "SELECT a")]
    assert order[-2:] == [("SELECT b", RESPONSE_LOST), ("SELECT b", REQUEST_LOST)]
    assert len(order) == len(set(order)) == 2 * len(CALLS)
