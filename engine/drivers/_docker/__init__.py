"""The private parts of the driver `docker`."""

__all__ = ["engine", "reach", "stops"]
