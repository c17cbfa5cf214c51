"""Generated input for checkers and parsers: histories, documents, responses and certificates."""
