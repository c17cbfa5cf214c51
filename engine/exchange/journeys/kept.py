"""Finds the values that a request took from an earlier answer: a token, an id, a CSRF token. That answer keeps them."""

import re
from collections.abc import Mapping, Sequence
from urllib.parse import unquote

from engine.exchange.journeys import marking
from engine.exchange.journeys.calls import UNIQUE, VARIABLE, Call, Paste, field_name, words_of
from engine.exchange.journeys.draft import Draft, Value
from engine.exchange.journeys.schemas import FILLER
from engine.journeys import BUILT_IN, PLACEHOLDERS
from engine.journeys.keeping import cookie_values
from engine.journeys.recording.answers.recorded import TOKEN
from engine.journeys.recording.answers.reply import is_random, looks_like_id
from engine.journeys.templates import PLACEHOLDER, is_secret_field
from engine.records.causes import Cause, Reason

LONG = 8  # characters from which two equal values are no accident
GUESSES = {  # where answers usually have such a value
    "token": "token || access_token || accessToken || jwt || data.token",
    "id": "id || uuid || data.id",
}
_RANKED = {  # names of such fields, the most likely first
    "token": (
        "access.?token|access",
        "(auth.?|api.?)?token",
        "jwt|id.?token",
        "(?!refresh|csrf).*token",
        "(api.?)?key|session.*",
    ),
    "id": ("id", "uuid|guid|pk", ".*[_-]id|.*(?-i:Id|ID)", "slug|key|number"),
}
_TOKEN_WORD = re.compile(
    r".*(token|jwt|session).*|o?auth(ori[sz]ation|entication)?|(api|access|auth|secret)?key"
)
_ID = re.compile(r"\d+|(?=.*\d)[\w-]{6,}")
CSRF = re.compile(r"[cx]srf|authenticity_token|verificationtoken|^_token$", re.IGNORECASE)
TOKEN_AS_NAME = re.compile(r"[0-9a-f]{16,64}")  # of a hidden field
_OF_THE_PROTOCOL = ("accept", "content-type", "cookie", "origin", "referer", "x-requested-with")
_LOGIN_HEADER = re.compile(r"authorization|.*(auth|access|session).?token|x-token|x-auth", re.IGNORECASE)
_SCHEME = re.compile(r"(?:(?:Bearer|Token|JWT) +)?", re.IGNORECASE)
_UNIQUE_NAMES = (UNIQUE, "{{$randomUUID}}", "{{$timestamp}}", "{{$randomInt}}")


def kind_of(name: str) -> str:
    words = words_of(name)
    is_id = words[-1:] == ["id"] and "session" not in words
    return "token" if not is_id and any(map(_TOKEN_WORD.fullmatch, words)) else "id"


def path_of(name: str, fields: Mapping[str, str]) -> str:
    """Returns the field of an answer that most likely is the value called `name`, or "" if none is."""
    ranked = (re.sub(r"[\W_]+", ".?", name), *_RANKED[kind_of(name)])
    return next(
        (path for words in ranked for path in fields if re.fullmatch(words, field_name(path), re.IGNORECASE)),
        "",
    )


def link(drafts: Sequence[Draft], login: Draft | None, paste: Paste) -> list[str]:
    """Replaces variables and values from earlier answers by placeholders. Returns the names that have no source."""
    linker = _Linker(login, paste)
    for draft in drafts:
        linker.link_request(draft)
    return linker.missing


def form_page(draft: Draft) -> Draft | None:
    """Returns a GET of the page that gives a request its CSRF token: its Referer, or else its own URL."""
    call, referer = draft.call, draft.call.header("referer")
    places = {value.where for value in draft.values() if CSRF.search(value.name)}
    is_own = referer.startswith(f"{call.origin}/") and draft.writes
    is_form = draft.kind in ("form", "multipart") and any(
        is_random(value.text) for value in draft.values() if value.where == "body"
    )
    if not (places & {"body", "header"} or (is_own and is_form)):
        return None
    url = referer if is_own else call.url if "body" in places else f"{call.origin}/"
    cookies = {"Cookie": call.header("cookie")} if call.header("cookie") else {}
    return Draft(Call(call.place, "GET", url, cookies), draft.service, draft.to)


