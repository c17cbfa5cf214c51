"""The demo: real systems that run without root, registered as services, with their tests, one fix and a schedule."""

REQUEST_FILE = "demo-asked"  # in the state directory: its existence makes the supervisor start the demo
