"""The chart of a finding about late writes, on a recorded run of a real pipeline."""

from dataclasses import replace

import pytest

from apps.assessments.page_parts import pages_charts
from engine.assessment import runs
from engine.stores.kafka.stopped_group.rule import StoppedGroup
from tests.support.records.kafka_pipeline import record


@pytest.mark.parametrize("chart", [None, StoppedGroup.chart], ids=["late writes", "stopped group"])
def test_a_finding_about_waiting_work_charts_the_delay(chart):
    run = record("consumer")
    (found,) = runs.findings_of(run)
    intervals = [{"t": float(second), "width": 1.0, "probes": {}} for second in range(17)]

    drawing = pages_charts.draw_finding(replace(found, chart=chart or found.chart), run.result, intervals, {})

    assert (drawing.wide.name, drawing.wide.top) == ("Data delay", 50)
    assert drawing.wide.traces[0].points[0][1] < 1  # before the fault
