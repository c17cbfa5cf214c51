"""Masks the string literals that source code gives to a secret in ways that no log does.

The text may begin inside a comment or a string, so each form is found on its own, and no language is parsed.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from engine.secrets.masking import MASK
from engine.secrets.names import is_key, is_secret_in_code
from engine.secrets.shapes import MAX_NAME

Span = tuple[int, int]

MAX_EXPRESSION = 1000  # characters
_STRING = (
    r"(?:(?<!\w)[bru]{1,2})?(?:"
    r"""(?P<long>"{3}|'{3}|`)(?P<lines>(?s:.){,1000}?)(?P=long)"""
    r"""|(?P<quote>["'])(?P<line>(?:\\.|(?!(?P=quote))[^\\\n])*)(?P=quote))"""
)
_LITERAL = re.compile(_STRING)
_TOKEN = re.compile(rf"{_STRING}|[(\[{{]|[)\]}}]|[,;\n]")
_NAME = re.compile(r"(?<![\w.-])[\w.-]++")
_GIVEN = re.compile(
    r"""["'\]]{,2}(?:
        (?:[:\ ](?!or\b|\|\|\ )[\w.<>\[\]|?\ ]{,40}?)?(?:\|\||\?\?|[:!])?={1,3}>?   # with a type, or in a comparison
      | \ ?:(?!:|\s++(?:\"{3}|'{3}))                                   # in a mapping, and no docstring
    )\s{,80}+""",
    re.VERBOSE,
)
_DEFAULT = re.compile(
    r"""["'\])]{,4}\s{,80}+(?:\|\||\?\?|\?:|or\b|\.(?:orElse|or|getOrElse)\(|\.presence\ \|\||\{(?=\ ?["']))\s{,80}+"""
)
_ALTERNATIVE = re.compile(r"(?:\|\||\?\??|\s:|\?:|\bor|\belse|\.orElse\()\s*+$")
_JOINED = re.compile(r"\s{,80}+[+.\\]?\s{,80}+")
_WRAPPER = re.compile(r"\(\s{,80}+|(?:new )?(?:Secret\w{,9}|\[\]byte|bytes|Buffer\.from|String|Some)\(")
_KEYWORD = re.compile(r"\s*+(?:(\w++)\s?(?:=(?![=>])|:(?!:))\s*+)?")
_DEFAULT_KEYWORDS = ("default", "defaultValue", "default_value", "fallback")
_CALL = re.compile(r"(?:[\w$]++(?:\(\))?(?:\.|->|::)){,5}(\w++)\(")
_READS_SETTING = re.compile(r"(?i)env|config|setting|propert|default|^(?:get|fetch|field|str)$")
_NAMING_ARGUMENT = re.compile(  # Go's flag.StringVar has a pointer before it
    r"""\s*+(?:&[\w.]++,\s*+)?(?P<quote>["'])(?P<name>[\w.-]{1,80})["']\s*+,"""
)
_GO_VARIABLE = re.compile(r'\s*+os\.Getenv\("(\w{1,80})"\)')
_PLACEHOLDER = re.compile(r"\$\{([\w.-]{1,80}):-?([^{}\n]{1,200})\}")  # of Spring and of shells
_WORD = re.compile(r"""(?<=["'`])[\w+/-]{16,}+={,2}(?=["'`])""")
# Calls whose arguments after the first are a login or a key
_LOGIN = re.compile(
    r"(?i:log_?[io]n|sign_?in|(?<![a-z])auth|authenticate|(?:basic|digest|ntlm|plain|proxy|md5)_?auth(?:entication)?"
    r"|credentials(?:\.(?:basic|create|of))?|jwt\.(?:sign|verify|encode|decode))$"
    r"|(?:PasswordAuthentication(?:Token)?|UserPassword|getConnection|PDO|mysqli(?:_connect)?|simple_bind_s"
    r"|NewStaticCredentials\w*|NewStaticV4|createHmac)$"
)
_TAKES_KEY = re.compile(r"(?:\.auth|hmac\.new|Fernet|Stripe|SecretKeySpec|HMAC\d{3}|hmacShaKeyFor)$")  # first
_OPENING = re.compile(r"""\(|["']?\s?(?:=>?|:)\s?[(\[]| (?=["'])""")  # of arguments, of a pair, or as in Ruby


class _Argument(NamedTuple):
    keyword: str
    start: int


def masked_literals(code: str) -> str:
    """Returns the source code with its secret string literals masked, in as many lines. A `Masker` finds the other
    secrets.
    """
    parts, done = [], 0
    for start, end in sorted(_secret_spans(code)):
        if done <= start < end:
            parts += [code[done:start], re.sub(r"\S.*", MASK, code[start:end])]
            done = end
    return "".join(parts) + code[done:]


