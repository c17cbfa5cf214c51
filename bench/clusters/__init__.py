"""Failovers and consistency of real clusters, and the speed of the checkers."""
