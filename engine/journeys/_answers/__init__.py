"""Judges the answers to a journey's requests."""

from engine.journeys._answers.shapes import BLANK, ERROR, LOSSES, Shapes

__all__ = ["BLANK", "ERROR", "LOSSES", "Shapes"]
