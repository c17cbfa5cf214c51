"""Finds the pasted values of which a live answer has a newer one, and lets the journey keep that."""

import re
from collections.abc import Iterator
from contextlib import suppress

from engine import credentials
from engine.errors import Problem, Refused
from engine.exchange.journeys import kept, marking
from engine.exchange.journeys.calls import field_name
from engine.exchange.journeys.draft import Draft, Value, is_structured
from engine.journeys import templates
from engine.journeys.recording.answers.reply import Offer, Reply, is_random, looks_like_id
from engine.journeys.recording.script import Script, Seen

_AS_ID = re.compile(r"(uu)?id$|number$|key$|code$")
_VERSION = re.compile(r"version|rev(ision)?$|etag|(updated|modified).?(at|on)?$|timestamp", re.IGNORECASE)


def renew_stale_values(script: Script, seen: Seen) -> list[Problem]:
    return [
        *_renew_by_name(script, seen),
        *_renew_field_names(script, seen),
        *_seal_passwords(script, seen),
        *_drop_pasted_cookies(script, seen),
    ]


def _normalize_name(name: str) -> str:
    """Returns one name for `X-Form-Token`, `formToken` and `form_token`, and one for all CSRF tokens."""
    plain = re.sub(r"^x-|[\W_]", "", name.lower())
    return (
        "csrf" if kept.CSRF.search(name) and "param" not in plain else {"ifmatch": "etag"}.get(plain, plain)
    )


def offers_named_like(value: Value, script: Script, seen: Seen, before: int) -> Iterator[tuple[Draft, Offer]]:
    """Yields the values named like `value` in the answers before position `before`, the latest first."""
    for i in sorted((i for i in seen.replies if i < before), reverse=True):
        offers = [
            offer
            for offer in seen.replies[i].offers
            if _normalize_name(offer.name) == _normalize_name(value.name)
        ]
        for offer in offers:
            if offer.expression.startswith(("input:", "url:")) or "[" not in offer.expression:
                yield script.drafts[i], offer


def pasted_values(draft: Draft) -> Iterator[tuple[Value, str]]:
    """Yields the values that are sent as they were pasted, each with its text in clear and without `Bearer`."""
    for value in dict.fromkeys(draft.values()):
        if (
            kept.may_come_from_answer(value)
            and not templates.names(value.text)
            and value not in draft.passwords
        ):
            plain = value._replace(text=_reveal_if_sealed(value.text))
            if not is_structured(plain.text):
                yield value, plain.text.removeprefix(kept.scheme_of(plain))


def use_offer(script: Script, position: int, value: Value, giver: int, offer: Offer) -> Problem:
    """Lets a request send what an earlier answer offers. A cookie is read as late as possible, since it may change."""
    drafts, scheme = script.drafts, kept.scheme_of(value._replace(text=_reveal_if_sealed(value.text)))
    source = drafts[position - 1 if offer.expression.startswith("cookie:") else giver]
    drafts[position].replace(value, scheme + kept.keep(source, offer.name, offer.expression, drafts))
    name = "The id in its path" if value.where == "path" else value.name
    return Problem(drafts[position].line, f"{name} is now kept from the response to {source.line}.")


def _renew_by_name(script: Script, seen: Seen) -> Iterator[Problem]:
    """Replaces a value that the journey sends as it was pasted, where a live answer has a newer one of that name."""
    drafts, stale = script.drafts, set[int]()
    for i, draft in enumerate(drafts):
        for value, text in list(pasted_values(draft)):
            if found := _in_link(script, seen, i, value, text):
                yield use_offer(script, i, value, *found)
                continue
            source, offer = next(offers_named_like(value, script, seen, i), (None, None))
            if not source or not offer or value in source.values():
                continue
            if offer.expression.startswith("input:") and (i - 1 not in seen.replies or i - 1 in stale):
                continue  # a page that the pass did not reach may have the field, too
            if is_typed_in(seen.replies[drafts.index(source)], offer):
                continue
            if _is_stale(value._replace(text=text), offer, draft, i == seen.failed):
                stale.add(i)
                yield use_offer(script, i, value, drafts.index(source), offer)


def is_typed_in(page: Reply, offer: Offer) -> bool:
    """Returns whether a person fills in that field of the page, so that its value is only a suggestion."""
    kinds = {field.kind for field in page.form_fields if offer.expression == f"input:{field.name}"}
    return bool(kinds) and "hidden" not in kinds and not kept.CSRF.search(offer.name)


