"""Answers with a list: one page, or all rows a few at a time. Every list of the API goes through `page_or_all`."""

import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any, ClassVar
from urllib.parse import urlencode

from django.core import signing
from django.db.models import QuerySet
from django.http import HttpRequest, StreamingHttpResponse
from ninja import Field, Schema
from ninja.responses import NinjaJSONEncoder

from apps import paging
from apps.accounts.visibility import as_this_request
from apps.rows import after, in_batches, in_fixed_order, position_of
from engine.errors import BadInput, Problem

BATCH = 500  # rows in memory at a time


class Page(Schema):
    """Which part of a list is asked for. A list with filters adds them in a subclass."""

    is_always_paged: ClassVar[bool] = False

    q: str = Field("", description="only rows that contain these words")
    limit: int = Field(
        100, ge=1, le=1000, description="rows in a page; without `limit`, `after` and `page`, all rows"
    )
    after: str = Field("", description="from `next`: the page begins after the last row of the one before")
    page: int = Field(1, ge=1, le=1_000_000, description="in place of `after`; new rows shift such pages")


class Listed(Schema):
    """What every list says of itself."""

    total: int = Field(description="rows that match the filters, on all pages")
    next: str | None = Field(description="the address of the next page; null after the last")


def page_or_all(
    request: HttpRequest,
    schema: type[Listed],
    rows: QuerySet[Any],
    asked: Page,
    *columns: str,
    prepare: Callable[[list[Any]], list[Any]] = list,
    exclude_unset: bool = False,
) -> Any:
    """Answers with the page of `rows` that is asked for, or with all of them. Raises BadInput.

    `columns` are searched, and without any the caller has searched. `prepare` turns some rows into what `schema`
    reads. `exclude_unset` is that of the endpoint.
    """
    if problems := list(_find_problems(request, asked)):
        raise BadInput(problems)
    (key,) = schema.model_fields.keys() - Listed.model_fields.keys()
    rows = in_fixed_order(paging.matching(rows, paging.search_text(asked.q), *columns) if columns else rows)
    total = rows.count()
    if asked.is_always_paged or request.GET.keys() & {"limit", "after", "page"}:
        page, following = _read_page(request, rows, asked)
        return {key: prepare(page), "total": total, "next": following}

    def answer(batch: list[Any]) -> dict[str, Any]:
        return {key: prepare(batch), "total": len(batch), "next": None}

    def serialize(batch: list[Any]) -> list[Any]:
        checked = schema.model_validate(answer(batch), context={"request": request})
        return list(checked.model_dump(exclude_unset=exclude_unset)[key])

    if total <= BATCH:
        return answer(list(rows))
    chunks = as_this_request(_stream_json(key, map(serialize, in_batches(rows, BATCH))))
    return StreamingHttpResponse(chunks, content_type="application/json; charset=utf-8")


def _find_problems(request: HttpRequest, asked: Page) -> Iterator[Problem]:
    """Yields a problem for each unknown or repeated parameter, since an ignored filter would mislead."""
    known = type(asked).model_fields
    for name, values in request.GET.lists():
        if name not in known:
            yield Problem(name, f"Unknown parameter. Use {', '.join(known)}.")
        elif len(values) > 1:
            yield Problem(name, "Sent more than once. Send one value.")
    if asked.after and "page" in request.GET:
        yield Problem("page", "Send either page or after.")


def _read_page(request: HttpRequest, rows: QuerySet[Any], asked: Page) -> tuple[list[Any], str | None]:
    """Returns the rows of the page, and the address of the next one."""
    signer = signing.Signer(salt=request.path)  # so that a position fits the columns of this list
    if asked.after:
        try:
            rows = after(rows, signer.unsign_object(asked.after))
        except signing.BadSignature:
            message = "Not a position in this list. Follow next, or leave it out to begin again."
            raise BadInput([Problem("after", message)]) from None
    first = (asked.page - 1) * asked.limit
    found = list(rows[first : first + asked.limit + 1])
    if len(found) <= asked.limit:
        return found, None
    page, following = found[:-1], request.GET.dict()
    if "page" in following:
        following["page"] = str(asked.page + 1)
    else:
        following["after"] = signer.sign_object([str(value) for value in position_of(page[-1], rows)])
    return page, f"{request.path}?{urlencode(following)}"


def _stream_json(key: str, batches: Iterable[list[Any]]) -> Iterator[str]:
    total = 0
    yield f'{{"{key}": ['
    for batch in filter(None, batches):
        yield (", " if total else "") + json.dumps(batch, cls=NinjaJSONEncoder)[1:-1]
        total += len(batch)
    yield f'], "total": {total}, "next": null}}'
