"""Finds secrets whose values are unknown, by their own form or by the name before them.

The text is untrusted. To keep the time linear, each repetition is bounded, possessive, or last in its pattern.
Groups are never possessive, because early releases of Python 3.11 match those wrongly.
"""

import re
from collections.abc import Iterator
from functools import cache, lru_cache

from engine.secrets.names import ENDS_SECRET, HINT, PASSWORD, is_secret, snake_case

CARD_ISSUER = re.compile(r"4|5[1-5]|2[2-7]|35|6011|65")  # how numbers of 16 digits begin
MAX_NAME = 80  # characters at the end of a name that decide whether it is secret

# Secrets with a form of their own. A pattern runs only if the text, in lower case, has one of its hints.
# Group 1 is the secret.
_PREFIXES = (
    "ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ glpat- glsa_ xoxb- xoxp- xoxa- xoxs- xapp- sk_live_ sk_test_ rk_live_ "
    "rk_test_ whsec_ sk- npm_ pypi- hf_ dop_v1_ dckr_pat_ shpat_ hvs. ya29. SG. AIza GOCSPX- "
    "gldt- glrt- glptt- xoxe- xoxr- shpss_ shpca_ sq0atp- sq0csp- lin_api_ sbp_ gsk_ xai- pplx- hvb. sntrys_ sntryu_ "
    "glc_ PMAK- xkeysib- ATATT tskey- rubygems_ AGE-SECRET-KEY-"
)
_FORMS = {
    "://": r"://[^\s:/\"'<>\[]{,128}+:(?!\d{1,5}[/?,\"'])((?:(?!://)[^\s\"<>]){1,2048})@(?=[\w\[/%])",
    "@": r"https?://([\w.~%-]{16,}+)@",
    "redis valkey nats": r"\b(?:(?:redis|valkey)[a-z+-]{,16}|nats)://([^\s:/@\"'<>]{1,256}+)@",
    ":\\": r":\\{1,3}/\\{1,3}/[^\s:/\"]{,128}+:([^\s\"@]{1,256}+)@",
    "%3a%2f%2f": r"(?i)%3a%2f%2f[\w.-]{,128}+%3a([\w.%~+-]{1,256})%40",
    "@tcp( @unix(": r"\w:([^\s:]{1,256})@(?:tcp|unix)\(",
    "jdbc:oracle": r"jdbc:oracle:\w{1,8}:\w{1,64}/(\S{1,128})@",
    "bearer": r"(?i:\bbearer)(?: |%20)(?![A-Za-z][a-z_]{,14}(?![\w~+/-]|\.\w))([\w.~+/%-]{6,}+=*+)",
    "basic": r"\bBasic (?![A-Za-z][a-z]*+\b)([A-Za-z0-9+/]{8,}+=*+)",
    "eyj": r"(?:(?<![\w-])|(?<=%\w\w)|(?<=\\n))(eyJ[\w-]{8,}+(?:\.[\w-]*+){1,4})",
    "private": r"(?s)-----BEGIN [A-Z0-9 ]{,20}PRIVATE KEY(?: BLOCK)?-----\s*+(.+?)(?:\n?-----END |\Z)",
    "akia asia": r"\b(A[KS]IA[A-Z0-9]{16})\b",
    "hooks": r"(?:hooks\.slack\.com/services|discord(?:app)?\.com/api/webhooks)/([\w/-]++)",
    "$2 $argon2 pbkdf2_": r"((?:\$2[aby]|\$argon2i?d?|pbkdf2_sha\d{1,3})\$[\w$./+=,]{20,}+)",
    "password identified": r"(?i)\b(?:password|identified (?:with \w{1,40} )?by)[ (]{1,4}E?'((?:[^'\n]|'')+)",
    "password secret token key": r"(?i)\b(?:password|secret|token|(?:api|access|secret) key)(?: is| was| provided)?:? "
    r"\\?[\"']?(?=\S{,40}?\d)(?=\S{,40}?[a-z])(?!cb[0-9a-f]{18})(\w[\w!#$%*+@^~-]{7,}+)(?![.:=/]\w)",
    "auth": r"(?:\bAUTH(?: default)? (?![A-Za-z][a-z]*+\b)|'auth',\s{1,9}args: \[ (?:'\w{1,64}', )?')([^\s']++)",
    "pdo->": r"PDO->__construct\('[^']{,200}+', '[^']{,64}+', '([^']++)",
    "curl": r"(?<!\S)(?:-u ?|--user[ =])['\"]?[^\s:]{,128}+:([^\s'\"]++)",
    "mysql mariadb": r"\b(?:mysql|mariadb)[\w-]{,8}+ [^\n]{,200}?(?<= )-p(\S++)",
    "-cli": r"\b(?:redis|valkey)-cli\b[^\n]{,200}? '?-a(?:',)? '?([^\s']++)",
    "requirepass masterauth primaryauth": r"\b(?:requirepass|masterauth|primaryauth) \"?([^\s\"]++)",
    # In a path, only a long run of letters and digits tells a token from the name of a package.
    _PREFIXES.lower(): r"(?<![\w.-])(?:(?<!/)|(?=[\w.-]{,40}?[A-Za-z0-9]{20}))"
    rf"((?:{'|'.join(map(re.escape, _PREFIXES.split()))})"
    r"(?![a-z_-]{,24}+\b)[\w-]{16,}+(?:\.[\w-]{16,}+)*)",
}
_PATTERNS = [(hint, pattern) for hints, pattern in _FORMS.items() for hint in hints.split()]
# A line of a PEM or OpenSSH key, which a log may give without the line that begins the key
_KEY_LINE = re.compile(r"(?m)(?<!\S)(?=[A-Za-z0-9+/]{64,76}+\r?$)(?=\S*[a-z])(?=\S*[A-Z])(?=\S*\d)\S++")
_CARD = re.compile(r"[2-6](?<![\w.-].)\d{3}([ -]?)(?:\d{4}\1\d{4}\1\d{4}|\d{6}\1\d{5})(?![\w-]|\.\d)")
_IS_PASSWORD = re.compile(rf"(?:{PASSWORD})$")

