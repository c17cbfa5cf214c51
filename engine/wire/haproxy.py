"""HAProxy's own statistics, by its CSV page or its admin socket."""

import base64
import csv
import ssl
from collections import Counter
from urllib.parse import urlsplit

from engine.wire import Lost, reason
from engine.wire.errors import admin_sockets
from engine.wire.http import Http, encode

SERVER = "2"  # the type of a row that is about a server, not about a frontend or a backend


async def answers_by_server(where: str, login: str = "", tls: ssl.SSLContext | None = None) -> dict[str, int]:
    """Returns how many requests, or plain TCP connections, each server has handled since HAProxy started.

    `where` is the URL of the statistics page, or the path of the admin socket; `login` is `user:password`. Raises WireError.
    """
    text = await (_read_stats_page(where, login, tls) if "://" in where else _read_stats_socket(where))
    _, begin, table = text.partition("# pxname,")
    if not begin:
        raise Lost(f"{where} has no statistics of HAProxy")
    counts: Counter[str] = Counter()
    for row in csv.DictReader(f"pxname,{table}".splitlines()):
        if row.get("type") == SERVER:
            answers = [row.get(f"hrsp_{kind}") or "" for kind in ("1xx", "2xx", "3xx", "4xx", "5xx", "other")]
            sessions = [row.get("stot") or "0"]
            counts[row["svname"]] += sum(map(int, answers if all(answers) else sessions))
    return dict(counts)


async def _read_stats_page(url: str, login: str, tls: ssl.SSLContext | None) -> str:
    parts = urlsplit(url)
    path = f"{parts.path or '/'}?{parts.query}".removesuffix("?").removesuffix(";csv") + ";csv"
    headers = {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"} if login else {}
    pool = Http(parts.hostname or "", parts.port or (443 if tls else 80), 1, b"", tls)
    try:
        answer = await pool.exchange(encode("GET", parts.netloc, path, headers=headers))
    finally:
        await pool.close()
    if answer.status != 200:
        raise Lost(f"status {answer.status}")
    return answer.body.decode(errors="replace")


async def _read_stats_socket(path: str) -> str:
    reader, writer = await admin_sockets.connect(path)
    try:
        writer.write(b"show stat\n")
        return (await reader.read(-1)).decode(errors="replace")
    except OSError as error:
        raise Lost(reason(error)) from None
    finally:
        writer.close()
