"""`make dev`: a dashboard that reloads, with data on every page. README.md in this folder describes it."""