def keep(source: Draft, name: str, expression: str, drafts: Sequence[Draft]) -> str:
    """Makes the request `source` save a value of its answer under an unused name. Returns the placeholder."""
    if known := next((known for known, kept in source.keep.items() if kept == expression), None):
        return f"{{{known}}}"
    base = re.sub(r"\W+", "_", name, flags=re.ASCII).lstrip("_0123456789").rstrip("_")[:40] or "value"
    taken = {*BUILT_IN, *PLACEHOLDERS, *(known for draft in (*drafts, source) for known in draft.keep)}
    name = next(
        one for i in range(1, len(taken) + 2) if (one := base + (str(i) if i > 1 else "")) not in taken
    )
    source.keep[name] = expression
    return f"{{{name}}}"


def may_come_from_answer(value: Value) -> bool:
    return bool(value.text) and not (value.where == "header" and value.name.lower() in _OF_THE_PROTOCOL)


def scheme_of(value: Value) -> str:
    """Returns the scheme at the start of a header's value, such as `Bearer `, or ""."""
    found = _SCHEME.match(value.text)
    return found[0] if found and value.where == "header" else ""


def _is_id(name: str) -> bool:
    return bool(path_of("id", {name: ""})) or bool(re.search(r"\[\w*ids?\]|_ids\b|(?-i:Ids)$", name))


