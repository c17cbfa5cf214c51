"""Finds and seals the secrets in the arguments of a command: `redis-cli -a {sealed:…}`."""

import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from engine import credentials
from engine.secrets import names, shapes, urls
from engine.secrets.masking import MASK

Span = tuple[int, int]


class _Flags(NamedTuple):
    """Patterns for the flags of one program that have a secret, although their names don't say so."""

    password: str = ""  # the secret follows in the same word or the next
    attached: str = ""  # the secret follows only in the same word
    login: str = ""  # `user:password` follows


_CURL_SWITCHES = "-[fgGiIkLNsSv]*"  # may precede another short flag in one word
_PROGRAMS = {
    r"(redis|valkey|keydb)-(cli|benchmark)": _Flags(password="-a|(?i:auth)$"),
    r"(mysql|mariadb)[\w-]*": _Flags(attached="-p"),
    r"mongo(sh|dump|restore|export|import|stat|top)?|cqlsh|rabbitmqadmin|sshpass|login": _Flags(
        password="-p"
    ),
    r"sqlcmd|ipmitool|mosquitto_[ps]ub": _Flags(password="-P"),
    r"ldap[a-z]+": _Flags(password="-w"),
    r"curl": _Flags(
        password=f"{_CURL_SWITCHES}b|--oauth2-bearer", login=f"{_CURL_SWITCHES}[uU]|--(proxy-)?user"
    ),
    r"etcdctl": _Flags(login="-u|--user"),
    r"https?|xh|hey|ab": _Flags(login="-[aA]"),
    r"ssh|scp|[;&|]+": _Flags(),  # these end the flags of the program before them
}
_REDIS_SETTINGS = ("requirepass", "masterauth", "primaryauth", "auth-pass")
_SWITCH = re.compile(r"--?(no|ask|skip|prompt)-")
_ASSIGNMENT = re.compile(r"(?:--?[\w-]+=(?=\w+=))?([\w.-]+)=(?=.)")  # also as in --env=TOKEN=…
_HEADER = re.compile(r"(?:-H|--headers?=)?([A-Za-z][\w-]*): *(?:(?i:basic|bearer|token) )?(?=.)")
_SHELL_WORD = re.compile(r"""(?:'[^']*+'|"(?:\\.|[^"\\])*+"|\\.|[^\s'"\\;&|])++|[;&|]+""")
# Where a secret is kept, or a placeholder that a data check fills in
_NO_SECRET = re.compile(r"""["']?\$(\{?[A-Z_][A-Z\d_]*\}?["']?$|\()|(env|file|sealed):|.*(\0|\{prefix\})""")


def seal_arguments(words: Sequence[str]) -> list[str]:
    """Returns the command's words with each secret encrypted, so that they may be stored."""
    return replace_secrets(words, lambda secret: f"{{{credentials.seal(secret)}}}")


def seal_command(command: Any) -> Any:
    """Encrypts the secrets in a command, given as a line or a list. A malformed one is returned unchanged."""
    try:
        words = shlex.split(command) if isinstance(command, str) else command
    except ValueError:
        return command
    if not isinstance(words, list | tuple):
        return command
    if (sealed := seal_arguments(plain := list(map(str, words)))) == plain:
        return command
    return shlex.join(sealed) if isinstance(command, str) else sealed


def reveal_arguments(words: Sequence[str]) -> list[str]:
    """Returns the command's words with their secrets decrypted. Raises Refused if another key sealed them."""
    return list(map(urls.revealed_path, words))


def reveal_command(command: Any) -> Any:
    """Decrypts the secrets in a command that `seal_command` returned. Raises Refused."""
    if not urls.SEALED_PART.search(str(command)):
        return command
    return reveal_arguments(shlex.split(command) if isinstance(command, str) else list(map(str, command)))


def secrets_of_arguments(words: Sequence[str]) -> list[str]:
    """Returns the sealed parts in plain text, to mask them in the command's output. Raises Refused."""
    return [credentials.reveal(sealed) for word in words for sealed in urls.SEALED_PART.findall(word)]


def mask_arguments(words: Sequence[str]) -> list[str]:
    """Returns the command's words with each secret, encrypted or not, masked for display."""
    return [urls.SEALED_PART.sub(MASK, word) for word in replace_secrets(words, lambda secret: MASK)]


def show_command(words: Sequence[str]) -> str:
    """Returns the command as one line for people, without its secrets."""
    return " ".join(word if word == MASK else shlex.quote(word) for word in mask_arguments(words))


