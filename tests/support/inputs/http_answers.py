"""Raw HTTP answers, as servers send them. A good page contains `TEXT`."""

import gzip
import zlib

import brotli
from backports import zstd

TEXT = "geöffnet"
PAGE = f"Kasse {TEXT}".encode()
LENGTH = b"Content-Length: %d\r\n" % len(PAGE)
OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


def page(headers: bytes = b"", body: bytes = PAGE, line: bytes = OK) -> bytes:
    return line + headers + b"Content-Length: %d\r\n\r\n" % len(body) + body


def packed(coding: bytes, body: bytes) -> bytes:
    return page(b"Content-Encoding: %s\r\n" % coding, body)


def chunk(data: bytes, end: bytes = b"\r\n") -> bytes:
    return b"%X%s%s%s" % (len(data), end, data, end)


def redirect(location: bytes, *cookies: bytes) -> bytes:
    headers = b"".join(b"Set-Cookie: %s\r\n" % cookie for cookie in cookies)
    return page(headers + b"Location: %s\r\n" % location, b"", b"HTTP/1.1 302 Found\r\n")


HEALTHY = {
    "plain": page(),
    "control character": page(b"Set-Cookie: visitor=a\x01b\r\nX: \x7f\r\n"),
    "bytes above ASCII": page(b"X-\xc3\xa4: \xff\r\n"),
    "space in a name": page(b"X Powered By : php\r\n"),
    "empty name": page(b": a\r\n"),
    "folded header": page(b"X: a\r\n  b\r\n\tc\r\n"),
    "bare LF": page(b"X: a\r\n").replace(b"\r\n", b"\n"),
    "mixed line ends": OK + b"X: a\n" + LENGTH + b"\n" + PAGE,
    "CR in a value": page(b"X: a\rb\r\n"),
    "large header": page(b"X: " + b"a" * 90_000 + b"\r\n"),
    "many headers": page(b"X: a\r\n" * 3000),
    "no reason": page(line=b"HTTP/1.1 200\r\n"),
    "odd reason": page(line=b"HTTP/1.1 200 \xd6K\x01\r\n"),
    "two spaces": page(line=b"HTTP/1.1  200 OK\r\n"),
    "status 299": page(line=b"HTTP/1.1 299 Fine\r\n"),
    "HTTP/1.0": b"HTTP/1.0 200 OK\r\n\r\n" + PAGE,
    "no length": OK + b"\r\n" + PAGE,
    "100 first": b"HTTP/1.1 100 Continue\r\n\r\n" + page(),
    "103 with a length": b"HTTP/1.1 103 Early Hints\r\nContent-Length: 0\r\nLink: </a>\r\n\r\n" + page(),
    "upgrade offered": page(b"Upgrade: h2,h2c\r\nConnection: Upgrade\r\n"),
    "length twice": page(LENGTH),
    "length as a list": OK + b"Content-Length: %d, %d\r\n\r\n" % (len(PAGE), len(PAGE)) + PAGE,
    "length with spaces": OK + b"Content-Length:\t 0%d \r\n\r\n" % len(PAGE) + PAGE,
    "body longer than its length": page() + b"<!-- cached -->",
    "chunked": CHUNKED + chunk(PAGE[:9]) + chunk(PAGE[9:]) + b"0\r\n\r\n",
    "chunked with a length": OK + b"Content-Length: 3\r\n" + CHUNKED[len(OK) :] + chunk(PAGE) + b"0\r\n\r\n",
    "chunk extension": CHUNKED + b"%x ;a=b\r\n%s\r\n0\r\n\r\n" % (len(PAGE), PAGE),
    "chunks with bare LF": CHUNKED + chunk(PAGE, b"\n") + b"0\n\n",
    "trailer": CHUNKED + chunk(PAGE) + b"0\r\nX: a\r\n\r\n",
    "gzip": packed(b"gzip", gzip.compress(PAGE)),
    "x-gzip": packed(b"X-GZIP", gzip.compress(PAGE)),
    "gzip without its end": packed(b"gzip", gzip.compress(PAGE)[:-8]),
    "deflate": packed(b"deflate", zlib.compress(PAGE)),
    "raw deflate": packed(b"deflate", zlib.compress(PAGE, wbits=-15)),
    "brotli": packed(b"br", brotli.compress(PAGE)),
    "zstd": packed(b"zstd", zstd.compress(PAGE[:9]) + zstd.compress(PAGE[9:])),
    "packed twice": packed(b"gzip, br", brotli.compress(gzip.compress(PAGE))),
    "identity": packed(b"identity", PAGE),
}
BROKEN = {
    "nothing": b"",
    "no status line": PAGE + b"\r\n\r\n",
    "another protocol": b"SSH-2.0-OpenSSH\r\n",
    "status 503": page(line=b"HTTP/1.1 503 Busy\r\n"),
    "status 20": page(line=b"HTTP/1.1 20 OK\r\n"),
    "HTTP/1.7": page(line=b"HTTP/1.7 200 OK\r\n"),
    "only 100": b"HTTP/1.1 100 Continue\r\n\r\n",
    "null byte": page(b"X: a\0b\r\n"),
    "no colon": page(b"nonsense\r\n"),
    "huge headers": page((b"X: " + b"a" * 90_000 + b"\r\n") * 8),
    "body shorter than its length": OK + b"Content-Length: 99\r\n\r\n" + PAGE,
    "second length too long": OK + LENGTH + b"Content-Length: 99\r\n\r\n" + PAGE,
    "negative length": OK + b"Content-Length: -1\r\n\r\n" + PAGE,
    "length in words": OK + b"Content-Length: many\r\n\r\n" + PAGE,
    "no last chunk": CHUNKED + chunk(PAGE),
    "chunk without a size": CHUNKED + PAGE + b"\r\n0\r\n\r\n",
    "damaged gzip": packed(b"gzip", gzip.compress(PAGE)[:-8] + bytes(8)),
    "not gzip": packed(b"gzip", PAGE),
    "not brotli": packed(b"br", b"\xff" + PAGE),
    "not zstd": packed(b"zstd", PAGE),
}
