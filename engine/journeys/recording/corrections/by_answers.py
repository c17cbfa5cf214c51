"""Corrects a journey by the answers that one pass got. Each function changes the script, and returns its notes."""

from engine.errors import Problem
from engine.exchange.journeys import kept
from engine.exchange.journeys.calls import Call
from engine.exchange.journeys.draft import Draft
from engine.journeys import templates
from engine.journeys.recording import logins
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.corrections import misplaced, stale
from engine.journeys.recording.script import Script, Seen
from engine.records.causes import Cause

NOT_READY = (202, 404, 409, 412, 423, 425)


def correct_kept_values(script: Script, seen: Seen) -> list[Problem]:
    return [*misplaced.correct_sources(script, seen), *stale.renew_stale_values(script, seen)]


def add_polling(script: Script, seen: Seen) -> list[Problem]:
    """Makes each read after a 202 poll if it found the work unfinished. Returns notes on the changes."""
    accepted = next((i for i, reply in seen.replies.items() if reply.status == 202), len(script.drafts))
    notes = []
    for i, reply in seen.replies.items():
        draft = script.drafts[i]
        if i <= accepted or draft.writes or "poll" in draft.good:
            continue
        if likeness.is_waiting(reply) or (i == seen.failed and reply.status in (200, *NOT_READY)):
            draft.good |= (
                likeness.polling_conditions(reply, reply)
                if likeness.is_waiting(reply)
                else {"poll": likeness.POLL}
            )
            notes.append(
                Problem(
                    draft.line,
                    f"This request is now repeated until the work is done, for at most {likeness.POLL}.",
                )
            )
    return notes


def require_likeness(script: Script, seen: Seen, mark: str) -> None:
    """Gives each request without conditions on its answer some that this good pass's answer meets."""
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
        if not likeness.is_judged(draft):
            form = seen.replies.get(i - 1)
            draft.good |= likeness.conditions_from_reply(
                draft, reply, typed, form if form and form.page else None
            )


def loosen_conditions(script: Script, seen: Seen, mark: str) -> list[Problem]:
    """Relaxes the journey where an answer differs from the recorded one but is no refusal. Returns notes."""
    reply = seen.refusal
    if seen.failed is None or not reply:
        return []
    draft = script.drafts[seen.failed]
    is_early = draft in script.steps and not any(
        one.writes for one in script.drafts[len(script.setup) : seen.failed + 1]
    )
    if reply.status == 404 and is_early and not draft.keep and "{mark}" in draft.path:
        script.steps.remove(draft)
        return [
            Problem(draft.line, "Left out: this request reads data that the journey has not created yet.")
        ]
    if seen.cause is Cause.OTHER_REDIRECT and reply.redirect and reply.status < 400:
        old, new = (
            draft.good["redirects_to"].split("/"),
            likeness.destination(reply.redirect, draft.path, [mark]).split("/"),
        )
        is_back = "/".join(new).rstrip("/") in {d.resource for d in script.drafts[: seen.failed + 1]}
        if len(old) == len(new) > 2 and old[1] == new[1] and not is_back and not logins.is_login(draft):
            draft.good["redirects_to"] = "/".join(a if a == b else "*" for a, b in zip(old, new, strict=True))
            return [Problem(draft.line, f"This request may now redirect to {draft.good['redirects_to']}.")]
    has_gone = bool(reply.redirect) or not reply.page or reply.page.css_first('input[type="password"]')
    if seen.cause is Cause.MISSING_TEXT and not draft.writes and draft.keep and not has_gone:
        text = draft.good.pop("contains")
        return [Problem(draft.line, f"The page no longer needs to contain “{text}”.")]
    return []


def refetch_token_each_pass(script: Script, seen: Seen) -> list[Problem]:
    """Adds a step that fetches a single-use token anew, which the login got only once. Returns notes."""
    if seen.failed is None or seen.failed < len(script.setup):
        return []
    draft = script.drafts[seen.failed]
    used = templates.names([value.text for value in draft.values()])
    for i, source in enumerate(script.setup):
        reply = seen.replies.get(i)
        names = [name for name in used if name in source.keep and not source.keep[name].startswith("url:")]
        page = source.path
        if source.writes:  # only the page to which it redirected can be fetched again
            page = reply.locations[-1] if reply and reply.before else ""
        if names and page:
            again = Draft(Call("", "GET", page), source.service, source.to)
            again.headers = {} if source.writes else dict(source.headers)
            for name in names:
                new = kept.keep(again, name, source.keep[name], script.drafts)
                for value in [value for value in draft.values() if name in templates.names(value.text)]:
                    draft.replace(value, value.text.replace(f"{{{name}}}", new))
            script.steps.insert(script.steps.index(draft), again)
            return [
                Problem(
                    again.line,
                    "The journey now fetches this page each time, because its token works only once.",
                )
            ]
    return []
