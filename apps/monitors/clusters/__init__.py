"""A cluster between runs: the history of its roles, its failovers, and what is wrong with its replication."""

from apps.monitors.clusters.tracker import Clusters, forget_roles

__all__ = ["Clusters", "forget_roles"]
