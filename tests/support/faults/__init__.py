"""Ways to inject one fault without a run, and to see what it did and left behind."""
