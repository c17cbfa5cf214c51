"""Small applications and clients that a test starts as processes."""