def _secret_spans(code: str) -> Iterator[Span]:
    for found in _NAME.finditer(code):
        name, end = found[0][-MAX_NAME:], found.end()
        yield from _secret_values_of(code, name, _value_spans(code, end))
        yield from _login_spans(code, name, end)
        if code.startswith("(", end):
            yield from _secret_defaults(code, name, end + 1)
    for found in _PLACEHOLDER.finditer(code):
        yield from _secret_values_of(code, found[1], iter([found.span(2)]))
    for found in _WORD.finditer(code):
        before = code[max(0, found.start() - MAX_NAME) : found.start()].rpartition("\n")[2]
        is_class = sum(map(len, re.findall("[A-Z][a-z]{2,}", found[0]))) > len(found[0]) / 2
        if not is_class and is_key("".join(_NAME.findall(before)[-1:]), found[0]):
            yield found.span()


def _secret_values_of(code: str, name: str, values: Iterator[Span]) -> Iterator[Span]:
    if is_secret_in_code(name):
        yield from (span for span in values if is_secret_in_code(name, code[slice(*span)]))


def _value_spans(code: str, end: int) -> Iterator[Span]:
    """Yields the literals that the name before `end` is given, compared with, or replaced by if it is empty."""
    if given := _GIVEN.match(code, end) or _DEFAULT.match(code, end):
        yield from _expression_spans(code, given.end())
    elif code.startswith("(", end):  # a setter
        yield from _literal_spans(code, end + 1)


def _expression_spans(code: str, start: int) -> Iterator[Span]:
    """Yields the literals that may be an expression's value: not the name of a variable that it reads, nor an address
    that it calls.
    """
    yield from _literal_spans(code, start)
    if (call := _CALL.match(code, start)) and _READS_SETTING.search(call[1]):
        yield from _default_spans(code, _split_arguments(code, call.end()))
    for token in _top_level_tokens(code, start):
        if token[0] in ",;\n":
            return
        if _ALTERNATIVE.search(code, max(start, token.start() - 20), token.start()):
            yield from _literal_spans(code, token.start())


def _secret_defaults(code: str, callee: str, start: int) -> Iterator[Span]:
    """Yields the default values of a call whose first argument names a secret, as in `getenv("PASSWORD", "…")`."""
    if named := _NAMING_ARGUMENT.match(code, start):
        yield from _secret_values_of(
            code, named["name"], _default_spans(code, _split_arguments(code, named.start("quote")))
        )
    elif callee == "cmp.Or" and (named := _GO_VARIABLE.match(code, start)):
        yield from _secret_values_of(code, named[1], _default_spans(code, _split_arguments(code, start)))


def _default_spans(code: str, arguments: Iterator[_Argument]) -> Iterator[Span]:
    """Yields the literals of a call's default value: its second argument, or one such as `default=`."""
    for place, argument in enumerate(arguments):
        is_second = place == 1 and not argument.keyword and not code.startswith("-", argument.start + 1)
        if is_second or argument.keyword in _DEFAULT_KEYWORDS:
            yield from (
                _expression_spans(code, argument.start) if place else _literal_spans(code, argument.start)
            )


def _login_spans(code: str, name: str, end: int) -> Iterator[Span]:
    """Yields the passwords and keys that are passed as literals to a call such as `login(…)`."""
    if (_LOGIN.search(name) or _TAKES_KEY.search(name)) and (opening := _OPENING.match(code, end)):
        ends = ";\n" if opening[0] == " " else ";"
        given = [argument for argument in _split_arguments(code, opening.end(), ends) if not argument.keyword]
        is_first = _TAKES_KEY.search(name) and not (name.endswith("auth") and given[1:])
        for argument in given[:1] if is_first else given[1:]:
            yield from _literal_spans(code, argument.start)


def _literal_spans(code: str, start: int) -> Iterator[Span]:
    """Yields the span of the string literal at `start`, and of those that are joined to it."""
    limit = start + MAX_EXPRESSION
    if wrapper := _WRAPPER.match(code, start):
        start = wrapper.end()
    while start < limit and (found := _LITERAL.match(code, start)):
        yield found.span("lines" if found["long"] else "line")
        start = joined.end() if (joined := _JOINED.match(code, found.end())) else limit


def _split_arguments(code: str, start: int, ends: str = ";") -> Iterator[_Argument]:
    starts = [start]
    for token in _top_level_tokens(code, start):
        if token[0] in ends:
            break
        if token[0] == ",":
            starts.append(token.end())
    for found in filter(None, (_KEYWORD.match(code, each) for each in starts)):
        yield _Argument(found[1] or "", found.end())


def _top_level_tokens(code: str, start: int) -> Iterator[re.Match[str]]:
    """Yields the literals and separators outside brackets, until a bracket from before `start` closes."""
    depth = 0
    for token in _TOKEN.finditer(code, start, start + MAX_EXPRESSION):
        if token[0] in "([{":
            depth += 1
        elif token[0] in ")]}":
            depth -= 1
            if depth < 0:
                return
        elif not depth:
            yield token
