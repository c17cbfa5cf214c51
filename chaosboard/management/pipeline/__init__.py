"""`chaosboard test`, with which a pipeline runs all tests of an application."""
