"""What assessments say about the services that they tested."""

__all__ = ["finding_counts"]
