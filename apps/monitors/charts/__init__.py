"""The charts of a service and of an incident: their lines, the roles in a cluster, and the runs that they mark."""

from apps.monitors.charts.series import (
    PERIODS,
    Series,
    keep_for_incidents,
    series_for_incident,
    series_for_period,
    series_for_range,
)

__all__ = [
    "PERIODS",
    "Series",
    "keep_for_incidents",
    "marks",
    "series_for_incident",
    "series_for_period",
    "series_for_range",
]
