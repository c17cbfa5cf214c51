"""Kubernetes for tests: a simulated API server, a real cluster, and what runs on them."""
