"""Compares the result of a run on a cluster with what a plain client saw at the same time.

Each cluster is started without the lab, in namespaces of its own, and is discovered from one address.
Its leader is killed in one run, and cut off in another. It needs root.
"""
