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
MIN_OWN_WORDS = 2
CONTEXT_WORDS = 70


class Sentence(NamedTuple):
    text: str
    before: str
    after: str
    passage: Passage


def is_sentence(text: str) -> bool:
    words = WORD.findall(text)
    own = [word for word in words if word[0].isalpha()]
    return bool(WHOLE.fullmatch(text)) and len(words) >= MIN_WORDS and len(own) >= MIN_OWN_WORDS


def sentences(source: Iterable[Passage]) -> list[Sentence]:
    """Returns each distinct sentence once."""
    found: dict[str, Sentence] = {}
    for passage in source:
        before = passage.before.split()
        texts = BOUNDARY.split(" ".join(passage.text.split()))
        for number, text in enumerate(texts, 1):
            if is_sentence(text):
                after = " ".join([*texts[number:], passage.after]).strip()
                found.setdefault(text, Sentence(text, " ".join(before[-CONTEXT_WORDS:]), after, passage))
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
    for number, (text, before, after, passage) in enumerate(sample, 1):
        print(f"\n{number}. {passage.group}: {passage.place}")
        if before:
            print(f"   Before: {before}")
        print(f"   Sentence: {text}")
        if after and passage.group != "guide":
            print(f"   After: {after}")


if __name__ == "__main__":
    main()
