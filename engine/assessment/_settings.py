"""The settings of a store that prevent a failure. Each kind of service lists its own."""

from engine import kinds
from engine.judge.result import Result
from engine.kinds import Finding, Remedy

USUAL: dict[Finding, Remedy] = {  # where the kind of service has no advice of its own
    "failover": Remedy("Acknowledge writes only after enough nodes have them."),
    "crash": Remedy("Acknowledge writes only after they are on disk."),
    "anomaly": Remedy("Read from the leader only, or use linearizable reads."),
    "slow-failover": Remedy("Try shorter failure-detection timeouts."),
    "no-recovery": Remedy("Restart the affected nodes and check what blocks failover."),
}


def remedy(result: Result, kind: str, finding: Finding) -> Remedy:
    facts, versions = kinds.of(kind), " ".join(result.versions.target.values() if result.versions else ())
    special = [remedies for word, remedies in facts.advice_with.items() if word in versions]
    usual = dict(USUAL)
    if facts.failover.setting:
        usual["slow-failover"] = Remedy(f"Lower {facts.failover.setting}.")
    return next(remedies[finding] for remedies in (*special, facts.advice, usual) if finding in remedies)


def as_fix(remedy: Remedy) -> str:
    """The setting comes first, since lists show only the first sentence."""
    return f"Use `{remedy.setting}`. {remedy.words}" if remedy.setting else remedy.words
