"""Converts what earlier releases have stored. Released migrations call it, so its names must stay."""

from engine._upgrade.sealing import Sealer

__all__ = ["Sealer"]
