import argparse
import random
import re
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from bench.sentences._passages import Passage, passages
from engine import ROOT

SHARES = {"page": 34, "error": 33, "guide": 33}
BOUNDARY = re.compile(r"(?<=[.?])\s+(?=[A-Z‹`*“]|chaosboard)")
WHOLE = re.compile(r"([A-Z‹`*“]|chaosboard).*[.?]")
WORD = re.compile(r"‹[^›]*›|\S+")
MIN_WORDS = 4
CONTEXT_WORDS = 70


class Sentence(NamedTuple):
    text: str
    before: str
    passage: Passage


def sentences(source: Iterable[Passage]) -> list[Sentence]:
    """Returns each distinct sentence once."""
    found: dict[str, Sentence] = {}
    for passage in source:
        before = passage.before.split()
        for text in BOUNDARY.split(" ".join(passage.text.split())):
            if WHOLE.fullmatch(text) and len(WORD.findall(text)) >= MIN_WORDS:
                found.setdefault(text, Sentence(text, " ".join(before[-CONTEXT_WORDS:]), passage))
            before += text.split()
    return list(found.values())


def main() -> None:
    parser = argparse.ArgumentParser(description="Draw 100 sentences from pages, errors and guides.")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--root", type=Path, default=ROOT, help="the checkout to read")
    options = parser.parse_args()
    if not (options.root / "templates").is_dir():
        parser.error(f"{options.root} is not a checkout of chaosboard.")

    everything = sentences(passages(options.root))
    chance = random.Random(options.seed)
    sample: list[Sentence] = []
    for group, share in SHARES.items():
        candidates = [each for each in everything if each.passage.group == group]
        sample += chance.sample(candidates, share)
        print(f"{share} of {len(candidates):,} sentences from {group}s")
    print("Users see a real name or number in place of each ‹placeholder›.")
    for number, (text, before, passage) in enumerate(sample, 1):
        print(f"\n{number}. {passage.group}: {passage.place}")
        if before:
            print(f"   Before: {before}")
        print(f"   Sentence: {text}")


if __name__ == "__main__":
    main()
