"""Finds the sections of the manual that are about some words. It reads the Markdown, so it needs no built manual."""

import re
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from django.urls import reverse

from engine.runtime.installation import FILES

EXCERPT_LEAD = 30  # characters before the first hit, at most
HEADING_WEIGHT, PAGE_WEIGHT, MAX_COUNTED = 10, 4, 5  # a word in a title counts as that many in the text
_BLOCK_OR_HEADING = re.compile(r"(?ms)^ *```.*?^ *```|^(#{1,3}) ([^\n]+)")
_MARKUP = re.compile(r"!\[[^\]]*\]\([^)]*\)|\]\([^)]*\)|<!--.*?-->|```\S*|-{3,}|[\[`*#]", re.DOTALL)


class Section(NamedTuple):
    page: str
    page_title: str
    heading: str  # "" for the beginning of a page
    text: str

    @property
    def title(self) -> str:
        return f"{self.page_title}: {self.heading}" if self.heading else self.page_title

    @property
    def address(self) -> str:
        """Returns the section's URL. Its anchor is the ID that docutils makes of the heading."""
        path = reverse("docs") if self.page == "index" else reverse("docs_page", args=[self.page])
        anchor = re.sub(r"^[-\d]+|-$", "", re.sub(r"[^a-z\d]+", "-", self.heading.lower()))
        return f"{path}#{anchor}" if anchor else path


def find_sections(query: str, count: int) -> list[tuple[Section, str]]:
    """Returns the best sections in which each word of the query begins a word, each with an excerpt."""
    words = [word_pattern(word) for word in query.split()]
    phrase = word_pattern(" ".join(query.split()))
    found = [s for s in _sections() if all(word.search(s.title) or word.search(s.text) for word in words)]
    found.sort(
        key=lambda section: (_score(section, phrase), sum(_score(section, w) for w in words)), reverse=True
    )
    return [(section, _excerpt(section.text, [phrase, *words])) for section in found[:count]]


def word_pattern(word: str) -> re.Pattern[str]:
    """Returns a pattern for words that begin with `word`. Capitals mean an abbreviation: `HAR` skips `harm`."""
    return re.compile(
        rf"(?<![^\W_]){re.escape(word)}" + ("(?![a-rt-z])" if word.isupper() else ""), re.IGNORECASE
    )


def _score(section: Section, word: re.Pattern[str]) -> int:
    in_heading = bool(word.search(section.heading or section.page_title))
    in_page_title = bool(word.search(section.page_title))
    in_text = min(len(word.findall(section.text)), MAX_COUNTED)
    return HEADING_WEIGHT * in_heading + PAGE_WEIGHT * in_page_title + in_text


def _excerpt(text: str, patterns: list[re.Pattern[str]]) -> str:
    """Returns the text from a few words before the first pattern that occurs in it."""
    hit = next((match.start() for pattern in patterns if (match := pattern.search(text))), 0)
    if hit <= EXCERPT_LEAD:
        return text
    return "…" + text[text.rfind(" ", 0, hit - EXCERPT_LEAD) + 1 :]


@cache
def _sections() -> tuple[Section, ...]:
    files = sorted((FILES / "docs").glob("*.md"))
    return tuple(section for file in files for section in _split_page(file.stem, file.read_text("utf-8")))


def _split_page(page: str, markdown: str) -> Iterator[Section]:
    headings = [match for match in _BLOCK_OR_HEADING.finditer(markdown) if match[1]]
    ends = [*(heading.start() for heading in headings[1:]), len(markdown)]
    for heading, end in zip(headings, ends, strict=True):
        title = "" if heading is headings[0] else _plain_text(heading[2])
        yield Section(page, _plain_text(headings[0][2]), title, _plain_text(markdown[heading.end() : end]))


def _plain_text(markdown: str) -> str:
    return " ".join(_MARKUP.sub("", markdown).replace("|", " ").split())
