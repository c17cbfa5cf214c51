"""Applies `--context` and `--image` to this process, in which discovery reads them as settings."""

import os
from argparse import Namespace


def apply_options(arguments: Namespace) -> None:
    """Applies `--image` and `--context` to this process. Raises Unreachable for an unknown context."""
    if image := getattr(arguments, "image", None):
        os.environ["CHAOSBOARD_IMAGE"] = image
    if context := getattr(arguments, "context", None):
        from engine.drivers.kubernetes import contexts

        contexts.use_context(context)
