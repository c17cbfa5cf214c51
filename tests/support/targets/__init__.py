"""Real processes to inject faults into."""
