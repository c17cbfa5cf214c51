"""Facts that several kinds share."""

__all__ = ["mysql_facts", "safeguards"]
