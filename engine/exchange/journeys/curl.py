"""Calls from `curl` commands, as browsers, Postman and people write them."""

import base64
import getopt
import re
from dataclasses import replace
from urllib.parse import quote, quote_plus

from engine.errors import BadInput, Problem
from engine.exchange.journeys import _grpcurl, multipart
from engine.exchange.journeys.calls import FORM, VARIABLE, Call, Paste
from engine.exchange.journeys.shell import Command, commands

PROGRAM = re.compile(r"(?:.*[/\\])?curl(?:\.exe)?", re.IGNORECASE)
SHORT = {
    "A": "user-agent", "b": "cookie", "c": "cookie-jar", "C": "continue-at", "d": "data", "D": "dump-header",
    "e": "referer", "E": "cert", "F": "form", "H": "header", "K": "config", "m": "max-time", "o": "output",
    "r": "range", "T": "upload-file", "u": "user", "U": "proxy-user", "w": "write-out", "x": "proxy", "X": "request",
    "y": "speed-time", "Y": "speed-limit", "z": "time-cond",
    "f": "fail", "g": "globoff", "G": "get", "i": "include", "I": "head", "k": "insecure", "L": "location",
    "n": "netrc", "N": "no-buffer", "O": "remote-name", "q": "disable", "s": "silent", "S": "show-error",
    "v": "verbose", "J": "remote-header-name", "j": "junk-session-cookies", "#": "progress-bar",
    "0": "http1.0", "4": "ipv4", "6": "ipv6",
}  # fmt: skip
DATA = ("data", "data-ascii", "data-binary", "data-raw", "data-urlencode", "json")
AS_HEADER = {"user-agent": "User-Agent", "referer": "Referer"}
OF_THE_CONNECTION = ("capath", "cert", "cert-type", "key", "key-type", "pass")
WITH_VALUE = {
    *DATA, *AS_HEADER, "header", "request", "url", "url-query", "user", "cookie", "oauth2-bearer", "form", "form-string",
    "upload-file", "cacert", "capath", "cert", "cert-type", "key", "key-type", "pass", "aws-sigv4", "ciphers",
    "config", "connect-timeout", "connect-to", "continue-at", "cookie-jar", "dns-servers", "dump-header", "interface",
    "limit-rate", "max-filesize", "max-redirs", "max-time", "netrc-file", "noproxy", "output", "output-dir", "proto",
    "proxy", "proxy-header", "proxy-user", "range", "resolve", "retry", "retry-delay", "retry-max-time", "socks5",
    "socks5-hostname", "speed-limit", "speed-time", "stderr", "time-cond", "tls-max", "trace", "trace-ascii",
    "unix-socket", "write-out",
}  # fmt: skip
SAME_REQUEST = {  # what the service gets is the same without them
    "basic", "compressed", "cookie-jar", "disable", "dump-header", "fail", "fail-with-body", "globoff", "include",
    "location", "no-buffer", "no-progress-meter", "output", "output-dir", "path-as-is", "progress-bar", "remote-name",
    "remote-header-name", "show-error", "silent", "stderr", "trace", "trace-ascii", "verbose", "write-out",
}  # fmt: skip
_JQ_PATH = re.compile(r"(?:\.[A-Za-z_]\w*|\.?\[\d+\])+")


def has_curl_command(text: str) -> bool:
    return bool(re.search(r"\b(?:grp)?curl(?:\.exe)?\s", text, re.IGNORECASE))


def read(text: str) -> Paste:
    """Reads the curl commands in a text. Raises BadInput for one that is cut off or whose request is unclear."""
    paste, found = Paste("curl"), commands(text)
    for source in found:
        words = source.words[1:] if source.words[0] in ("sudo", "time") else source.words
        if words and PROGRAM.fullmatch(words[0]):
            paste.calls += _Command(source, words[1:], paste).calls()
        elif words and _grpcurl.PROGRAM.fullmatch(words[0]):
            paste.calls += _grpcurl.calls(source, words[1:], paste)
        elif source.words[0] not in ("jq", "echo", "cat", "set"):
            paste.note(f"Line {source.line}", "Left out: not a curl command.")
    return paste


