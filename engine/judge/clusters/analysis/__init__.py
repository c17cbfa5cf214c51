"""A run with a workload on a replicated service: its facts, what a pass requires of them, and their words."""

from engine.judge.clusters.analysis.application_clients import read_application_clients
from engine.judge.clusters.analysis.facts import read_cluster, with_pause
from engine.judge.clusters.analysis.outage_parts import split_failover_outage
from engine.judge.clusters.analysis.requirements import REPLICAS, judge_cluster
from engine.judge.clusters.analysis.shards import add_shard_losses, summarize_healthy_shards
from engine.judge.clusters.analysis.words import claims, how_lost, losses, sentences, summary_lines, when

__all__ = [
    "REPLICAS",
    "add_shard_losses",
    "claims",
    "how_lost",
    "judge_cluster",
    "losses",
    "read_application_clients",
    "read_cluster",
    "sentences",
    "split_failover_outage",
    "summarize_healthy_shards",
    "summary_lines",
    "when",
    "with_pause",
]