# The paths of webhooks, before their secret. Clients such as urllib3 log a path without its host.
_WEBHOOKS = (
    r"(?:services|workflows|triggers)/(?=[TE][A-Z0-9]{2,20}/[A-Z0-9]{3,20}/\w)",  # Slack
    r"api/(?:v\d{1,2}/)?webhooks/(?=\d{6,22}/[\w-]{12})",  # Discord
    r"IncomingWebhook/",  # Microsoft Teams
    r"bot(?=\d{5,16}(?::|%3A)[\w-]{12})",  # Telegram
    r"hooks/(?:catch|standard)/(?=\d{1,12}/)",  # Zapier
    r"with/key/",  # IFTTT
    r"integration/(?=\w{32}/enqueue)",  # PagerDuty
    # Mattermost, Rocket.Chat, Lark, Webex, n8n and others
    r"(?:web)?hooks?/(?:incoming/)?(?=[0-9a-f-]{36}|(?=[A-Za-z]{,40}\d)[A-Za-z0-9]{17,}+(?!\.\w))",
)
_WEBHOOK = rf"/(?:{'|'.join(_WEBHOOKS)})((?:\d{{5,16}}(?::|%3A))?[\w-]++(?:/[\w-]++){{,4}})".replace(
    "/", r"(?:\\{,3}/|%2F)"
)
_WEBHOOK_HINT = re.compile(r"hook|bot\d|(?:services|workflows|triggers|with|integration)[/\\%]")

