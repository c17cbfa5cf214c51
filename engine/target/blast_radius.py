"""The blast radius: which nodes a fault hits, resolved at the moment of injection.

It is written as one or more words: leader, followers, one-follower, one, minority, majority, all; a number (`2`);
a share (`50%`); a random number up to a share (`<=50%`); a tag (`tag:canary`); a zone (`zone:a`);
a host (`host:db-1`); names of nodes.

Three selections leave nothing to chance: `follower:arbiter` is the first follower of that kind, `follower:2` is the
second follower in the order of the kinds, and `quorum` is a majority that includes the leader and most voters.

In a fault on another service, `beside-leader:2` is up to two of its nodes on the host of the target's leader.

A kind of service may add duties, such as Kafka's `coordinator:billing` and `leader:orders-0`.
"""

import math
import random
import re
from collections.abc import Collection, Mapping, Sequence

from engine import kinds
from engine.errors import Refused
from engine.formats import units
from engine.records.causes import Cause, Reason
from engine.target import Node, Target
from engine.target.followers import Follower, FollowerKind, in_order, quorum
from engine.target.places import places_of, read_place

UP_TO = "<="
TAG = "tag:"
FOLLOWER, QUORUM = "follower:", "quorum"
BESIDE_LEADER = "beside-leader:"
ROLES = ("leader", "followers", "one-follower")
WORDS = (*ROLES, "one", "minority", "majority", "all")


def candidates(wanted: Sequence[str], target: Target) -> str:
    """Which nodes it may hit, in words, before they are resolved: `the leader`, `one of n1, n2, n3`."""
    names = [node.name for node in target.nodes]
    texts = {
        "leader": "the leader",
        "followers": "the followers",
        "one-follower": "one follower",
        "one": f"one of {', '.join(names)}" if len(names) > 1 else names[0],
        "minority": f"{(len(names) - 1) // 2} of {len(names)} nodes",
        "majority": f"{len(names) // 2 + 1} of {len(names)} nodes",
        QUORUM: f"{len(names) // 2 + 1} of {len(names)} nodes",
        "all": "all nodes",
    }
    return ", ".join(texts.get(word) or duty_title(word, target) or _in_words(word, names) for word in wanted)


def duty_title(word: str, target: Target) -> str:
    """Returns words such as `the coordinator of group billing`, or "" if `word` names no duty in this service."""
    name, colon, subject = word.partition(":")
    duty = kinds.of(target.kind).duties.get(name)
    if not duty or any(node.name == word for node in target.nodes):
        return ""
    if not colon:
        return duty.usual
    return duty.title.format(subject) if re.fullmatch(duty.subject, subject) else ""


def _in_words(word: str, names: list[str]) -> str:
    if word in names:
        return word
    if word.startswith(UP_TO):
        return f"up to {word.removeprefix(UP_TO)} of the nodes"
    if word.startswith(TAG):
        return f"the nodes tagged {word.removeprefix(TAG)}"
    if place := read_place(word):
        return f"the nodes of {place}"
    if most_beside_leader([word]):
        return "the nodes on the leader's host"
    if word.startswith(FOLLOWER):
        kind = word.removeprefix(FOLLOWER)
        return "one follower" if kind.isdecimal() else f"one follower ({kind})"
    if word.isdecimal():
        return f"{word} of {len(names)} nodes"
    return f"{word} of the nodes" if word.endswith("%") else word


def needs_leader(wanted: Sequence[str]) -> bool:
    return any(word in ROLES for word in wanted) or needs_kinds(wanted)


def needs_kinds(wanted: Sequence[str]) -> bool:
    return any(word == QUORUM or word.startswith(FOLLOWER) for word in wanted)


def beside_leader(most: int) -> str:
    return f"{BESIDE_LEADER}{most}"


def most_beside_leader(wanted: Sequence[str]) -> int:
    """Returns how many nodes on the leader's host the selection may hit, or 0 if it is another selection."""
    number = wanted[0].removeprefix(BESIDE_LEADER) if len(wanted) == 1 else ""
    return int(number) if number.isdecimal() and number != wanted[0] else 0


def spares_leader(word: str) -> bool:
    return word in ("followers", "one-follower") or word.startswith(FOLLOWER)


def by_kind(word: str, leader: str, followers: Mapping[str, Follower]) -> list[str]:
    """Returns no node for a word that does not depend on the kinds of follower. Raises Refused."""
    if word == QUORUM:
        return [leader, *quorum(followers)]
    if not word.startswith(FOLLOWER):
        return []
    wanted = word.removeprefix(FOLLOWER)
    for position, name in enumerate(in_order(followers), 1):
        if wanted in (str(position), followers[name].kind):
            return [name]
    known = ", ".join(dict.fromkeys(follower.kind for follower in followers.values()))
    raise Refused(f"No follower matches “{word}”.", f"Choose from: {known}." if known else "")


def max_nodes(wanted: Sequence[str], target: Target) -> int:
    """The most nodes that it can hit; raises Refused where it names an unknown node."""
    leader = target.nodes[0].name if needs_leader(wanted) else None
    words = [word.removeprefix(UP_TO) for word in wanted]
    certain = named(words, target)
    others = [word for word in words if not named([word], target)]
    drawn = sum(len(_resolve_word(word, target, leader, random.Random(0))) for word in others)
    if not certain and not drawn:
        raise _hits_no_node(wanted, target)
    return min(len(certain) + drawn, len(target.nodes))


