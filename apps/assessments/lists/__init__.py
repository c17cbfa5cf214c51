"""The list of tests of each application: what is on it, how it runs, and the state of each test."""
