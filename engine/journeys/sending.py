"""Sends one request of a journey for a virtual user, follows its redirects, and checks the answer."""

import asyncio
import secrets
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import unquote, urljoin

import orjson
from jmespath.parser import ParsedResult

from engine.errors import Refused
from engine.journeys import GRPC, MARKS, Request, _typed_cookies, keeping, templates
from engine.journeys._login_form import LoginForm, sends_password
from engine.journeys._redirects import Destination
from engine.journeys.answers import refusals, signs
from engine.journeys.content import file_bodies, html_pages
from engine.journeys.expiry import REDIRECTS, Expiry, may_end_at_login, names_login
from engine.journeys.masking import mask_text
from engine.journeys.passes import rate_limits
from engine.journeys.passes.brakes import Brakes
from engine.journeys.passes.trails import TRAIL, Trail, header_secrets
from engine.journeys.patience import Patience
from engine.journeys.sites import LOOPBACK, Endpoint, Site, Sites, split_url
from engine.journeys.templates import Template, Values
from engine.records.causes import Cause, Reason, with_same_cause
from engine.records.samples import Status
from engine.runtime import extras
from engine.runtime.clock import now_ns
from engine.secrets import is_secret_field, is_secret_header
from engine.wire import NotConnected, Overload, WireError, expected
from engine.wire.cookies import Cookies
from engine.wire.errors import quoted_bodies, statuses
from engine.wire.http import is_canceled
from engine.wire.http_body import Response
from engine.wire.names import ascii_path
from engine.wire.words import MIN_SECRET

if TYPE_CHECKING:
    from engine.journeys.grpc_requests import Method

MAX_REDIRECTS = 20  # as in browsers
MAX_WHY = 500  # characters
USUAL_HEADERS = {"User-Agent": "chaosboard", "Accept": "*/*"}
_USUAL_LINES = "".join(f"{name}: {value}\r\n" for name, value in USUAL_HEADERS.items()).encode()
_COMPUTED = ("host", "cookie", "content-length", "transfer-encoding")
_OF_BODY = ("content-type", "content-encoding", "content-language", "content-location")


class Failure(Exception):
    """A request without a good answer. The text has no secrets."""

    def __init__(self, why: str, status: Status = Status.BAD, retry_after: float = 0.0) -> None:
        super().__init__(why)
        self.retry_after = retry_after  # seconds
        self.status = status


class AtLoginPage(Failure):
    """The answer has a good status, but is the login page."""

    def __init__(self, answer: Response, quoting: Callable[[str], str] = str) -> None:
        is_redirected = answer.redirects or answer.status in REDIRECTS
        why = "redirected to the login page" if is_redirected else "the response is the login page"
        super().__init__(quoting(Reason(why, Cause.LOGGED_OUT)))


@dataclass(eq=False, slots=True)
class User:
    """A virtual user. It stays with one node while that node accepts connections."""

    number: int
    values: dict[str, Any] = field(default_factory=dict)  # that its setup kept
    cookies: Cookies | None = None
    cookie: str = ""  # the header Cookie for its latest request
    logins: int = 0  # how often its setup succeeded
    logged_in: bool = False
    login: "asyncio.Task[None] | None" = None  # that is under way
    is_visitor: bool = False  # it performs the setup for another user


class Sent(NamedTuple):
    """A request as it went to the server. `answer` is None where none came."""

    request: Request
    endpoint: Endpoint
    data: bytes
    answer: Response | None
    values: Values  # of its pass


@dataclass(frozen=True)
class Context:
    """What the requests of one journey share. `listener` is told of each request that was sent."""

    sites: Sites
    service: str
    timeout: float
    patience: Patience = field(default_factory=Patience, kw_only=True)
    brakes: Brakes = field(default_factory=Brakes, kw_only=True)
    revealed: set[str] = field(default_factory=set)
    listener: Callable[[Sent], None] | None = None
    login_paths: frozenset[str] = frozenset()
    login_form: LoginForm = field(default_factory=LoginForm, kw_only=True)
    has_setup: bool = field(default=False, kw_only=True)
    on_secret: Callable[[str, User], None] | None = (
        None  # is told of each token and cookie that a user obtains
    )

    def secrets(self, user: User, values: Values) -> set[str]:
        """Returns the texts to mask for this user: the revealed secrets, what the login kept, and cookies."""
        kept = [value for name, value in values.items() if is_secret_field(name)]
        cookies = keeping.cookie_values(user.cookie).values()
        given = [*kept, *user.values.values(), *cookies, *map(unquote, cookies)]
        if trail := values.get(TRAIL):
            given += header_secrets(trail.request, trail.answer)
        texts = (str(value) for value in given if isinstance(value, str | int))
        return self.revealed | {text for text in texts if len(text) >= MIN_SECRET}