def resolve(
    wanted: Sequence[str],
    target: Target,
    leader: str | None,
    dice: random.Random,
    busy: Collection[str] = (),
) -> list[str]:
    """The names of the nodes that are hit, in the target's order; raises Refused where there are none.

    The dice choose nodes that are `busy` with another fault only where too few others are left.
    """
    chosen: set[str] = set()
    for word in wanted:
        chosen.update(_resolve_word(word, target, leader, dice, busy))
    if not chosen:
        raise _hits_no_node(wanted, target)
    return [node.name for node in target.nodes if node.name in chosen]


def _hits_no_node(wanted: Sequence[str], target: Target) -> Refused:
    remedy = "A minority needs at least 3 nodes." if "minority" in wanted else ""
    if place := next(filter(None, map(read_place, wanted)), None):
        remedy = place.refusal_for([target]).remedy
    return Refused(f"The selection “{' '.join(wanted)}” matches no node of {target.name}.", remedy)


def _resolve_word(
    word: str, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
) -> list[str]:
    names = [node.name for node in target.nodes]
    if word in names:
        return [word]
    if needs_leader([word]):
        if leader is None:
            raise Refused("No leader found.", "Select a node instead.")
        followers = [name for name in names if name != leader]
        if needs_kinds([word]):
            return _example(word, leader, followers)
        if word == "one-follower":
            return _draw(min(1, len(followers)), followers, dice, busy)
        return [leader] if word == "leader" else followers
    # The first nodes stand in while a fault is planned. A run passes the real names instead.
    if most := most_beside_leader([word]):
        return names[:most]
    if duty_title(word, target):
        return names[:1]
    if names_group(word):
        return [node.name for node in target.nodes if is_named(node, [word])]
    return _draw(_count(word, target, dice), names, dice, busy)


def _example(word: str, leader: str, followers: Sequence[str]) -> list[str]:
    """Stands in while a fault is planned. A run asks the nodes for their kinds, and passes their names instead."""
    kind = next((kind for kind in FollowerKind if word == f"{FOLLOWER}{kind}"), FollowerKind.ORDINARY)
    return by_kind(word, leader, dict.fromkeys(followers, Follower(kind)))


def _draw(count: int, names: Sequence[str], dice: random.Random, busy: Collection[str]) -> list[str]:
    free = [name for name in names if name not in busy]
    rest = [name for name in names if name in busy]
    return dice.sample(free, min(count, len(free))) + dice.sample(rest, max(count - len(free), 0))


def _count(word: str, target: Target, dice: random.Random) -> int:
    """How many of the nodes `word` means."""
    total = len(target.nodes)
    counts = {"one": 1, "minority": (total - 1) // 2, "majority": total // 2 + 1, "all": total}
    if word in counts:
        return counts[word]
    if word.isdecimal():
        if int(word) > total:
            raise Refused(f"Can't select {word} nodes: there are only {total}.")
        return int(word)
    share = word.removeprefix(UP_TO)
    if not share.endswith("%"):
        duties = (f"{name}:{duty.example}" for name, duty in kinds.of(target.kind).duties.items())
        forms = ("2", "50%", "<=50%", "tag:…", "zone:…", "host:…")
        known = ", ".join((*WORDS, *forms, *duties, *(n.name for n in target.nodes)))
        raise Refused(f"There is no node called {word!r}.", f"Choose from: {known}.")
    try:
        count = math.floor(min(1.0, units.parse(share, "share")) * total)
    except ValueError as error:
        raise Refused(str(error)) from None
    return dice.randint(min(1, count), count) if word.startswith(UP_TO) else count


def names_group(word: str) -> bool:
    """Returns whether the word selects the nodes of a tag, a zone or a host."""
    return word.startswith(TAG) or read_place(word) is not None


def is_named(node: Node, wanted: Sequence[str]) -> bool:
    """Returns whether one of the words selects the node by its name, a tag, its zone or its host."""
    own = {node.name, *(f"{TAG}{tag}" for tag in node.tags), *(place.word for place in places_of(node))}
    return not own.isdisjoint(wanted)


def named(wanted: Sequence[str], target: Target) -> set[str]:
    """The names of the nodes that are certain to be hit."""
    return {n.name for n in target.nodes if "all" in wanted or is_named(n, wanted)}


def eligible(wanted: Sequence[str], target: Target) -> list[Node]:
    """The nodes that may be hit: those that are named, or whose tags, zones or hosts are, else all."""
    return [n for n in target.nodes if is_named(n, wanted)] or list(target.nodes)


def why_not_at_once(count: int, target: Target) -> str:
    """Why the target's environment does not allow faults on `count` nodes at once; "" where it does."""
    if count <= allowed(target):
        return ""
    share = units.show(target.max_down, "share")
    return Reason(
        f"Fault would hit {count} of {len(target.nodes)} nodes of {target.name}. "
        f"The limit for {target.environment} is {allowed(target)} ({share}).",
        Cause.BLAST_RADIUS,
    )


def allowed(target: Target) -> int:
    """How many nodes of `target` may have a fault at once."""
    return max(math.floor(target.max_down * len(target.nodes) + 1e-9), 0)
