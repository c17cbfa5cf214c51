"""An application's list of tests. A test is one question about one service, or an experiment that a user saved.

`selection` narrows a plan down to a list, and `results` reads the result of each test from the runs.
`file` reads the file that has the list, with its `variables`.
"""
