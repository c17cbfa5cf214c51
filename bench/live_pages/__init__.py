"""The delay and the frame rate of pages that follow a run."""
