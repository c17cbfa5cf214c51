"""Compares the first screen of each report with what a plain client saw at the same time.

Each application runs in namespaces of its own, with a dashboard. Chromium starts Kill, Pause, Restart,
Slow down, Cut off and Check data from Add test, with the defaults, on each service and call.
The last scene is a quick assessment. It takes root.

The plain client writes numbered records, waits up to two minutes for each response, and notes which processes exit.
nginx's log shows which writes were acknowledged, and PostgreSQL shows which arrived. Causes and advice are compared
with the raw logs, the exits and PostgreSQL's settings. Percentiles are compared only with the client's longest wait.
"""
