"""Corrects a journey by the answers that one pass got. Each function changes the script, and returns its notes."""

import re
from collections.abc import Iterator
from contextlib import suppress

from engine import credentials
from engine.errors import Problem, Refused
from engine.exchange.journeys import _likeness, _logins, kept, marking
from engine.exchange.journeys._reply import Offer, Reply, is_random, varies
from engine.exchange.journeys._script import Script, Seen
from engine.exchange.journeys.calls import Call
from engine.exchange.journeys.draft import Draft, Value, is_structured
from engine.journeys import templates

_ID = re.compile(r"\d+|[\da-f-]{20,}")
NOT_READY = (202, 404, 409, 412, 423, 425)
_VERSION = re.compile(r"version|rev(ision)?$|etag|(updated|modified).?(at|on)?$|timestamp", re.IGNORECASE)


def kept_values(script: Script, seen: Seen) -> list[Problem]:
    return [
        *_placed(script, seen),
        *_renewed(script, seen),
        *_renamed(script, seen),
        *_hidden(script, seen),
        *_replaced(script, seen),
    ]


def _placed(script: Script, seen: Seen) -> Iterator[Problem]:
    """Replaces each guess of where an answer has a value, and each place that was wrong."""
    for i, reply in seen.replies.items():
        draft = script.drafts[i]
        for name, expression in list(draft.keep.items()):
            is_lost = i == seen.failed and f"can't keep {name}:" in seen.error
            if expression in kept.GUESSES.values() and reply.status < 400:
                if found := next((path for path in expression.split(" || ") if path in reply.fields), ""):
                    draft.keep[name] = found
                elif found := _guessed(script, name, reply):
                    draft.keep[name] = found
                    yield Problem(draft.line, f"{{{name}}} is now kept from {_shown(found)}.")
            elif is_lost and (use := _use(script, name)):
                for source, offer in _like(use, script, seen, i + 1):
                    if offer.expression != expression or source is not draft:
                        del draft.keep[name]
                        source.keep[name] = offer.expression
                        yield Problem(source.line, f"{{{name}}} is now kept from {_shown(offer.expression)}.")
                        _follow_suit(script, expression, offer, name)
                        break


def _follow_suit(script: Script, wrong: str, offer: Offer, right: str) -> None:
    """The later requests that guessed the same cookie were wrong, too."""
    for draft in script.drafts if wrong.startswith("cookie:") else ():
        for name in [name for name, expression in draft.keep.items() if expression == wrong]:
            if offer.expression.startswith("cookie:"):
                draft.keep[name] = offer.expression
                continue
            del draft.keep[name]
            for other in script.drafts:
                _rename(other, f"{{{name}}}", f"{{{right}}}")


def _rename(draft: Draft, old: str, new: str) -> None:
    draft.rewrite(lambda value: value.text.replace(old, new) if old in value.text else None)


def _shown(expression: str) -> str:
    return "the header Location" if expression.startswith("url:") else expression


def _use(script: Script, name: str) -> Value | None:
    return next((v for draft in script.drafts for v in draft.values() if f"{{{name}}}" in v.text), None)


def _guessed(script: Script, name: str, reply: Reply) -> str:
    """The field of that name, or else the part of a link, or the header, that stands where the value is used."""
    use = _use(script, name)
    if kept.kind_of(name) == "token":
        named = (o for o in reply.offers if kept.kind_of(o.name) == "token" and not kept.CSRF.search(o.name))
        in_head = (o.expression for o in named if o.expression.startswith(("header:", "cookie:")))
        return kept.path_of(name, reply.fields) or next(in_head, "")
    noun = marking.singular(use.name.lower()) if use else ""
    wrapper = re.compile(rf"((data|result|{re.escape(noun)})\.)*[^.\[]+", re.IGNORECASE)
    own = {path: text for path, text in reply.fields.items() if wrapper.fullmatch(path)}
    link = reply.link_to(use.name) if use else None
    found = (
        kept.path_of(name, own),
        link.expression if link else "",
        *(path for path, text in own.items() if "." in path and _ID.fullmatch(text)),
        kept.path_of(name, reply.fields),
        *(o.expression for o in reply.offers if o.expression.startswith("url:") and varies(o.value)),
    )
    return next(filter(None, found), "")


def _plain(name: str) -> str:
    """The same for `X-Form-Token`, `formToken` and `form_token`, and for all CSRF tokens."""
    plain = re.sub(r"^x-|[\W_]", "", name.lower())
    return (
        "csrf" if kept.CSRF.search(name) and "param" not in plain else {"ifmatch": "etag"}.get(plain, plain)
    )


