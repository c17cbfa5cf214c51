"""A running dashboard, and clients of its pages, files and websockets."""
