"""Turns HTML into a PDF in a short-lived process of its own, which knows nothing of Django."""
