"""Makes experiments and runs of the steps of a plan, and keeps them in step with renamed services."""
