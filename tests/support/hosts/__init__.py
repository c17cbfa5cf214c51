"""Machines, container engines and process managers that belong to a test."""
