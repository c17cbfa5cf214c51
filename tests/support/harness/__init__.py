"""Plug-ins of pytest, and the time and the rights with which a test runs."""
