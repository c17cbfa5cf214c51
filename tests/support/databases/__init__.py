"""Real databases and brokers, alone and in clusters."""
