"""Puts the figures of a period into the words, tables and records of a recovery report."""
