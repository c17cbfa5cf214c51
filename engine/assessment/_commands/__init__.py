"""What the commands and the dashboard need around an assessment: its duration and progress, SARIF and the check of a fix."""

__all__ = ["estimates", "live_progress", "sarif", "verification"]
