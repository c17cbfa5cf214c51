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


def describe_selection(wanted: Sequence[str], target: Target) -> str:
    """Returns in words which nodes a selection may hit, such as `the leader` or `one of n1, n2, n3`."""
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
    return ", ".join(
        texts.get(word) or duty_title(word, target) or _describe_word(word, names) for word in wanted
    )


def duty_title(word: str, target: Target) -> str:
    """Returns words such as `the coordinator of group billing`, or "" if `word` names no duty in this service."""
    name, colon, subject = word.partition(":")
    duty = kinds.facts_of(target.kind).duties.get(name)
    if not duty or any(node.name == word for node in target.nodes):
        return ""
    if not colon:
        return duty.usual
    return duty.title.format(subject) if re.fullmatch(duty.subject, subject) else ""


def _describe_word(word: str, names: list[str]) -> str:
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
    return any(word in ROLES for word in wanted) or needs_follower_kinds(wanted)


def needs_follower_kinds(wanted: Sequence[str]) -> bool:
    return any(word == QUORUM or word.startswith(FOLLOWER) for word in wanted)


def beside_leader(most: int) -> str:
    return f"{BESIDE_LEADER}{most}"


def most_beside_leader(wanted: Sequence[str]) -> int:
    """Returns how many nodes on the leader's host the selection may hit, or 0 if it is another selection."""
    number = wanted[0].removeprefix(BESIDE_LEADER) if len(wanted) == 1 else ""
    return int(number) if number.isdecimal() and number != wanted[0] else 0


def spares_leader(word: str) -> bool:
    return word in ("followers", "one-follower") or word.startswith(FOLLOWER)


def select_by_follower_kind(word: str, leader: str, followers: Mapping[str, Follower]) -> list[str]:
    """Returns the nodes that `quorum` or `follower:…` selects, and none for another word. Raises Refused."""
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
    """Returns the most nodes that the selection can hit. Raises Refused if it names an unknown node."""
    leader = target.nodes[0].name if needs_leader(wanted) else None
    words = [word.removeprefix(UP_TO) for word in wanted]
    certain = certain_nodes(words, target)
    others = [word for word in words if not certain_nodes([word], target)]
    drawn = sum(len(_resolve_word(word, target, leader, random.Random(0))) for word in others)
    if not certain and not drawn:
        raise _no_match_error(wanted, target)
    return min(len(certain) + drawn, len(target.nodes))


def resolve(
    wanted: Sequence[str],
    target: Target,
    leader: str | None,
    dice: random.Random,
    busy: Collection[str] = (),
) -> list[str]:
    """Returns the names of the nodes that are hit, in the target's order. Raises Refused if there are none.

    The dice choose nodes that are `busy` with another fault only where too few others are left.
    """
    chosen: set[str] = set()
    for word in wanted:
        chosen.update(_resolve_word(word, target, leader, dice, busy))
    if not chosen:
        raise _no_match_error(wanted, target)
    return [node.name for node in target.nodes if node.name in chosen]


def _no_match_error(wanted: Sequence[str], target: Target) -> Refused:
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
        if needs_follower_kinds([word]):
            return _stand_in_nodes(word, leader, followers)
        if word == "one-follower":
            return _draw_nodes(min(1, len(followers)), followers, dice, busy)
        return [leader] if word == "leader" else followers
    # The first nodes stand in while a fault is planned. A run passes the real names instead.
    if most := most_beside_leader([word]):
        return names[:most]
    if duty_title(word, target):
        return names[:1]
    if names_group(word):
        return [node.name for node in target.nodes if is_named(node, [word])]
    return _draw_nodes(_node_count(word, target, dice), names, dice, busy)


def _stand_in_nodes(word: str, leader: str, followers: Sequence[str]) -> list[str]:
    """Returns stand-ins for `quorum` or `follower:…` while a fault is planned. A run passes the real names."""
    kind = next((kind for kind in FollowerKind if word == f"{FOLLOWER}{kind}"), FollowerKind.ORDINARY)
    return select_by_follower_kind(word, leader, dict.fromkeys(followers, Follower(kind)))


def _draw_nodes(count: int, names: Sequence[str], dice: random.Random, busy: Collection[str]) -> list[str]:
    """Picks `count` of the names at random, and busy ones only if too few others are left."""
    free = [name for name in names if name not in busy]
    rest = [name for name in names if name in busy]
    return dice.sample(free, min(count, len(free))) + dice.sample(rest, max(count - len(free), 0))


def _node_count(word: str, target: Target, dice: random.Random) -> int:
    """Returns how many nodes a word such as `majority`, `2` or `<=50%` selects. Raises Refused."""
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
        duties = (f"{name}:{duty.example}" for name, duty in kinds.facts_of(target.kind).duties.items())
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


def certain_nodes(wanted: Sequence[str], target: Target) -> set[str]:
    """Returns the names of the nodes that the selection is certain to hit."""
    return {n.name for n in target.nodes if "all" in wanted or is_named(n, wanted)}


def eligible_nodes(wanted: Sequence[str], target: Target) -> list[Node]:
    """Returns the nodes that the selection names, also by tag, zone or host, or all if it names none."""
    return [n for n in target.nodes if is_named(n, wanted)] or list(target.nodes)


def why_not_at_once(count: int, target: Target) -> str:
    """Returns why the target's environment forbids faults on `count` nodes at once, or ""."""
    if count <= max_faulty_nodes(target):
        return ""
    share = units.show(target.max_down, "share")
    return Reason(
        f"Fault would hit {count} of {len(target.nodes)} nodes of {target.name}. "
        f"The limit for {target.environment} is {max_faulty_nodes(target)} ({share}).",
        Cause.BLAST_RADIUS,
    )


def max_faulty_nodes(target: Target) -> int:
    """Returns how many nodes of `target` may have a fault at once."""
    return max(math.floor(target.max_down * len(target.nodes) + 1e-9), 0)
