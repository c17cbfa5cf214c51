"""Gives a document and each of its drawings only the style rules that they use, since each rule costs time."""

import re
from functools import cache
from xml.etree.ElementTree import Element, SubElement

SVG = "{http://www.w3.org/2000/svg}"
COMMENT = re.compile(r"/\*.*?\*/", re.S)
RULE = re.compile(r"(?<![^{}])([^{}]+){[^{}]*}")
ARGUMENTS = re.compile(r"\([^()]*\)|\[[^]]*]")
NAME = re.compile(r"[.#][\w-]+")
# With `anywhere`, a table or a grid measures each letter by itself. Only long words need that.
ANYWHERE = "overflow-wrap: anywhere"
ONLY_LONG_WORDS = "overflow-wrap: break-word; --long-words: anywhere"
LONG_WORD = re.compile(r"\S{16}")
WRAP_LONG_WORDS = "[data-long-word] { overflow-wrap: var(--long-words, normal) !important; }"


def insert_styles(root: Element, style: str, drawing_style: str) -> None:
    """Adds `style` to the document, and `drawing_style` to each drawing, which sees no style outside itself."""
    for element in root.iter():
        texts = (element.text, *(child.tail for child in element))
        if any(text and LONG_WORD.search(text) for text in texts):
            element.set("data-long-word", "")
    for drawing in list(root.iter(f"{SVG}svg")):
        SubElement(drawing, f"{SVG}style").text = select_rules(drawing_style, drawing)
    SubElement(root[0], "style").text = WRAP_LONG_WORDS + select_rules(style, root).replace(
        ANYWHERE, ONLY_LONG_WORDS
    )


def select_rules(style: str, root: Element) -> str:
    """Returns the style sheet without the rules that need a class or an ID which no element has."""
    names = {f".{name}" for element in root.iter() for name in element.get("class", "").split()}
    names |= {f"#{element.get('id')}" for element in root.iter()}

    def keep_if_used(rule: re.Match[str]) -> str:
        is_used = "@" in rule[1] or any(needed <= names for needed in _needed_names(rule[1]))
        return rule[0] if is_used else ""

    return RULE.sub(keep_if_used, COMMENT.sub("", style))


@cache
def _needed_names(selectors: str) -> list[set[str]]:
    """Returns the classes and IDs of each selector. Those within `:not()`, `:is()` and the like are optional."""
    while ARGUMENTS.search(selectors):
        selectors = ARGUMENTS.sub("", selectors)
    return [set(NAME.findall(selector)) for selector in selectors.split(",")]
