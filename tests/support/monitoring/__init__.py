"""Real monitoring beside a run."""
