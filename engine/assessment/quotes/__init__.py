"""Decides which log line a finding or a report may quote. Pure.

It must be new, be an error, concern the dependency of the fault, and not follow from a client that hung up.
Where the text can't tell, nothing is quoted.
"""

from engine.assessment.quotes.choice import (
    best_quote_of_run,
    keep_quotable,
    keep_quotable_fatal,
    most_frequent_first,
    says_breaker_opened,
    shorten_quote,
)
from engine.assessment.quotes.subject import Subject

__all__ = [
    "Subject",
    "best_quote_of_run",
    "keep_quotable",
    "keep_quotable_fatal",
    "most_frequent_first",
    "says_breaker_opened",
    "shorten_quote",
]