def replace_secrets(words: Sequence[str], hide: Callable[[str], str]) -> list[str]:
    """Returns the words of a command with each secret replaced by what `hide` returns for it."""
    blanked = [urls.SEALED_PART.sub(lambda found: "\0" * len(found[0]), word) for word in words]
    result = []
    for word, blank, spans in zip(words, blanked, _spans_by_word(blanked), strict=True):
        parts, done = [], 0
        for start, end in sorted(spans, key=lambda span: (span[0], -span[1])):
            start = max(start, done)
            if start < end and not _NO_SECRET.match(blank[start:end]):
                parts += [word[done:start], hide(word[start:end])]
                done = end
        result.append("".join(parts) + word[done:])
    return result


def _spans_by_word(words: Sequence[str]) -> Iterator[list[Span]]:
    """Yields the spans of secrets in each word. Any word may name a program, since sudo, ssh or docker may come first."""
    flags = _Flags()
    for before, word in zip(["", *words], words, strict=False):
        start = _start_of_secret(before, word, flags)
        yield [*_spans_within(word), *([] if start is None else [(start, len(word))])]
        if start is None:
            program = word.rpartition("/")[2]
            flags = next((own for name, own in _PROGRAMS.items() if re.fullmatch(name, program)), flags)


def _start_of_secret(before: str, word: str, flags: _Flags) -> int | None:
    """Returns the index in `word` from which the rest is a secret, judged also by the word `before` it, or None."""
    if flags.password and re.fullmatch(flags.password, before):
        return 0
    if before.lower() in _REDIS_SETTINGS or (before.startswith("-") and _is_secret_flag(before, word)):
        return None if word.startswith("--") else 0
    for pattern in filter(None, (flags.password, flags.attached)):
        if flag := re.match(rf"(?:{pattern})=?(?=.)", word):
            return flag.end()
    if flags.login and ":" in word and (re.fullmatch(flags.login, before) or re.match(flags.login, word)):
        is_token = word.index(":") == len(word) - 1  # as in `curl -u TOKEN:`
        flag = re.match(rf"(?:(?:{flags.login})=?)?", word)
        return flag.end() if is_token and flag else word.index(":") + 1
    if re.fullmatch(r"-[a-z]*c", before) and " " in word:  # a script, whose first word may set a variable
        return None
    if (named := _ASSIGNMENT.match(word)) and _is_secret_flag(named[1], word[named.end() :]):
        return named.end()
    is_header = before in ("-H", "--header", "--headers") or word.startswith(("-H", "--header"))
    if is_header and (named := _HEADER.match(word)) and names.is_secret_header(named[1], word[named.end() :]):
        return named.end()
    return None


def _is_secret_flag(name: str, value: str) -> bool:
    """Returns whether a flag or variable holds a secret, as `--password` and `DB_PASSWORD` do, but not `--no-password` or
    `--secret-id`.
    """
    if _SWITCH.match(name) or "=" in name:
        return False
    if not name.startswith("-"):
        return names.is_secret(name) or name.endswith("_AUTH")
    words = names.snake_case(name)
    is_key = words.endswith("_key") and names.is_key(name, value)
    return is_key or name.lstrip("-") in _REDIS_SETTINGS or bool(names.ENDS_SECRET.search(words))


def _spans_within(word: str) -> Iterator[Span]:
    """Finds the secrets in URLs, bodies and scripts."""
    if not (word.startswith("-") and "=" in word and " " not in word):
        yield from shapes.spans(word)
    else:
        offset = word.index("=") + 1  # `_is_secret_flag` has judged the flag itself
        yield from ((start + offset, end + offset) for start, end in shapes.spans(word[offset:]))
    parts = list(_SHELL_WORD.finditer(word)) if " " in word else []
    if len(parts) > 1:
        inner = [_strip_quotes(part) for part in parts]
        for (offset, _), spans in zip(inner, _spans_by_word([text for _, text in inner]), strict=True):
            yield from ((start + offset, end + offset) for start, end in spans)
    elif re.search("https?://", word):
        yield from urls.spans(word)


def _strip_quotes(part: re.Match[str]) -> tuple[int, str]:
    """Returns where the text of a script's word begins, and that text without the quotes around it."""
    is_quoted = part[0][0] in "'\"" and part[0][-1] == part[0][0]
    return (part.start() + 1, part[0][1:-1]) if is_quoted else (part.start(), part[0])