def _in_link(script: Script, seen: Seen, position: int, value: Value, text: str) -> tuple[int, Offer] | None:
    """Finds a pasted id's or token's live value in an earlier answer. Returns that position and value."""
    draft = script.drafts[position]
    for i in sorted((i for i in seen.replies if i < position), reverse=True):
        source, reply, offer = script.drafts[i], seen.replies[i], None
        if source.writes and source in script.steps and looks_like_id(text) and value.where != "header":
            sent = {one.text for other in script.drafts[: i + 1] for one in other.values()}
            offer = (
                reply.link_to(value.name) if value.where == "path" else _id_named(value.name, source, reply)
            )
            offer = offer if offer and value.text not in sent and offer.value not in sent else None
        if not offer and value.where == "query" and draft.writes and is_random(text):
            offer = reply.in_form(draft.resource, value.name)
        if offer and offer.value != text:
            return i, offer._replace(name="id") if value.where == "path" else offer
    return None


def _id_named(name: str, source: Draft, reply: Reply) -> Offer | None:
    """Finds the id for a name such as `order`: the answer's `orderNumber`, or the `id` from `POST /orders`."""
    noun = _AS_ID.sub("", _normalize_name(name))
    for path, text in reply.fields.items():
        own = _normalize_name(field_name(path))
        is_named = _AS_ID.search(own) and (_AS_ID.sub("", own) or marking.noun(source)) == noun
        if noun and is_named and looks_like_id(text) and not re.search(r"\[|(?<!^data)\.", path):
            return Offer(field_name(path), path, text)
    return None


def _renew_field_names(script: Script, seen: Seen) -> Iterator[Problem]:
    """Makes the journey read a hidden field's name from its form, since some forms use a token as that name."""
    for i, draft in enumerate(script.drafts):
        form = seen.replies.get(i - 1)
        if not form or draft.kind not in ("form", "multipart"):
            continue
        live = {field.name: field for field in form.form_fields if field.kind == "hidden"}
        for old in [name for name in draft.body if kept.TOKEN_AS_NAME.fullmatch(name) and name not in live]:
            new = next(
                (name for name in live if kept.TOKEN_AS_NAME.fullmatch(name) and len(name) == len(old)), ""
            )
            if new:
                pattern = f"regex:name=[\"']([0-9a-f]{{{len(old)}}})[\"']"
                name = kept.keep(script.drafts[i - 1], "token", pattern, script.drafts)
                draft.body = {name if key == old else key: text for key, text in draft.body.items()}
                yield Problem(draft.line, "The name of a hidden field is now read from its form each time.")


def _seal_passwords(script: Script, seen: Seen) -> Iterator[Problem]:
    """Seals each field that its form hides as a password. Without another login, its request becomes the login."""
    for i, draft in enumerate(script.drafts):
        form = seen.replies.get(i - 1)
        names = [field.name for field in form.form_fields if field.kind == "password"] if form else []
        for value, text in list(pasted_values(draft)):
            if (
                value.where == "body"
                and value.name in names
                and not text.startswith(credentials.REFERENCES)
                and text == value.text
            ):
                draft.replace(value, credentials.seal(text))
                if len(names) == 1 and not script.setup and script.steps[i + 1 :]:
                    script.setup, script.steps = script.steps[: i + 1], script.steps[i + 1 :]
                    for one in script.drafts:
                        one.headers = {k: text for k, text in one.headers.items() if k.lower() != "cookie"}
                yield Problem(draft.line, f"{value.name} is a password, and is now encrypted.")


def _drop_pasted_cookies(script: Script, seen: Seen) -> Iterator[Problem]:
    """Stops a refused request from sending the pasted cookies that an earlier answer has set anew."""
    if seen.failed is None:
        return
    draft, given = (
        script.drafts[seen.failed],
        {name for one in seen.before(seen.failed) for name in one.cookies},
    )
    for value in [v for v in draft.values() if (v.where, v.name.lower()) == ("header", "cookie")]:
        pairs = _reveal_if_sealed(value.text).split("; ")
        rest = [pair for pair in pairs if pair.partition("=")[0] not in given or templates.names(pair)]
        if rest != pairs:
            del draft.headers[value.name]
            draft.headers |= {value.name: "; ".join(rest)} if rest else {}
            yield Problem(draft.line, "Cookies that the service sets now replace the pasted cookies.")


def _is_stale(value: Value, offer: Offer, draft: Draft, is_refused: bool) -> bool:
    """Returns whether a pasted value is a token that differs from the live one, or a version, which may change."""
    text = value.text
    if value.where == "path":
        return False
    if draft.writes and _VERSION.search(_normalize_name(value.name)):
        return True
    is_hidden = offer.expression.startswith("input:")
    is_token = is_random(text) and (is_hidden or is_refused or not _normalize_name(value.name).endswith("id"))
    is_suspect = is_refused and (
        is_hidden or value.where == "header" or templates.is_secret_field(value.name)
    )
    return offer.value != text and bool(is_token or is_suspect or kept.CSRF.search(value.name))


def _reveal_if_sealed(text: str) -> str:
    with suppress(Refused):
        sealed = re.fullmatch(r"\{?(sealed:[\w=-]+)\}?", text)
        return credentials.reveal(sealed[1]) if sealed else text
    return text
