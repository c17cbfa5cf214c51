"""What a run records of the passes of a journey, and how fast it may send them."""

__all__ = [
    "answer_log",
    "brakes",
    "burst_log",
    "capacity_search",
    "effect_requirements",
    "first_failures",
    "logins",
    "obtained_secrets",
    "random_ids",
    "rate_limits",
    "timeouts",
    "trails",
]
