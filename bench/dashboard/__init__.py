"""The dashboard's pages, reports, schedules and halt."""