def _like(value: Value, script: Script, seen: Seen, before: int) -> Iterator[tuple[Draft, Offer]]:
    """What the answers to the requests `before` have under a name like that of `value`, the latest first."""
    for i in sorted((i for i in seen.replies if i < before), reverse=True):
        offers = [offer for offer in seen.replies[i].offers if _plain(offer.name) == _plain(value.name)]
        for offer in offers:
            if offer.expression.startswith(("input:", "url:")) or "[" not in offer.expression:
                yield script.drafts[i], offer


def pasted(draft: Draft) -> Iterator[tuple[Value, str]]:
    """The values that are sent as they were pasted, each with its text in clear and without `Bearer`."""
    for value in dict.fromkeys(draft.values()):
        if kept.is_open(value) and not templates.names(value.text) and value not in draft.passwords:
            plain = value._replace(text=_revealed(value.text))
            if not is_structured(plain.text):
                yield value, plain.text.removeprefix(kept.scheme_of(plain))


def take(script: Script, position: int, value: Value, giver: int, offer: Offer) -> Problem:
    """Lets a request send what an earlier answer offers. A cookie is read as late as possible, since it may change."""
    drafts, scheme = script.drafts, kept.scheme_of(value._replace(text=_revealed(value.text)))
    source = drafts[position - 1 if offer.expression.startswith("cookie:") else giver]
    drafts[position].replace(value, scheme + kept.keep(source, offer.name, offer.expression, drafts))
    name = "The id in its path" if value.where == "path" else value.name
    return Problem(drafts[position].line, f"{name} is now kept from the answer to {source.line}.")


def _renewed(script: Script, seen: Seen) -> Iterator[Problem]:
    """Replaces a value that the journey sends as it was pasted, where a live answer has a newer one of that name."""
    drafts = script.drafts
    for i, draft in enumerate(drafts):
        for value, text in list(pasted(draft)):
            if found := _in_link(script, seen, i, value, text):
                yield take(script, i, value, *found)
                continue
            source, offer = next(_like(value, script, seen, i), (None, None))
            if not source or not offer or value in source.values():
                continue
            if offer.expression.startswith("input:") and i - 1 not in seen.replies:
                continue  # a page that the pass did not reach may have the field, too
            if _is_stale(value._replace(text=text), offer, draft, i == seen.failed):
                yield take(script, i, value, drafts.index(source), offer)


def _in_link(script: Script, seen: Seen, position: int, value: Value, text: str) -> tuple[int, Offer] | None:
    """The id of what a step has made, or a token in the action of the form."""
    draft = script.drafts[position]
    for i in sorted((i for i in seen.replies if i < position), reverse=True):
        source, reply, offer = script.drafts[i], seen.replies[i], None
        if value.where == "path" and varies(text) and source.writes and source in script.steps:
            offer = reply.link_to(value.name)
            is_old = any(value in other.values() for other in script.drafts[: i + 1])
            offer = None if is_old or (offer and offer.value in source.path.split("/")) else offer
        elif value.where == "query" and draft.writes and is_random(text):
            offer = reply.in_action(draft.resource, value.name)
        if offer and offer.value != text:
            return i, offer._replace(name="id") if value.where == "path" else offer
    return None


def _renamed(script: Script, seen: Seen) -> Iterator[Problem]:
    """Some forms have their token as the name of a hidden field."""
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
                yield Problem(draft.line, "The name of a hidden field is now kept from its form.")


def _hidden(script: Script, seen: Seen) -> Iterator[Problem]:
    """A field that its form hides as a password is sealed. Without another login, its request is that."""
    for i, draft in enumerate(script.drafts):
        form = seen.replies.get(i - 1)
        names = [field.name for field in form.form_fields if field.kind == "password"] if form else []
        for value, text in list(pasted(draft)):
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
                yield Problem(draft.line, f"{value.name} is a password, and is now sealed.")


def _replaced(script: Script, seen: Seen) -> Iterator[Problem]:
    """A refused request no longer sends the pasted cookies that an earlier answer has set anew."""
    if seen.failed is None:
        return
    draft, given = (
        script.drafts[seen.failed],
        {name for one in seen.before(seen.failed) for name in one.cookies},
    )
    for value in [v for v in draft.values() if (v.where, v.name.lower()) == ("header", "cookie")]:
        pairs = _revealed(value.text).split("; ")
        if (rest := [pair for pair in pairs if pair.partition("=")[0] not in given]) != pairs:
            del draft.headers[value.name]
            draft.headers |= {value.name: "; ".join(rest)} if rest else {}
            yield Problem(draft.line, "Its pasted cookies yield to those that the service sets.")


