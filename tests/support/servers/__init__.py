"""Small servers whose answers a test controls."""
