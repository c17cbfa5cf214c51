"""Corrects from where a journey keeps a value, by the answers of a pass."""

import re
from collections.abc import Iterator

from engine.errors import Problem
from engine.exchange.journeys import kept, marking
from engine.exchange.journeys.draft import Value
from engine.journeys.recording.answers.reply import Reply, looks_like_id
from engine.journeys.recording.corrections import stale
from engine.journeys.recording.script import Script, Seen
from engine.records.causes import Cause, subject_of

_ID = re.compile(r"\d+|[\da-f-]{20,}")


def correct_sources(script: Script, seen: Seen) -> Iterator[Problem]:
    """Corrects where the journey extracts each value if that was guessed or wrong, and yields notes."""
    for i, reply in seen.replies.items():
        draft = script.drafts[i]
        for name, expression in list(draft.keep.items()):
            is_lost = i == seen.failed and seen.cause is Cause.NOT_KEPT and subject_of(seen.error) == name
            if expression in kept.GUESSES.values() and reply.status < 400:
                if found := next((path for path in expression.split(" || ") if path in reply.fields), ""):
                    draft.keep[name] = found
                elif found := _guess_source(script, name, reply, seen.mark):
                    draft.keep[name] = found
                    yield Problem(draft.line, f"{{{name}}} is now kept from {_describe_source(found)}.")
            elif own := _source_in_own_form(script, seen, name, expression, reply):
                draft.keep[name] = own
                yield Problem(draft.line, f"{{{name}}} is now kept from the form that is sent.")
            elif is_lost and (use := _first_use(script, name)):
                for source, offer in stale.offers_named_like(use, script, seen, i + 1):
                    if offer.expression != expression or source is not draft:
                        del draft.keep[name]
                        source.keep[name] = offer.expression
                        yield Problem(
                            source.line, f"{{{name}}} is now kept from {_describe_source(offer.expression)}."
                        )
                        break


def _source_in_own_form(script: Script, seen: Seen, name: str, expression: str, page: Reply) -> str:
    """Returns an expression for the refused form's own field, as `input:` may read that of another form."""
    if seen.failed is None or not expression.startswith("input:"):
        return ""
    draft, field = script.drafts[seen.failed], expression.removeprefix("input:")
    own = (
        page.in_form(draft.resource, field) if Value("body", field, f"{{{name}}}") in draft.values() else None
    )
    is_other = own and any(o.expression == expression and o.value != own.value for o in page.offers)
    return own.expression if own and is_other else ""


def _describe_source(expression: str) -> str:
    return "the header Location" if expression.startswith("url:") else expression


def _first_use(script: Script, name: str) -> Value | None:
    return next((v for draft in script.drafts for v in draft.values() if f"{{{name}}}" in v.text), None)


def _guess_source(script: Script, name: str, reply: Reply, mark: str) -> str:
    """Returns an expression that most likely extracts the value `name` from the answer, or ""."""
    use = _first_use(script, name)
    if kept.kind_of(name) == "token":
        named = (o for o in reply.offers if kept.kind_of(o.name) == "token" and not kept.CSRF.search(o.name))
        in_head = (o.expression for o in named if o.expression.startswith(("header:", "cookie:")))
        return kept.path_of(name, reply.fields) or next(in_head, "")
    noun = marking.singular(use.name.lower()) if use else ""
    wrapper = re.compile(rf"((data|result|{re.escape(noun)})\.)*[^.\[]+", re.IGNORECASE)
    own = {path: text for path, text in reply.fields.items() if wrapper.fullmatch(path)}
    link = (reply.link_to(use.name) or reply.link_beside(use.name, mark)) if use else None
    found = (
        kept.path_of(name, own),
        link.expression if link else "",
        *(path for path, text in own.items() if "." in path and _ID.fullmatch(text)),
        kept.path_of(name, reply.fields),
        *(o.expression for o in reply.offers if o.expression.startswith("url:") and looks_like_id(o.value)),
    )
    return next(filter(None, found), "")