def _is_stale(value: Value, offer: Offer, draft: Draft, is_refused: bool) -> bool:
    """A token that differs from the live one, or a version, which may differ in any later pass."""
    text = value.text
    if value.where == "path":
        return False
    if draft.writes and _VERSION.search(_plain(value.name)):
        return True
    is_hidden = offer.expression.startswith("input:")
    is_token = is_random(text) and (is_hidden or is_refused or not _plain(value.name).endswith("id"))
    is_suspect = is_refused and (
        is_hidden or value.where == "header" or templates.is_secret_field(value.name)
    )
    return offer.value != text and bool(is_token or is_suspect or kept.CSRF.search(value.name))


def _revealed(text: str) -> str:
    with suppress(Refused):
        sealed = re.fullmatch(r"\{?(sealed:[\w=-]+)\}?", text)
        return credentials.reveal(sealed[1]) if sealed else text
    return text


def waits(script: Script, seen: Seen) -> list[Problem]:
    """After a 202, lets the request poll that found the work not done."""
    accepted = next((i for i, reply in seen.replies.items() if reply.status == 202), len(script.drafts))
    notes = []
    for i, reply in seen.replies.items():
        draft = script.drafts[i]
        if i <= accepted or draft.writes or "poll" in draft.good:
            continue
        if _likeness.is_waiting(reply) or (i == seen.failed and reply.status in (200, *NOT_READY)):
            draft.good |= (
                _likeness.until(reply, reply) if _likeness.is_waiting(reply) else {"poll": _likeness.POLL}
            )
            notes.append(
                Problem(
                    draft.line, f"It is now repeated until the work is done, for at most {_likeness.POLL}."
                )
            )
    return notes


def likeness(script: Script, seen: Seen, mark: str) -> None:
    """Asks each request that says nothing of its answer for one like that of a good pass."""
    typed = [
        mark,
        *(
            value.text
            for draft in script.drafts
            if draft.writes
            for value in draft.values()
            if value.where == "body" and " " in value.text
        ),
    ]
    for i, reply in seen.replies.items():
        draft = script.drafts[i]
        if not _likeness.is_judged(draft):
            form = seen.replies.get(i - 1)
            draft.good |= _likeness.expected(draft, reply, typed, form if form and form.page else None)


def loosened(script: Script, seen: Seen, mark: str) -> list[Problem]:
    """Accepts an answer that differs from the recorded one, but shows no sign of a refusal."""
    reply = seen.refusal
    if seen.failed is None or not reply:
        return []
    draft = script.drafts[seen.failed]
    is_early = draft in script.steps and not any(
        one.writes for one in script.drafts[len(script.setup) : seen.failed + 1]
    )
    if reply.status == 404 and is_early and not draft.keep and "{mark}" in draft.path:
        script.steps.remove(draft)
        return [Problem(draft.line, "Left out: it reads what the pass has not made yet.")]
    if "not to " in seen.error and reply.redirect and reply.status < 400:
        old, new = (
            draft.good["redirects_to"].split("/"),
            _likeness.destination(reply.redirect, draft.path, [mark]).split("/"),
        )
        is_back = "/".join(new).rstrip("/") in {d.resource for d in script.drafts[: seen.failed + 1]}
        if len(old) == len(new) > 2 and old[1] == new[1] and not is_back and not _logins.is_login(draft):
            draft.good["redirects_to"] = "/".join(a if a == b else "*" for a, b in zip(old, new, strict=True))
            return [Problem(draft.line, f"It may now redirect to {draft.good['redirects_to']}.")]
    has_gone = bool(reply.redirect) or not reply.page or reply.page.css_first('input[type="password"]')
    if "does not contain" in seen.error and not draft.writes and draft.keep and not has_gone:
        text = draft.good.pop("contains")
        return [Problem(draft.line, f"The page no longer needs to contain “{text}”.")]
    return []


def fetched_anew(script: Script, seen: Seen) -> list[Problem]:
    """Lets each pass fetch a token that the setup got, where a second pass of one login can't use it again."""
    if seen.failed is None or seen.failed < len(script.setup):
        return []
    draft = script.drafts[seen.failed]
    used = templates.names([value.text for value in draft.values()])
    for i, source in enumerate(script.setup):
        reply = seen.replies.get(i)
        names = [name for name in used if name in source.keep and not source.keep[name].startswith("url:")]
        page = source.path if not source.writes else reply.locations[-1] if reply and reply.before else ""
        if names and page:
            again = Draft(Call("", "GET", page), source.service, source.to)
            again.headers = {} if source.writes else dict(source.headers)
            for name in names:
                _rename(draft, f"{{{name}}}", kept.keep(again, name, source.keep[name], script.drafts))
            script.steps.insert(script.steps.index(draft), again)
            return [
                Problem(again.line, "Each pass now fetches this page, since its token is good only once.")
            ]
    return []
