"""Compares the first screen of each report with what a plain client saw at the same time.

Each application runs in namespaces of its own, with a dashboard. Chromium starts Kill, Pause, Restart,
Slow down, Cut off and Check data from New experiment, with the defaults, on each service and call.
The last scene is a quick assessment. It takes root.
"""
