"""Decides whether a name stands for a secret.

All tests share one vocabulary, and each accepts more than the one before it. Free text needs the strictest, because a
mask destroys evidence. A sealed field or header still works.
"""

import re
from functools import lru_cache

PASSWORD = (
    r"passw(?:or)?d|pass_?phrase|passcode|secret|requirepass|(?<![a-z])(?:db|pg)?(?:pass|pwd?)(?![a-rt-z])"
)
_WORDS = (
    rf"{PASSWORD}|token|jwt|credential|authori[sz]ation|signature|cookie|session|sess(?:ion)?_?id|card_?number"
    r"|(?:api|app|access|account|auth|client|private|secret|signing|encryption|master|license|subscription).?key"
)
_LAST_WORDS = r"(?<![a-z])(?:auth|pin|otp|sig|sid|cv[vc]|salt|[cx]srf)"
_ORDINARY = re.compile(  # words that only contain one of the vocabulary
    r"author(?!i[sz])|www_authenticate|secretar|tokeniz|(?:pos|ob)session|compass|pass(?:enger|age|ive|port|es|ed)"
    r"|key(?:board|word|space|note|cloak)|(?:mon|don|tur|hoc|hot|whis|val)key"
    r"|(?:cache|idempotency|partition|public|queue|sort|surrogate|websocket)_?key"
)
_ABOUT_SECRET = re.compile(
    r"_(?:age|algorithm|at|backend|class|count|dir|domain|driver|enabled|endpoint|engine|error|exception|expir[a-z]+"
    r"|file|host|in|issuer|length|method|ms|name|path|port|required|seconds|service|size|store|timeout|ttl|type|ur[il])$"
    r"|^(?:xdg|dbus)_|(?<![a-z])sessions$|(?:max|total|prompt|completion)_tokens$|allow_credentials$"
)
# A text without one of these has no name for which `is_secret` holds.
HINT = re.compile(r"pass|pw|secret|token|jwt|cred|auth|sig|sess|key|cookie|pin|otp|sid|cv[vc]|card|salt|srf")
ENDS_SECRET = re.compile(rf"(?:{_WORDS}|{_LAST_WORDS})(?:s|_?\d|_base|_hash|_confirmation)?$")
FIELD_WORDS = re.compile(rf"{_WORDS}|passw|{_LAST_WORDS}$", re.IGNORECASE)
HEADER_WORDS = re.compile(rf"{FIELD_WORDS.pattern}|auth|key|pass|hmac", re.IGNORECASE)
_SUSPECT = re.compile(rf"{HEADER_WORDS.pattern}|code|cred|pw|sig", re.IGNORECASE)
_HAS_SECRET = re.compile(rf"(?:{_WORDS})s?(?![a-z])")
_KEY_VARIABLE = re.compile(r"[A-Z0-9_]+(?<!PUBLIC)(?<!ROUTING)(?<!CACHE)(?<!QUEUE)(?<!IDEMPOTENCY)_KEY")
_PASSWORD_FIELD = re.compile(
    r"passw|passphrase|passcode|kennwort|contrase[nñ]a|senha|mot.?de.?passe|wachtwoord"
    r"|(^|[\W_]|(?-i:(?<=[a-z])(?=P))|user|login|new|old)(pass|pwd?|psw)\d?\]?$",
    re.IGNORECASE,
)
_IDENTIFIER = re.compile(  # names of random values that are no login
    r"(?<![a-z])(?:(?<!app_)ids?|[gu]uid|after|before|build|checksum|commit|cursor|digest|etag|hash|host(?:name)?"
    r"|idempotency|if|md5|next|nonce|page|public|ref|release|rev(?:ision)?|sha|trace[a-z]*|v|version|websocket)(?![a-z])"
)
_KEY = re.compile(r"(?=.*\d)[A-Za-z0-9][\w+/-]{15,}+={,2}", re.ASCII)
_LONG_KEY = re.compile(r"(?=.*[A-Za-z])(?:[a-z]{1,12}[_-]){,2}[A-Za-z0-9]{24,}")
_DATA_KEY = re.compile(  # what a key finds or orders, where it opens nothing
    r"(?<![a-z])(?:annotation|attr|attribute|blob|bucket|cache|col|column|composite|config|context|ctx|cursor|data"
    r"|dedup\w*|default|dict|entry|env|event|field|file|filter|first|foreign|form|group|hash|header|i18n|id|idempotency"
    r"|index|item|job|json|label|last|list|locale|lock|log|lookup|map|message|meta|metadata|metric|msg|name|next|object"
    r"|option|order|param|parent|partition|path|primary|property|pub|public|publishable|query|queue|range|record|redis"
    r"|result|root|route|routing|row|s3|set|setting|shard|sort|source|state|status|storage|stream|table|tag|target"
    r"|task|topic|translation|type|unique|value|version|has|get|is|by|contains|remove|delete|add|with)_key$"
)
_STRUCTURED = re.compile(r"[a-z_{%$][\w{}%$-]*[:/.{ ].*")  # as in `orders:{id}`
_WORD_BORDER = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|[.-]")


