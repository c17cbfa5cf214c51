"""Decides from the nodes' own claims which node leads, also while a deposed leader still claims to."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from engine.clients import Failed


class Claim(NamedTuple):
    """What a node says of its role."""

    leads: bool
    why_not: str = ""  # in the server's words where it gave an error
    term: int = 0  # grows with each promotion; 0 if the system counts none
    followed: bool = False  # replicas are connected to it
    store: str = ""  # equal for addresses that reach the same data, such as a server and its pooler
    all_write: bool = False  # it belongs to a group whose members all take writes, which is then its store


class Silence(NamedTuple):
    """A node that did not tell its role."""

    why_not: str


Answers = Mapping[str, Claim | Silence]  # by the name of the node


@dataclass(eq=False)
class Leadership:
    """The claims of a run so far. Its methods take the latest answers, and raise Failed if these name no leader."""

    _last: dict[str, Claim] = field(default_factory=dict)
    _succession: list[str] = field(default_factory=list)  # in the order in which they first led

    def likely(self, answers: Answers) -> str:
        """Records who claims to lead, and returns the strongest claimant. Raises Failed if none does."""
        self._last |= {name: claim for name, claim in answers.items() if isinstance(claim, Claim)}
        claims = claimants(answers)
        if not claims:
            reasons = ", ".join(dict.fromkeys(answer.why_not for answer in answers.values()))
            silent = all(isinstance(answer, Silence) for answer in answers.values())
            raise Failed(reasons if silent else f"no node says that it is the primary: {reasons}")
        name = max(claims, key=lambda name: _strength(claims[name]))
        if name not in self._succession:
            self._succession.append(name)
        return name

    def not_deposed(self, answers: Answers) -> str:
        """Returns the likely leader. Raises Failed if another node shows that it was or may be replaced."""
        name = self.likely(answers)
        claim = self._last[name]
        for other, last in self._last.items():
            if 0 < claim.term < last.term:
                raise Failed(
                    f"{name} is a deposed primary: it is on timeline {claim.term}, {other} on {last.term}"
                )
        for other in self._succession[self._succession.index(name) + 1 :]:
            last = self._last[other]
            if isinstance(answers.get(other), Silence) and last.leads and not _beats(claim, last):
                raise Failed(f"{name} may be a deposed primary: its successor {other} does not answer")
        return name

    def certain(self, answers: Answers) -> str:
        """Returns the leader for the final read. Raises Failed if it may be deposed or has an equal rival."""
        name = self.not_deposed(answers)
        claim = self._last[name]
        for other, rival in claimants(answers).items():
            if other != name and _strength(rival) == _strength(claim):
                raise Failed(f"{name} and {other} both say that they are the primary")
        return name


def claimants(answers: Answers) -> dict[str, Claim]:
    """Returns the nodes that claim to be the leader. Of several addresses of one store, the first counts."""
    stores: dict[str, tuple[str, Claim]] = {}
    for name, claim in answers.items():
        if isinstance(claim, Claim) and claim.leads:
            stores.setdefault(claim.store or name, (name, claim))
    return dict(stores.values())


def successor(answers: Answers, name: str) -> str | None:
    """Returns the node that was promoted after `name`, if both still claim to be the leader."""
    claims = claimants(answers)
    if name not in claims:
        return None
    newest = max(claims, key=lambda other: claims[other].term)
    return newest if claims[newest].term > claims[name].term else None


def _strength(claim: Claim) -> tuple[int, bool]:
    return claim.term, claim.followed


def _beats(claim: Claim, silent: Claim) -> bool:
    """Returns whether `claim` to be the leader outweighs the last claim of a now silent node."""
    return claim.followed or claim.term > silent.term or (bool(claim.store) and claim.store == silent.store)
