"""The lock of a run's workload: who had it when, whether the faults tested it, and its headline."""

from engine.judge.histories.locks.facts import from_recording, with_evidence
from engine.judge.histories.locks.words import failed_headlines, passed_headlines

__all__ = ["failed_headlines", "from_recording", "passed_headlines", "with_evidence"]
