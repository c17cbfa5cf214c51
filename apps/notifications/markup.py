"""Text in the markup of each service, so that a name is shown as it was typed and mentions nobody."""

import html
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

BREAK = "\N{ZERO WIDTH SPACE}"  # splits a token where a service has no escape for it
# the first character of @channel, <!here>, <#room>, <users/all>, <at>, <address|label> and (met)all(met)
MENTION = re.compile(r"@(?=\S)|<(?=[!#]|users/|at\b|[^<>|]+\|)|\((?=met\)|rol\))", re.IGNORECASE)
EMOJI = re.compile(r":(?=[\w+-]*[a-z][\w+-]*:)")
EDGE = r"(?<![^\W_])_|_(?![^\W_])"  # an underscore within a word is never markup
BLOCK = re.compile(r"^(\d+(?=[.)](?:\s|$))|(?=[-+=]))")  # before the character that begins a list or a rule
# take text for programs or for a mailbox, where nothing is a mention
VERBATIM = {"json", "xml", "form", "mqtt", "amqp", "rsyslog", "mailto", "deltachat"}


def _unchanged(text: str) -> str:
    return text


@dataclass(frozen=True)
class Dialect:
    format: str  # as Apprise calls it
    escape: Callable[[str], str]  # a line of the body
    title: Callable[[str], str]
    newline: str = "\n"
    paragraph: str = "\n\n"


def _break_mentions(line: str) -> str:
    return MENTION.sub(rf"\g<0>{BREAK}", line)


def _escape_for_chat(line: str) -> str:
    return EMOJI.sub(f":{BREAK}", _break_mentions(line.strip()))


def _escape_commonmark(line: str) -> str:
    """Escapes Markdown. `<` becomes an entity, since Mattermost and Teams look for their tags first."""
    line = re.sub(rf"[\\`*~\[\]|#$]|\{{(?=\{{)|{EDGE}", r"\\\g<0>", _escape_for_chat(line))
    return BLOCK.sub(r"\1\\", html.escape(line, quote=False))


def _escape_discord(line: str) -> str:
    return BLOCK.sub(r"\1\\", re.sub(rf"[\\`*~\[\]|#<>]|{EDGE}", r"\\\g<0>", _escape_for_chat(line)))


def _escape_as_code(line: str) -> str:
    """Turns each word with markup into inline code, for services that have no backslash escape."""

    def quote_word(found: re.Match[str]) -> str:
        marked = re.search(rf"[\\`*~\[\]<>|#$]|&#?\w+;|{EDGE}", found[0])
        return (
            "`{}`".format(found[0].replace("`", "\N{MODIFIER LETTER GRAVE ACCENT}")) if marked else found[0]
        )

    return BLOCK.sub(rf"\1{BREAK}", re.sub(r"\S+", quote_word, _escape_for_chat(line)))


def _escape_subject(line: str) -> str:
    """Breaks up `=?utf-8?q?…?=`, which a mail program would decode."""
    return re.sub(r"=(?=\?[\w-]+\?[bq]\?)", f"={BREAK}", line, flags=re.IGNORECASE)


TEXT = Dialect("text", _break_mentions, _break_mentions)
MAIL = Dialect("text", _unchanged, _escape_subject)
HTML = Dialect(
    "html", lambda line: html.escape(_break_mentions(line), False), _break_mentions, "<br/>", "<br/><br/>"
)
MARKDOWN = Dialect("markdown", _escape_commonmark, _break_mentions, "  \n")
CODE = Dialect("text", _escape_as_code, _break_mentions)
DISCORD = Dialect("text", _escape_discord, _escape_discord)
# These show markup whichever format Apprise names.
DIALECTS = {
    "discord": DISCORD,
    "guilded": DISCORD,
    "fluxer": DISCORD,
    "mmost": Dialect("text", _escape_commonmark, _escape_commonmark),
    "workflow": Dialect("markdown", _escape_commonmark, _escape_commonmark, "\n\n"),  # Teams
    "rocket": CODE,
    "gchat": CODE,
    "zulip": CODE,
    "twist": CODE,
    "ryver": replace(CODE, title=_escape_as_code),
    "nctalk": replace(CODE, title=_escape_as_code),
    "stoat": replace(MARKDOWN, format="text"),
    "schan": replace(MARKDOWN, format="text"),
    "humhub": replace(MARKDOWN, format="text"),
}


def dialect_of(service: Any) -> Dialect:
    """Returns the markup for a service of Apprise: plain text if it takes that and the URL asks for no other."""
    from apprise import NotifyBase, NotifyFormat

    names = service.schemas()
    if known := names & DIALECTS.keys():
        return DIALECTS[known.pop()]
    if names & VERBATIM:
        if service.resolve_format(None) == NotifyFormat.HTML:
            return replace(HTML, escape=lambda line: html.escape(line, False), title=_escape_subject)
        return MAIL
    format = service.resolve_format(NotifyFormat.TEXT)
    if format != NotifyFormat.MARKDOWN:
        return HTML if format == NotifyFormat.HTML else TEXT
    translated = type(service).dialect_convert is not NotifyBase.dialect_convert  # may lose backslashes
    return replace(CODE, format="markdown") if translated else MARKDOWN
