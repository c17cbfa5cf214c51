"""Crashes the parts of an order pipeline from the dashboard, beside a plain client, and tries *Verify fix*.

Each pipeline gets a new dashboard, in network and PID namespaces of their own. The findings of a crash are verified
ten times without a fix, and then once with the fix that they advise. That fix stays for the next crash. Every run must
count exactly the test IDs that the API accepted and the table lacks, and give the plain client's longest delay within
2 s. For a lost zone, the recovery time is compared instead. It needs root.
"""