# A name and what stands between it and its value
_QUOTE = r"(?:\\{,7}+[\"'`]|&quot;|&\#(?:x27|0?39|34);|%22)"
_COLOR = r"(?:\x1b\[[\d;]{,12}m){,3}"
_NAMED = re.compile(
    rf"""(?<![\w.-])(?P<name>[\w.-]++){_COLOR}(?:
        {_QUOTE},?\ ?{_QUOTE}?(?:value|content){_QUOTE}?[=:]\ ?                 # name="token" value="x"
      | (?P<closed>{_QUOTE}?(?:\]|%5D)?)(?P<sign>\ ?=>\s{{,40}}+|\ {{1,40}}+=\ |\ ?=(?!=)|%3[AD]|\ ?:(?!:)[\ \t]{{,40}}+)
      | (?P<pair>{_QUOTE},\ ?)(?=b?{_QUOTE})                                    # ("token", "x")
      | (?P<tag>(?:\ [\w:]{{1,40}}+=\\?"[^"<>]{{,200}}+"){{,4}}>(?:<!\[CDATA\[)?)      # <token>x
      | (?P<cell></t[dh]>\s{{,40}}+<td[^<>]{{,40}}+>(?:<pre>)?)                   # a table of a debug page
    ){_COLOR}|(?<![\w.-])(?P<flag>--?[a-z][\w.-]*+)\ (?!-)""",
    re.VERBOSE,
)
_OPENING = re.compile(rf"(?:[bu]|string\(\d{{1,9}}\) |(?:Secret\w{{,6}}|Some)\()?({_QUOTE})")
_LIST = re.compile(rf"\[([^\[\]{{\n]++)\](?!\w)|\((b?{_QUOTE}[^()\n]++)\)|\{{([^{{}}:=\n]++)\}}(?=;)")
_MASKED_ALREADY = ("[secret]", "[FILTERED]", "[REDACTED]")
_OBJECT = re.compile(r"\{([^{}]++)\}")
_SCHEME = re.compile(r"(?i)(?:basic|bearer|token|digest|negotiate|api-?key|aws4-hmac-sha256) ")
_BARE = re.compile(
    r"(?:(?![&;,](?:amp;)?[\w.%\[\]-]{1,64}+=|[,;)\]}'\"]{1,8}+(?:\s|$)|\\{1,7}[\"n]|,\\{,7}\"|[\"'][,>]|</)[^\s\x1b])+"
)
_TO_TAG = re.compile(r"\s*+([^<]++)")
_HEADER = re.compile(r"(?:=\"[^\"\n]*+\"|(?!\\{1,4}[rn\"]|(?<![;,]) [\w.-]{1,64}+[=:]\S)[^\r\n\"'])+")
_REST_OF_LINE = re.compile(r"[\w !#$%&*+?@^-]{1,100}+(?=\r?\n|\Z)")
_NO_VALUE = re.compile(
    r"(?i:null|none|nil|undefined|true|false|yes|no)(?![^\s,;)\]}])|[{\[](?:[\s\"'\\{}\]]|\w{1,64}[:=]|$)"
)
_EXPRESSION = re.compile(r"(?:await|new) |[A-Za-z_][\w.]{,80}+[(\[]")
_ATTRIBUTE = re.compile(
    r"(?:self|this|os|settings|config|request|process)\.[A-Za-z_]|\w{,20}Auth\(|<[\w.]{1,80} "
)
_BEFORE_HOST_OR_METHOD = ("://", ":in `", ":in '", "#")  # in a URL, or in a frame of Ruby
_PORT_OR_LINE = re.compile(r"\d{1,5}(?!\w)|//")
_ERROR = re.compile(
    r"(?:(?i:cannot|connection|context|could|dial|error|expired|failed|invalid|missing|must|not|required|this"
    r"|timeout|unable|unexpected)|i/o|EOF|ECONN[A-Z]{,9}|ETIMEDOUT|[\w.]{,80}(?:Error|Exception))(?![^\s:,.\"])"
)
_SENTENCE = re.compile(r"(?:[A-Za-z][a-z]{,11}|\d{3}):? (?![\w.-]{1,64}+=)")


def webhook_spans(text: str) -> Iterator[tuple[int, int]]:
    """Yields the spans of the secret parts in webhook URLs, such as Slack's."""
    if _WEBHOOK_HINT.search(text):
        yield from (found.span(1) for found in _compile_once(_WEBHOOK).finditer(text))


def form_spans(text: str) -> Iterator[tuple[int, int]]:
    """Finds the tokens and passwords that have a form of their own."""
    lower = text.lower()
    for pattern in {pattern for hint, pattern in _PATTERNS if hint in lower}:
        yield from (found.span(1) for found in _compile_once(pattern).finditer(text))
    yield from webhook_spans(text)


def spans(text: str) -> Iterator[tuple[int, int]]:
    """Yields where each secret in the text starts and ends. Spans may overlap."""
    yield from form_spans(text)
    yield from (found.span() for found in _KEY_LINE.finditer(text))
    yield from (
        found.span() for found in _CARD.finditer(text) if _is_card_number(re.sub(r"\D", "", found[0]))
    )
    if HINT.search(text.lower()):
        position = 0
        while named := _NAMED.search(text, position):
            position = named.end("name" if named["name"] else "flag")
            if (span := _secret_value_span(text, named)) and span[0] < span[1]:
                yield span
                position = span[1]


