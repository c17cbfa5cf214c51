"""Rows of the dashboard's database, stored without a run."""
