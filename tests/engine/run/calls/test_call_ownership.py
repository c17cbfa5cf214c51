"""Which calls belong to a pass beside other traffic, and when they were made on another host."""

import pytest

from engine.run.injection.call_sweep import ownership
from engine.run.injection.call_sweep.relay import Clocks, align_clocks

ARROW = "shop -> stock"


def exchange(name, began, **more):
    return {"name": name, "began": began, "marked": bool(more), **more}


def own(seen, **idle):
    watched = {(ARROW, name): [exchange(name, at) for at in times] for name, times in idle.items()}
    return [
        (each["name"], each["began"])
        for _, each in ownership.calls_of_pass([(ARROW, e) for e in seen], watched, 0, 200)
    ]


def test_a_service_that_passes_the_trace_on_has_only_the_calls_with_it():
    seen = [
        exchange("price", 1),
        exchange("price", 2, has_trace=True),
        exchange("ads", 3),
        exchange("audit", 4),
    ]
    assert own(seen, ads=[0]) == [("price", 2), ("audit", 4)]


@pytest.mark.parametrize(
    ("idle", "count"),
    [(range(0, 2000, 50), 1), (range(0, 2000, 200), 4), ([0, 1, 2, 3, 4, 5, 1900], 5)],
    ids=["20 a second", "5 a second", "a burst"],
)
def test_without_a_mark_the_usual_calls_of_other_traffic_are_not_counted(idle, count):
    assert len(own([exchange("price", at) for at in (10, 50, 90, 130, 170, 210)], price=idle)) == count


def test_the_quickest_answer_tells_the_lead_of_another_clock_and_never_too_much():
    clocks, lead = Clocks(), 7_000_000_000
    for sent, delay in ((0, 900_000), (1_000_000, 200_000), (2_000_000, 5_000_000)):
        clocks.note("far", sent + lead, sent + delay)
    assert 200_000 <= lead - clocks.lead("far") < 210_000


def test_the_calls_of_one_host_keep_their_order_although_its_clock_was_estimated_twice():
    """On its own clock, the charge lasted from 1010 to 1017, and the shipment began at 1018."""
    charge = {"began": 15, "ended": 22, "hit": 0, "clock": "db1", "lead": 995}
    shipment = {"began": 19, "ended": 21, "hit": 0, "clock": "db1", "lead": 999}
    elsewhere = {"began": 30, "ended": 31, "hit": 0, "clock": "db2", "lead": -7}
    calls = [charge, shipment, elsewhere, {"began": 40, "ended": 41, "hit": 0}]
    align_clocks(calls)
    assert [(each["began"], each["ended"]) for each in calls] == [(11, 18), (19, 21), (30, 31), (40, 41)]
    assert not any(each["hit"] for each in calls)