@cache
def _compile_once(pattern: str) -> re.Pattern[str]:
    """Compiles the pattern on first use, since most processes that import this module never need it."""
    return re.compile(pattern)


def _secret_value_span(text: str, named: re.Match[str]) -> tuple[int, int] | None:
    """Returns the span of the value after a name, if that is a secret."""
    name, start = (named["name"] or named["flag"])[-MAX_NAME:], named.end()
    before = text[max(0, named.start() - 10) : named.start()]
    if not (is_secret(name) or (name == "key" and before.endswith(("?", "&")))):
        return None
    if named["tag"] or named["cell"]:
        found = _TO_TAG.match(text, start) if named["cell"] or re.search(r"<(\w+:)?$", before) else None
        return found.span(1) if found else None
    if named["pair"] and not (name.startswith("--") or re.search(rf"[(\[] ?b?{_QUOTE}$", before)):
        return None
    if opening := _OPENING.match(text, start):
        return _match_span(_string_pattern(opening[1]), text, _after_scheme(text, opening.end()))
    if (found := _LIST.match(text, start)) and found[0] in _MASKED_ALREADY:
        return None
    if found:
        return found.span(found.lastindex or 0)
    if name.lower().endswith(("cookies", "secrets", "token")) and (found := _OBJECT.match(text, start)):
        return found.span(1)
    if _NO_VALUE.match(text, start) or (":" in named[0] and before.endswith(_BEFORE_HOST_OR_METHOD)):
        return None
    return _unquoted_value_span(text, start, name, "" if named["closed"] else named["sign"] or "", before)


def _unquoted_value_span(text: str, start: int, name: str, sign: str, before: str) -> tuple[int, int] | None:
    """Returns the span of an unquoted value after a secret's name, or None if it is code (`token = fetch()`), an address
    or an error (`get token: no route`).
    """
    words, after_scheme = snake_case(name), _after_scheme(text, start)
    if after_scheme == start and ":" in sign and _ERROR.match(text, start):
        return None
    is_one_word = text[start:after_scheme].lower() in ("basic ", "bearer ")
    if words.endswith(("cookie", "authorization")) and not is_one_word:
        return _match_span(_HEADER, text, after_scheme)
    if ":" in sign and _IS_PASSWORD.search(words):
        if not before.rpartition("\n")[2].strip() and (phrase := _match_span(_REST_OF_LINE, text, start)):
            return phrase
    elif ":" in sign:
        is_address = sign == ":" and _PORT_OR_LINE.match(text, start)
        is_prose = not re.search("[_-]", name) and _SENTENCE.match(text, after_scheme)
        if is_address or is_prose or not (ENDS_SECRET.search(words) or name.isupper()):
            return None
    elif (
        _ATTRIBUTE.match(text, start)
        or text.startswith((f"{name},", f"{name})"), start)
        or (sign == " = " and _EXPRESSION.match(text, start))
    ):
        return None
    return _match_span(_BARE, text, after_scheme)


def _after_scheme(text: str, start: int) -> int:
    """Returns the position after a scheme such as `Bearer `, or `start` if there is none."""
    return scheme.end() if (scheme := _SCHEME.match(text, start)) else start


def _match_span(pattern: re.Pattern[str], text: str, start: int) -> tuple[int, int] | None:
    return found.span() if (found := pattern.match(text, start)) else None


@lru_cache
def _string_pattern(quote: str) -> re.Pattern[str]:
    """Returns a pattern for a string up to its closing quote or the end of the line. Each level of JSON doubles its
    backslashes.
    """
    backslash = re.escape("\\" * (quote.count("\\") + 1))
    closing = re.escape(quote)
    return re.compile(rf"(?:{backslash}(?:{backslash}|{closing})|''(?=\w)|(?!{closing}).)+")


def _is_card_number(digits: str) -> bool:
    """Returns whether the digits have a card issuer's prefix and a valid Luhn checksum."""
    has_issuer = CARD_ISSUER.match(digits) if len(digits) == 16 else digits.startswith(("34", "37"))
    total = sum(sum(divmod(int(digit) * (1 + i % 2), 10)) for i, digit in enumerate(reversed(digits)))
    return bool(has_issuer) and total % 10 == 0
