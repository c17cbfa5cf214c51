"""What each reader may see of a run."""

__all__ = ["alerts", "call_names", "event_fields", "fault_places", "log_patterns", "result_fields"]
