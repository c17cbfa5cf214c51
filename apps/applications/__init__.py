"""The page of each application, with its list of tests."""
