"""Faults under Docker, systemd, pm2 and Kubernetes, and on other hosts."""