class Sender:
    """One request, prepared once. `known` are the names of its placeholders. Raises Refused.

    `logged_in` says that a setup comes before it. With `past_login`, an answer that ends at the login page fails.
    """

    def __init__(
        self,
        request: Request,
        known: Collection[str],
        context: Context,
        *,
        logged_in: bool = False,
        past_login: bool = False,
    ) -> None:
        self.request = request
        self.timeout = context.timeout
        self._expiry = Expiry(context.login_paths) if logged_in else None
        self._avoids_login = (logged_in or past_login) and not may_end_at_login(request)
        self._context = context
        self._known = known
        self._site = context.sites.of_service(request.service or context.service)
        whole = templates.PLACEHOLDER.fullmatch(request.url)
        self._link = whole[1] if whole else ""  # the name of a kept value that is the whole URL
        path = request.url.partition("#")[0]
        if "://" in path and not path.startswith("/"):
            origin, path = split_url(path)
            self._site = context.sites.of_origin(origin, request.ca, verify=request.verify)
        self._grpc = _grpc_method(path, request.descriptor_files) if request.method == GRPC else None
        self._path = self._template()
        self._path.add_text(path, templates.in_url, lambda text: ascii_path(text).encode())
        own = {name.lower(): value for name, value in request.headers.items()}
        self._boundary = f"chaosboard{secrets.token_hex(12)}"
        self._body = self._body_of(own.get("content-type", ""))
        self._host, self._cookie = (self._header(own.get(name)) for name in ("host", "cookie"))
        self._cookie_yields = context.has_setup and "cookie" not in own  # the connection's, to the login's
        self._origin = own.get("origin", "").startswith("/")  # a path stands for a page of the node
        self._referer = self._header(own["referer"]) if own.get("referer", "").startswith("/") else None
        self._headers = self._header_lines()
        self._bodiless_headers = self._header_lines(without=_OF_BODY)
        self.traces = "traceparent" not in {*own, *map(str.lower, self._site.connection.headers)}
        self._statuses = expected.statuses(request.status)
        self._follows = self._site.connection.redirects and self._statuses.isdisjoint(REDIRECTS)
        self._destination = Destination(request.redirects_to) if request.redirects_to else None
        self._good = self._statuses or range(200, 300 if self._follows else 400)
        self._condition = expected.condition(request.check)
        self._keepers = [(name, text, keeping.keeper(text)) for name, text in request.keep.items()]
        self.kept_secrets = {
            name
            for name, text in request.keep.items()
            if text.startswith("cookie:") or any(map(is_secret_field, (name, text)))
        }
        self._keeps_cookie = any(text.startswith("cookie:") for text in request.keep.values())

    def _template(self) -> Template:
        return Template(self._known, self._context.revealed)

    def _body_of(self, content_type: str) -> Template | None:
        request, body = self.request, self._template()
        if request.json is not None:
            body.add_json(request.json)
        elif request.form is not None:
            body.add_form(request.form)
        elif request.body is not None:
            body.add_body(request.body, content_type)
        elif request.multipart is not None:
            file_bodies.add_multipart(body, request.multipart, self._boundary)
        elif request.base64 is not None:
            body.add_bytes(file_bodies.decode_base64(request.base64))
        else:
            return None
        return body

    def _header(self, value: str | None) -> Template | None:
        if value is None:
            return None
        template = self._template()
        template.add_text(value, templates.in_header, _on_one_line)
        return template

    def _header_lines(self, without: Collection[str] = ()) -> Template:
        """Builds the template of the header lines. The request's own replace those of the service's connection."""
        request, lines = self.request, self._template()
        usual = dict(USUAL_HEADERS)
        if request.json is not None:
            usual["Content-Type"] = "application/json"
        elif request.form is not None:
            usual["Content-Type"] = "application/x-www-form-urlencoded"
        elif request.base64 is not None:
            usual["Content-Type"] = "application/octet-stream"
        elif request.multipart is not None and not without:
            lines.add_bytes(f"Content-Type: multipart/form-data; boundary={self._boundary}\r\n".encode())
            without = ("content-type",)
        inherited = {name.lower(): (name, value) for name, value in usual.items()}
        for name, value in self._site.connection.request_headers().items():
            inherited[name.lower()] = name, value
            if is_secret_header(name) or templates.has_secret(self._site.connection.headers.get(name, "")):
                self._context.revealed.add(value.rpartition(" ")[2])
        if self._site.connection.password and not self._site.connection.token:
            self._context.revealed.add(self._site.connection.login()[1])
        if self._cookie is None and "cookie" in inherited:
            self._cookie = self._template()
            self._cookie.add_bytes(templates.verbatim(inherited["cookie"][1]))
        replaced = {*_COMPUTED, *without, *map(str.lower, request.headers)}
        for name, value in (pair for key, pair in inherited.items() if key not in replaced):
            lines.add_bytes(templates.verbatim(f"{name}: {value}\r\n"))
        for name, value in request.headers.items():
            is_path = name.lower() in ("origin", "referer") and value.startswith("/")
            if name.lower() not in (*_COMPUTED, *without) and not is_path:
                lines.add_bytes(f"{name}: ".encode())
                lines.add_text(value, templates.in_header, _on_one_line)
                lines.add_bytes(b"\r\n")
        return lines

    def accepts(self, status: int) -> bool:
        return status in self._good

    def lacks_login(self, answer: Response) -> bool:
        """Returns whether the answer is a 401, or refuses a request that was served before: see `Expiry`."""
        if answer.status < 300:
            return False
        if answer.status == 401:
            return not self.accepts(401)
        return bool(self._expiry and self._expiry.is_shown_by(answer, accepted=self.accepts(answer.status)))

    async def send(self, user: User, values: Values, link: str = "") -> Response:
        """Sends the request, and returns the answer after all redirects. `link` replaces its URL. Raises Failure."""
        site, method, timeout = self._site, self.request.method, self.timeout
        if trail := values.get(TRAIL):
            trail.origin, trail.request, trail.answer = None, b"", None
        path = self._path.render(values)
        body = self._body.render(values) if self._body else b""
        try:
            if link or self._link:
                base = b"/" if self._link else path
                site, path = self._resolve(site, base, link or templates.as_text(values[self._link]))
            asked = path
            with self._context.patience.timeout(timeout):
                answers = [answer := await self._exchange(site, method, path, body, user, values)]
                while answer.status in REDIRECTS and answer.location and self._follows:
                    if self.lacks_login(answer):  # the login page itself would answer 200
                        break
                    if len(answers) > MAX_REDIRECTS:
                        raise Failure(f"more than {MAX_REDIRECTS} redirects")
                    before, (site, path) = site, self._resolve(site, path, answer.location)
                    if (answer.status == 303 and method != "HEAD") or (
                        answer.status < 303 and method == "POST"
                    ):
                        method, body = "GET", b""
                    elif body and site is not before:
                        raise Failure(f"status {answer.status}: the body is not sent on to {site.name}")
                    answers.append(
                        answer := await self._exchange(site, method, path, body, user, values, answers)
                    )
        except TimeoutError:
            raise Failure(f"no answer within {timeout:g} s", Status.TIMEOUT) from None
        except WireError as error:
            if is_canceled():  # by the caller: the timeout above has taken its own request back
                raise asyncio.CancelledError from None
            raise Failure(
                str(error), Status.OVERLOAD if isinstance(error, Overload) else Status.CONNECTION
            ) from None
        answer.redirects = answers[:-1]
        if self._expiry and self.lacks_login(answer):
            if method != self.request.method and self.request.changes_data:  # it may have had its effect
                user.logged_in = False
                raise Failure(Reason("the login has expired after a redirect", Cause.LOGGED_OUT))
        elif answer.status in self._good:
            if self._avoids_login and self._is_login_page(answer, asked.decode(), path.decode()):
                user.logged_in = False
                raise AtLoginPage(answer, lambda why: self._add_server_message(why, answer, user, values))
            if self._expiry:
                self._expiry.note_good_answer(answers)
        if self._keeps_cookie:
            user.cookie = _cookies_for(user, site, path)
        return answer

    def _is_login_page(self, answer: Response, asked: str, shown: str) -> bool:
        if answer.status in REDIRECTS:
            return names_login(answer.location)
        form = self._context.login_form
        if answer.redirects and self.request is not form.login and names_login(shown):
            return True
        has_own_test = self.request.contains and not answer.redirects
        return not has_own_test and form.is_in(answer, asked, shown)

    def _resolve(self, site: Site, path: bytes, link: str) -> tuple[Site, bytes]:
        """Returns the site and the path to which a link on the page at `path` leads."""
        endpoint, request = site.endpoints[0], self.request
        try:
            origin, to = split_url(
                urljoin(f"{endpoint.origin.scheme}://{endpoint.authority}{path.decode()}", link)
            )
            if not site.has(origin):
                site = self._context.sites.of_origin(origin, request.ca, verify=request.verify)
        except ValueError:
            raise Failure("the response points to an address that is not a web page") from None
        except Refused as error:
            raise Failure(error.message) from None
        return site, ascii_path(to).encode()

    async def _exchange(
        self,
        site: Site,
        method: str,
        path: bytes,
        body: bytes,
        user: User,
        values: Values,
        redirects: Sequence[Response] = (),
    ) -> Response:
        """Sends one HTTP request with the user's cookies, and returns its answer.

        Another node is tried only if nothing was sent. Only the request's own site gets its headers.
        """
        own = site is self._site
        headers = self._headers if method == self.request.method else self._bodiless_headers
        rest = headers.render(values) if own else _USUAL_LINES
        trail: Trail | None = values.get(TRAIL)
        if trail and own and self.traces:
            rest += trail.traceparent()
        user.cookie = _cookies_for(user, site, path) if user.cookies else ""
        cookies = user.cookie.encode(errors="surrogateescape")
        if own and self._cookie:
            typed = self._cookie.render(values)
            cookies = _typed_cookies.merge_cookies(typed, cookies, redirects, yields=self._cookie_yields)
        if cookies:
            rest += b"Cookie: %b\r\n" % cookies
        if body or method in ("POST", "PUT", "PATCH"):
            rest += b"Content-Length: %d\r\n" % len(body)
        endpoints, tried, logins = site.endpoints, 0, user.logins
        while True:
            endpoint = endpoints[(user.number + tried) % len(endpoints)]
            host = b"Host: %b\r\n" % self._host.render(values) if own and self._host else endpoint.host_line
            if own and (self._origin or self._referer):
                host += self._page_lines(endpoint, host, values)
            data = b"%b %b HTTP/1.1\r\n%b%b\r\n%b" % (method.encode(), path, host, rest, body)
            brake = self._context.brakes.at(endpoint.origin, self._context.timeout)
            turn = await brake.turn()
            answer, sent = None, now_ns()
            try:
                if self._grpc:
                    answer = await brake.send(turn, self._call_grpc(endpoint, data, user, values))
                else:
                    is_calm = self._context.sites.is_calm
                    request = endpoint.pool.browse(data, is_calm=is_calm, head=method == "HEAD")
                    answer = await brake.send(turn, request)
            except NotConnected:
                if (tried := tried + 1) >= len(endpoints) or is_canceled():
                    raise
                continue
            finally:
                if trail:
                    trail.origin, trail.request, trail.answer = endpoint.origin, data, answer
                    trail.sent = sent
                if self._context.listener:
                    self._context.listener(Sent(self.request, endpoint, data, answer, values))
            if answer.cookies and self._context.on_secret:
                for secret in header_secrets(b"", answer):
                    self._context.on_secret(secret, user)
            if answer.cookies and user.logins == logins:  # a late answer must not bring the old session back
                user.cookies = user.cookies or Cookies()
                page, is_service = path.partition(b"?")[0].decode(), site.name in self._context.sites.services
                user.cookies.keep(site.cookie_host, page, answer.cookies, any_domain=is_service)
            return answer

    async def _call_grpc(self, endpoint: Endpoint, data: bytes, user: User, values: Values) -> Response:
        from engine.journeys.grpc_requests import Unfit

        assert self._grpc
        head, _, body = data.partition(b"\r\n\r\n")
        host = self._host.render(values).decode(errors="replace") if self._host else ""
        try:
            return await self._grpc.call(self._site.channel(endpoint), keeping.headers(head), body, host)
        except Unfit as why:
            raise Failure(mask_text(str(why), self._context.secrets(user, values))[:MAX_WHY]) from None

    def _page_lines(self, endpoint: Endpoint, host_line: bytes, values: Values) -> bytes:
        """Returns Origin and Referer as from a page of that host, since CSRF checks compare them with Host."""
        origin = b"%b://%b" % (endpoint.origin.scheme.encode(), host_line.removeprefix(b"Host:").strip())
        lines = b"Origin: %b\r\n" % origin if self._origin else b""
        return lines + (
            b"Referer: %b%b\r\n" % (origin, self._referer.render(values)) if self._referer else b""
        )

    def check(self, answer: Response, user: User, values: dict[str, Any]) -> None:
        """Raises Failure unless the answer meets the request's conditions. Adds its `keep` values to `values`."""
        request, quotable = self.request, self._context.sites.quotable
        if answer.status not in self._good:
            words = refusals.message_for_status(answer, self._context.secrets(user, values))
            cause = statuses.cause(answer.status, words)
            words = words if quotable else statuses.telling_words(words)
            raise Failure(
                Reason(quoted_bodies.wrong_status(answer.status, words, ", ".join(request.status)), cause),
                retry_after=rate_limits.retry_after(answer) if cause is Cause.RATE_LIMIT else 0.0,
            )
        if self.lacks_login(answer):
            raise Failure(Reason("redirected to the login page", Cause.LOGGED_OUT))
        if self._destination and (why := self._destination.why_not(answer, request.url, quotable=quotable)):
            why = with_same_cause(why, mask_text(why, self._context.secrets(user, values)))
            raise Failure(self._add_server_message(why, answer, user, values))
        if request.contains and templates.fill_placeholders(request.contains, values) not in answer.text:
            why = Reason(f"the response does not contain {request.contains!r}", Cause.MISSING_TEXT)
            raise Failure(self._add_server_message(why, answer, user, values))
        condition = self._condition
        if "{mark" in request.check:
            condition = expected.condition(_with_marks(request.check, values))
        if condition and (why := _why_check_failed(request.check, condition, answer, quotable)):
            why = Reason(mask_text(why, self._context.secrets(user, values))[:MAX_WHY], Cause.FAILED_CHECK)
            raise Failure(self._add_server_message(why, answer, user, values))
        for name, text, keeper in self._keepers:
            own = keeping.keeper(_with_marks(text, values)) if "{mark" in text else keeper
            values[name] = value = own(answer, user.cookie)
            if value is None:
                why = Reason(f"can't keep {name}: the response has no {text}", Cause.NOT_KEPT, name)
                raise Failure(self._add_server_message(why, answer, user, values))
            is_secret = user.is_visitor or name in self.kept_secrets
            if is_secret and self._context.on_secret and isinstance(value, str) and len(value) >= MIN_SECRET:
                self._context.on_secret(value, user)

    def _add_server_message(self, why: str, answer: Response, user: User, values: Values) -> str:
        if not self._context.sites.quotable:
            return why
        of_login = user.is_visitor or sends_password(self.request)
        return refusals.add_message(why, answer, self._context.secrets(user, values), of_login=of_login)


