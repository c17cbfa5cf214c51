"""The accuracy and the cost of network faults."""