class _Command:
    def __init__(self, source: Command, words: list[str], paste: Paste) -> None:
        self.source, self.paste, self.place = source, paste, f"Line {source.line}"
        self.headers: dict[str, str] = {}
        self.data: list[str] = []
        self.query: list[str] = []
        self.parts: list[tuple[str, str]] = []
        self.files: list[tuple[str, str]] = []
        self.options, self.urls = self._parse_options(words)

    def _parse_options(self, words: list[str]) -> tuple[list[tuple[str, str]], list[str]]:
        short = "".join(f"{letter}:" if name in WITH_VALUE else letter for letter, name in SHORT.items())
        flags = {word[2:] for word in words if re.fullmatch(r"--\w[\w.-]*", word)} - WITH_VALUE
        try:
            options, urls = getopt.gnu_getopt(words, short, [*flags, *(f"{name}=" for name in WITH_VALUE)])
        except getopt.GetoptError as error:
            raise self._refusal(f"curl's {error.msg}. Correct or remove it.") from None
        return [(name[2:] if name[1] == "-" else SHORT[name[1]], value) for name, value in options], urls

    def _refusal(self, message: str) -> BadInput:
        return BadInput([Problem("", message, self.source.line)])

    def calls(self) -> list[Call]:
        for name, value in self.options:
            self._apply_option(name, value)
        if not self.urls:
            raise self._refusal("The curl command has no URL. Paste the whole command.")
        if stray := [url for url in self.urls if not re.match(r"\w+://|\{\{|[\w.\[\]:@-]+(?:[/?]|$)", url)]:
            where = self.urls.index(stray[0]) + 1
            raise self._refusal(f"Argument {where} of curl is neither an option nor a URL. Check the quotes.")
        given = dict(self.options)
        body = self._body(given)
        method = given.get("request") or ("HEAD" if "head" in given else "GET" if body is None else "POST")
        tls = (
            {"verify": False} if "insecure" in given else {"ca": given["cacert"]} if "cacert" in given else {}
        )
        call = Call(
            self.place, method.upper(), "", self.headers, body, gives=self._captured_variables(), tls=tls
        )
        return [replace(call, url=self._url(url)) for url in self.urls]

    def _apply_option(self, name: str, value: str) -> None:
        if name == "header":
            self._add_header(value)
        elif name in DATA:
            self.data.append(self._data_text(name, value))
        elif name == "url":
            self.urls.append(value)
        elif name == "url-query":
            self.query.append(self._data_text("data-urlencode", value))
        elif name in ("form", "form-string"):
            self._add_form_part(value, literal=name == "form-string")
        elif name in AS_HEADER:
            self.headers[AS_HEADER[name]] = value
        elif name == "user":
            self._add_basic_login(value)
        elif name == "oauth2-bearer":
            self.headers["Authorization"] = f"Bearer {value}"
        elif name == "cookie":
            if "=" in value:  # or else it names a file of cookies, as a journey keeps them anyway
                self._add_header(f"Cookie: {value}")
        elif name in ("upload-file", "config"):
            raise self._refusal(f"--{name} reads a file. Write its content into the command.")
        elif name in OF_THE_CONNECTION:
            self.paste.note(self.place, f"--{name} is left out: TLS is set in the service's connection.")
        elif name not in (*SAME_REQUEST, "request", "head", "get", "cacert", "insecure"):
            self.paste.note(self.place, f"--{name} is left out.")

    def _add_header(self, line: str) -> None:
        name, colon, value = map(str.strip, line.partition(":"))
        if not colon and not name.endswith(";"):
            raise self._refusal("A header is not written as “Name: value”. Correct it.")
        if value or not colon:  # `Name:` removes one of curl's own, and `Name;` sends an empty one
            name = next((known for known in self.headers if known.lower() == name.lower()), name.rstrip(";"))
            between = "; " if name.lower() == "cookie" else ", "
            self.headers[name] = between.join(filter(None, (self.headers.get(name), value)))

    def _add_basic_login(self, login: str) -> None:
        if VARIABLE.search(login) or ":" not in login:
            self.paste.note(
                self.place, "--user has no password. Enter the login in the service's connection."
            )
        else:
            self.headers["Authorization"] = (
                f"Basic {base64.b64encode(login.encode(errors='replace')).decode()}"
            )

    def _data_text(self, option: str, value: str) -> str:
        if option == "data-urlencode" and not re.match(r"[^=]*@", value):
            name, equals, content = value.partition("=") if "=" in value else ("", "", value)
            quoted = quote_plus(content, safe="{}$" if VARIABLE.search(content) else "")
            return name + equals + quoted if name else quoted
        if option == "data-raw" or (not value.startswith("@") and option != "data-urlencode"):
            return value
        if value == "@-" and self.source.input is not None:
            return self.source.input
        raise self._refusal(
            f"--{option} reads the file {value.partition('@')[2]}. Write its content into the command."
        )

    def _add_form_part(self, part: str, *, literal: bool) -> None:
        name, _, value = part.partition("=")
        if not literal and value.startswith("@"):
            self.files.append((name, re.split(r"[/\\]", value[1:].partition(";")[0].strip('"'))[-1]))
        elif not literal and value.startswith("<"):
            self.paste.note(self.place, f"The field {name} is left out: its text is in a file.")
        elif not literal and (quoted := re.fullmatch(r'"(.*)"(;type=.*)?', value, re.DOTALL)):
            self.parts.append((name, re.sub(r'\\(["\\])', r"\1", quoted[1])))
        else:
            self.parts.append((name, value))

    def _body(self, given: dict[str, str]) -> str | None:
        if "form" in given or "form-string" in given:
            self.headers = {name: v for name, v in self.headers.items() if name.lower() != "content-type"}
            self.headers["Content-Type"] = multipart.CONTENT_TYPE
            return multipart.body(self.parts, self.files)
        if "get" in given:
            self.query += self.data
        if "get" in given or not self.data:
            return None
        usual = {"Content-Type": FORM}
        if "json" in given:
            usual = dict.fromkeys(("Content-Type", "Accept"), "application/json")
        known = set(map(str.lower, self.headers))
        self.headers |= {name: value for name, value in usual.items() if name.lower() not in known}
        return ("" if "json" in given else "&").join(self.data)

    def _url(self, url: str) -> str:
        url = re.sub(r"\\([\[\]{}])", r"\1", url).partition("#")[0]  # browsers escape curl's patterns
        if not re.match(r"\w+://|\{\{", url):
            url = f"http://{url}"
        query = quote("&".join(self.query), safe="%&=+{}$,:/@")
        return url + ("&" if "?" in url else "?") + query if query else url

    def _captured_variables(self) -> dict[str, str]:
        """Returns the variable and path in `TOKEN=$(curl … | jq -r .token)`. That path is JMESPath too."""
        piped = self.source.piped
        if not self.source.into or not piped or piped.words[0] != "jq":
            return {}
        paths = [word for word in piped.words if _JQ_PATH.fullmatch(word)]
        return {self.source.into: paths[0].replace(".[", "[").lstrip(".")} if paths else {}