def _grpc_method(path: str, files: Sequence[str]) -> "Method":
    extras.need("grpc")
    from engine.journeys.grpc_requests import Method

    return Method(path, files)


def _why_check_failed(check: str, condition: ParsedResult, answer: Response, quotable: bool) -> str:
    if signs.PAGE_ERRORS not in check:
        return expected.why_not(check, condition, answer.body, quotable=quotable)
    errors = signs.messages(answer.text, html_pages.parse(answer) if html_pages.is_page(answer) else None)
    why = expected.why_not(check, condition, orjson.dumps({"page": {"errors": errors}}), quotable=quotable)
    if why and errors:
        return quoted_bodies.page_error(errors[0] if quotable else "")
    return why


def _with_marks(expression: str, values: Values) -> str:
    """Fills only the marks into an expression, since other values could change its meaning."""
    return templates.fill_placeholders(expression, {name: values[name] for name in MARKS if name in values})


def _on_one_line(text: str) -> bytes:
    if any(character in text for character in "\r\n\0"):
        raise Refused("A header has several lines, which can't be sent.", "Enter it as one line.")
    return templates.verbatim(text)


def _cookies_for(user: User, site: Site, path: bytes) -> str:
    """Returns the user's Cookie header for a path. As in browsers, loopback counts as secure."""
    if user.cookies is None:
        return ""
    secure = site.connection.tls or site.endpoints[0].origin.host in LOOPBACK
    return user.cookies.header(site.cookie_host, path.partition(b"?")[0].decode(), tls=secure)
