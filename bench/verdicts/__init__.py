"""Verdicts and measured outages, compared with a known truth."""
