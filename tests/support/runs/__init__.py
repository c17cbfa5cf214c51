"""Single parts of a run, driven by a test: the prober, the load generator, collectors and the warden."""