def snake_case(name: str) -> str:
    return _WORD_BORDER.sub("_", name).lower()


def is_password(name: str) -> bool:
    """Whether a form's field takes the password that a person types."""
    return bool(_PASSWORD_FIELD.search(name))


@lru_cache(maxsize=4096)
def is_secret(name: str) -> bool:
    """Returns whether a name in free text holds a secret: `dbPassword` does, but not `token_type` or `session.get`."""
    words = snake_case(name)
    has_secret = ENDS_SECRET.search(words) or _HAS_SECRET.search(snake_case(name.rpartition(".")[2]))
    return bool(has_secret or _KEY_VARIABLE.fullmatch(name)) and not _ABOUT_SECRET.search(words)


def is_secret_in_code(name: str, value: str = "") -> bool:
    """Returns whether a variable with this literal holds a secret: `stripe_key` does, but not `cache_key` or `cart_key =
    "cart"`.
    """
    if is_secret(name):
        return True
    words = snake_case(name).strip("_")
    if not words.endswith("_key") or name.lower() in ("self.key", "this.key") or _DATA_KEY.search(words):
        return False
    return not _STRUCTURED.fullmatch(value) and set(snake_case(value).split("_")).isdisjoint(
        words.split("_")[:-1]
    )


@lru_cache(maxsize=4096)
def is_secret_field(name: str) -> bool:
    """Returns whether a JSON or form field holds a secret. Its words may run together, as in `tokenvalue`."""
    return is_secret(name) or is_password(name) or _has_secret_word(FIELD_WORDS, name)


def is_secret_parameter(name: str, value: str) -> bool:
    """Returns whether a URL's parameter holds a secret, by its name or its value."""
    return is_secret_field(name) or name.lower() == "key" or is_key(name, value)


def is_secret_header(name: str, value: str = "") -> bool:
    """Returns whether a header, or a variable of a command, holds a secret."""
    return is_secret_parameter(name, value.rpartition(" ")[2]) or _has_secret_word(HEADER_WORDS, name)


def may_be_secret(name: str) -> bool:
    """Returns whether a name might hold a secret. It is for reports, where masking too much does no harm."""
    return is_secret_field(name) or bool(_SUSPECT.search(_ORDINARY.sub("_", snake_case(name))))


def is_key(name: str, value: str) -> bool:
    """Returns whether the value looks like a generated API key, and its name doesn't call it an id or a checksum."""
    if not _KEY.fullmatch(value) or _IDENTIFIER.search(snake_case(name)):
        return False
    words = re.findall(r"[A-Z]?[a-z]+|[A-Z]", value)
    is_jumbled = value not in (value.lower(), value.upper()) and len("".join(words)) < 3 * len(words)
    return (is_jumbled and len(words) > 4) or bool(_LONG_KEY.fullmatch(value))


def _has_secret_word(vocabulary: re.Pattern[str], name: str) -> bool:
    words = snake_case(name)
    return bool(vocabulary.search(_ORDINARY.sub("_", words))) and not _ABOUT_SECRET.search(words)