class _Linker:
    def __init__(self, login: Draft | None, paste: Paste) -> None:
        self.login, self.paste = login, paste
        self.earlier: list[Draft] = []
        self.missing: list[str] = []
        self.variables: dict[str, str] = {}  # the placeholder of each
        self.sent: set[Value] = set()  # an answer that has one of these only repeats it
        self.answered: dict[str, list[tuple[Draft, str]]] = {}  # where each value was seen, the latest first
        self.ids: dict[str, str] = {}  # the placeholders of the ids whose place is a guess

    def link_request(self, draft: Draft) -> None:
        draft.rewrite(lambda value: self._convert_json_type(draft, value, self._link_value(draft, value)))
        self.sent.update(draft.values())
        self._drop_cookies(draft)
        self._add_token(draft)
        for variable, path in draft.call.gives.items():
            self.variables[variable] = self._keep(draft, variable.lower(), path)
        sent = {value.text for value in self.sent if is_random(value.text) or value.text.isalpha()}
        for expression, text in reversed(draft.call.answer.offers.items()) if draft.call.answer else ():
            if text not in sent or expression.startswith("input:"):
                self.answered.setdefault(text, []).insert(0, (draft, expression))
        self.earlier.append(draft)

    @property
    def logged_in(self) -> bool:
        return self.login in self.earlier

    def _keep(self, source: Draft, name: str, path: str) -> str:
        return keep(source, name, path, self.earlier)

    def _guess(self, source: Draft, name: str) -> str:
        fields = source.call.answer.fields if source.call.answer else {}
        return self._keep(source, name, path_of(name, fields) or GUESSES[kind_of(name)])

    def _link_value(self, draft: Draft, value: Value) -> str | None:
        """Returns the value's text with placeholders for what earlier answers gave, or None if they gave nothing."""
        if VARIABLE.search(value.text):
            return VARIABLE.sub(
                lambda found: self._link_variable(draft, value, found[0], found[1]), value.text
            )
        if not may_come_from_answer(value) or value in draft.passwords or value.text in draft.call.creates:
            return None
        scheme = scheme_of(value)
        whole = value._replace(text=value.text.removeprefix(scheme))
        for find in (
            self._link_hidden_field,
            self._link_created_id,
            self._link_repeated_value,
            self._link_cookie_copy,
            self._link_csrf_token,
            self._link_by_convention,
        ):
            if kept := find(draft, whole):
                return scheme + kept
        within = TOKEN.sub(
            lambda found: self._link_repeated_value(draft, value._replace(text=found[0])) or found[0],
            value.text,
        )
        return within if within != value.text else None

    def _convert_json_type(self, draft: Draft, value: Value, new: str | None) -> str | None:
        """Converts a kept value between text and number if the request's JSON has the other type."""
        whole = PLACEHOLDER.fullmatch(new or "") if draft.kind == "json" and value.where == "body" else None
        source = whole and next((one for one in self.earlier if whole[1] in one.keep), None)
        if not (whole and source) or ":" in (path := source.keep[whole[1]]) or path in GUESSES.values():
            return new
        answer, kept = source.call.answer, f"({path})" if "|" in path else path
        if answer and path in answer.offers:
            is_number = path in answer.numbers
        else:  # a paste fills its variables in as text
            example = answer.fields.get(path, "0") if answer else "0"
            is_given = path in source.call.gives.values() and kind_of(whole[1]) == "id"
            is_number = not value.is_text or (is_given and example.isdecimal())
        if is_number != value.is_text:
            return new
        if is_number:
            return self._keep(source, f"{whole[1]}_text", f"{kept} && to_string({path})")
        return self._keep(source, f"{whole[1]}_number", f"to_number({path})")

    def _link_hidden_field(self, draft: Draft, value: Value) -> str | None:
        """Returns a placeholder for a form's hidden field, unless it is a plain word such as `patch`."""
        expression, text = f"input:{value.name}", value.text
        source = next((one for one, kept in self.answered.get(text, ()) if kept == expression), None)
        is_made = re.search(r"\d", text) or re.fullmatch(r"[\w+/=-]{12,}", text) or is_random(text)
        if (
            source
            and not TOKEN_AS_NAME.fullmatch(value.name)
            and (is_made or is_secret_field(value.name) or CSRF.search(value.name))
        ):
            return self._keep(source, value.name, expression)
        return None

    def _link_created_id(self, draft: Draft, value: Value) -> str | None:
        """Returns a placeholder for the id of what an earlier request created. A short id needs matching names."""
        found = []
        for source, expression in self.answered.get(value.text, ()):
            is_url, is_link = expression.startswith("url:"), expression.startswith("regex:")
            name = "id" if is_url or is_link else field_name(expression)
            expression = _own_entry(source, expression)
            if is_link or expression.endswith("| [0]"):
                is_made = not is_random(value.text)
            else:
                is_made = source.writes and (source is not self.login if is_url else "[" not in expression)
            is_below = (
                value.where == "path"
                and source.resource.endswith(f"/{value.name}")
                and looks_like_id(value.text)
            )
            if not (is_made and (_is_id(name) or is_below)):
                continue
            words = re.sub(r"[\W_]|ids?\b", "", marking.singular(value.name).lower())
            agrees = value.name == name or bool(
                words and words in re.sub(r"[\W_]", "", f"{source.resource}{expression}".lower())
            )
            may_be_id = value.where == "path" or _is_id(value.name)
            is_plain = is_url and not looks_like_id(value.text)
            if may_be_id and not is_plain and (agrees or (len(value.text) > 1 and value not in self.sent)):
                found.append(
                    (not (agrees and _is_id(name)), is_link, expression.count("."), source, name, expression)
                )
        if not found:
            return None
        *_, source, name, expression = min(found, key=lambda one: (*one[:2], one[2] > 1))
        return self._keep(source, name, expression)

    def _link_repeated_value(self, draft: Draft, value: Value) -> str | None:
        """Returns a placeholder if the value is a token or a version from an earlier answer, or else None."""
        text, found = value.text, []
        for source, expression in self.answered.get(text, ()):
            kind, _, rest = expression.partition(":")
            is_json = kind not in ("input", "meta", "header", "cookie", "url", "regex")
            name = field_name(expression) if is_json else value.name if kind in ("url", "regex") else rest
            is_secret = is_secret_field(name) or is_secret_field(value.name) or CSRF.search(value.name)
            is_token = len(text) >= LONG and " " not in text and (is_secret or value.where == "header")
            is_version = (
                draft.writes
                and re.search(r"\d", text)
                and (
                    (is_json and name == value.name and "[" not in expression and value not in self.sent)
                    or (kind == "header" and value.name.lower().startswith("if-"))
                )
            )
            if is_random(text) or is_token or is_version:
                is_listed = is_json and "[" in expression
                is_id = value.where == "path" and kind in ("url", "regex")
                found.append((kind == "regex" or is_listed, source, "id" if is_id else name, expression))
        if not found:
            return None
        _, source, name, expression = min(found, key=lambda one: one[0])
        return self._keep(source, name, _own_entry(source, expression))

    def _link_cookie_copy(self, draft: Draft, value: Value) -> str | None:
        """Returns a placeholder for a value that a script copied from a cookie."""
        if not (self.earlier and self.login and (is_random(value.text) or CSRF.search(value.name))):
            return None
        cookies = cookie_values(draft.call.header("cookie"))
        name = next((name for name, text in cookies.items() if value.text in (text, unquote(text))), None)
        return name and self._keep(self.earlier[-1], "csrf" if CSRF.search(name) else name, f"cookie:{name}")

    def _link_csrf_token(self, draft: Draft, value: Value) -> str | None:
        """Returns a placeholder for a CSRF token, whose source is a guess if the answers were not recorded."""
        if not CSRF.search(value.name) or not self.earlier or value.where == "path":
            return None
        pages = [other for other in self.earlier if other.call.method == "GET"]
        if value.where == "body" and pages:
            return self._keep(pages[-1], "csrf", f"input:{value.name}")
        cookies = [name for name in cookie_values(draft.call.header("cookie")) if CSRF.search(name)]
        if value.where != "header" or (cookies and not self.login):
            return None
        usual = "csrftoken" if value.name.lower() == "x-csrftoken" else "XSRF-TOKEN"
        return self._keep(self.earlier[-1], "csrf", f"cookie:{next(iter(cookies), usual)}")

    def _link_by_convention(self, draft: Draft, value: Value) -> str | None:
        """Guesses where a value came from: a token from the login, the id in `/orders/17` from a POST."""
        text, login = value.text, self.login
        if value.where == "header" and _LOGIN_HEADER.fullmatch(value.name) and " " not in text:
            own = login and (draft.service, draft.to) in ((login.service, login.to), ("", ""))
            has_none = login and login.call.answer and not path_of("token", login.call.answer.fields)
            is_recorded = self.paste.kind == "har"
            return (
                self._guess(login, "token")
                if login and own and self.logged_in and not (has_none and is_recorded)
                else None
            )
        if self.paste.kind == "openapi" and value.where != "path" and (maker := self._find_creator(value)):
            return self._guess(maker, "id")
        if self.paste.kind == "har" or not (_ID.fullmatch(text) or is_random(text)):
            return None
        if (maker := self._find_creator(value)) and not (maker.call.answer and maker.call.answer.fields):
            self.ids[text] = self._guess(maker, "id")
            return self.ids[text]
        return self.ids.get(text) if len(text) > 1 and (value.where == "path" or _is_id(value.name)) else None

    def _find_creator(self, value: Value) -> Draft | None:
        """Returns the request that created what a part of the path names, or a field such as `order_id`."""
        is_documented = self.paste.kind == "openapi"
        posts = (
            draft
            for draft in reversed(self.earlier)
            if draft.call.method == "POST" or (is_documented and draft.call.adds_to_collection)
        )
        if value.where == "path":
            return next(
                (one for one in posts if value.name and one.resource.endswith(f"/{value.name}")), None
            )
        noun = re.fullmatch(r"(.+?)[_-]?id", value.name.lower())
        return next(
            (one for one in posts if noun and marking.noun(one) == noun[1] and one is not self.login), None
        )

    def _link_variable(self, draft: Draft, value: Value, written: str, name: str) -> str:
        if written in _UNIQUE_NAMES:
            return "{uuid}"
        if name in self.variables:
            return self.variables[name]
        if value.where == "path" and (maker := self._find_creator(value)):
            return self._guess(maker, name.lower())
        if draft.call.examples.get(name, FILLER) != FILLER:
            if self.paste.kind == "openapi":
                advice = "Also select the operation that creates it, or enter a real value."
                self.paste.note(
                    draft.call.place, f"Its {name} is the example {draft.call.examples[name]}. {advice}"
                )
            return draft.call.examples[name]
        if kind_of(name) == "token" and value.where != "path" and self.login and self.logged_in:
            return self._guess(self.login, "token")
        made = [other for other in self.earlier if other.call.changes_data and other is not self.login]
        if name.lower().endswith("id") and made and name not in draft.call.examples:
            return self._guess(made[-1], name.lower())
        name = re.sub(r"\W", "_", name).lower()
        self.missing.append(name)
        self.paste.note(draft.call.place, Reason(f"Replace {{{name}}} with its value.", Cause.BLANK, name))
        return f"{{{name}}}"

    def _drop_cookies(self, draft: Draft) -> None:
        """Removes the recorded cookies that the service sets anew. Without a login, the others stay as the session."""
        given = {name for other in self.earlier if other.call.answer for name in other.call.answer.cookies}
        for name in [name for name in draft.headers if name.lower() == "cookie"]:
            sent = draft.headers[name].split("; ")
            pairs = [pair for pair in sent if pair.partition("=")[0] not in given]
            if typed := [pair for pair in sent if any(f"{{{own}}}" in pair for own in BUILT_IN)]:
                draft.headers[name] = "; ".join(typed if self.login else dict.fromkeys([*pairs, *typed]))
            elif pairs and not self.login:
                draft.headers[name] = "; ".join(pairs)
                self.paste.note(
                    draft.call.place,
                    "The cookies are sent as recorded. They may expire, so add the login request too.",
                )
            else:
                del draft.headers[name]
                self.paste.note(draft.call.place, "The cookies are left out: each virtual user gets its own.")

    def _add_token(self, draft: Draft) -> None:
        """Adds the login's token as the header Authorization, which Chrome removes from its HAR files."""
        login = self.login
        if (
            self.paste.kind != "har"
            or not login
            or not login.call.answer
            or not self.logged_in
            or draft.to
            or draft.service
        ):
            return
        path = path_of("token", login.call.answer.fields)
        is_sent = path in login.call.answer.offers or any(map(_LOGIN_HEADER.fullmatch, draft.headers))
        if path and not is_sent and not CSRF.search(path):
            draft.headers["Authorization"] = f"Bearer {self._guess(login, 'token')}"
            self.paste.note(
                draft.call.place, "An Authorization header was added, with the token from the login."
            )


def _own_entry(source: Draft, expression: str) -> str:
    """Rewrites `items[3].id` to pick the entry with what the user typed, since other passes add theirs."""
    answer, entry = source.call.answer, re.fullmatch(r"([\w.]*)(\[\d+\])\.([\w.]+)", expression)
    if not (answer and entry):
        return expression
    for path, text in answer.fields.items():
        if text in answer.shows and path.startswith(f"{entry[1]}{entry[2]}.") and "'" not in text:
            return f"{entry[1]}[?{path.removeprefix(f'{entry[1]}{entry[2]}.')}=='{text}'].{entry[3]} | [0]"
    return expression
