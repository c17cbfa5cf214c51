"""Who sees what. Rows belong to a team, or follow a row that does: a run follows its service.

The door of each request says in which places its caller has the role that the request needs. From then on, the
managers below find the rows of these places alone, so that no view has to think of it. Tasks and commands see all.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar, copy_context
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache, reduce
from itertools import count
from operator import or_
from typing import Any, Self, TypeVar

from django.core.exceptions import PermissionDenied
from django.db.models import Manager, Model, Q, QuerySet
from django.http import HttpRequest, HttpResponse


@dataclass(frozen=True)
class Place:
    """A team, None for what has no team: without these environments, or `only` in them."""

    team: int | None
    environments: frozenset[int] = frozenset()
    only: bool = False


Places = frozenset[Place] | None  # None: everywhere
T = TypeVar("T")


@dataclass(frozen=True)
class Sight:
    """What a caller sees, reaches with the role that the request needs, and may edit with another request.

    `refusal` is the answer where somebody asks for a row that they may see, but need another role for.
    """

    seen: Places = None
    reached: Places = None
    edited: Places = None
    refusal: str = ""
    _known: dict[object, Any] = field(default_factory=dict, compare=False, repr=False)


_current: ContextVar[Sight | None] = ContextVar("sight", default=None)
_request: ContextVar[int] = ContextVar("request", default=0)  # the number of the present request, or 0
_request_numbers = count(1)


class Middleware:
    """Ends the sight of a request with it."""

    def __init__(self, get_response: Callable[[HttpRequest], HttpResponse]) -> None:
        self.get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        _request.set(next(_request_numbers))
        try:
            return self.get_response(request)
        finally:
            _current.set(None)
            _request.set(0)


def current() -> Sight:
    return _current.get() or Sight()


def is_limited() -> bool:
    """False for administrators, tasks and commands."""
    sight = _current.get()
    return sight is not None and sight.seen is not None


def once(key: object, find: Callable[[], T]) -> T:
    """What `find` gives, kept as long as the present sight."""
    known = current()._known
    if key not in known:
        known[key] = find()
    found: T = known[key]
    return found


def forget(key: object) -> None:
    """Makes `once` find it again, after the request has changed it."""
    current()._known.pop(key, None)


def enter(sight: Sight) -> None:
    """From here on, the request sees no more than this."""
    _current.set(sight)


@contextmanager
def seeing(sight: Sight) -> Iterator[None]:
    before = _current.get()
    _current.set(sight)
    try:
        yield
    finally:
        _current.set(before)


def everything() -> Any:
    """For what must know all rows, whoever asks: taken names, guard rails, the halt. Also a decorator."""
    return seeing(Sight())


def all_that_is_seen() -> Any:
    """For parts of a page that show more than the request may change."""
    sight = current()
    return seeing(replace(sight, reached=sight.seen))


def as_this_request(stream: Iterator[T]) -> Iterator[T]:
    """A stream is read after its request has ended, and with it the limit to the teams of the caller."""
    context = copy_context()

    def read() -> T | None:
        current()._known.clear()  # it would grow with each row
        return next(stream, None)

    return iter(lambda: context.run(read), None)


def key() -> tuple[Places, Places]:
    """What is kept for several requests is kept for each of these."""
    sight = current()
    return sight.reached, sight.edited


def editable(model: type[Model], keys: Iterable[int]) -> set[int]:
    """The rows that the caller may edit."""
    sight = current()
    with seeing(replace(sight, reached=sight.edited)):
        return set(model._default_manager.filter(pk__in=keys).values_list("pk", flat=True))


def team_of_new_rows() -> int | None:
    """Where nobody chooses one: none, or the first in which the request may add something."""
    teams = {place.team for place in current().reached or ()} or {None}
    return None if None in teams else min(team for team in teams if team)


class VisibleRows(QuerySet[Any]):
    """Also where it was made before the request, as in a constant or a form."""

    # The request whose limits the query has. A module may be imported during another request, or during a task.
    _limited_in: int | None = None

    def limited(self) -> Self:
        sight = _current.get()
        if sight and self._limited_in != _request.get():
            self._limited_in = _request.get()
            if sight.reached is not None:
                self.query.add_q(rows(self.model, sight.reached))
        return self

    def _clone(self) -> Self:
        clone: Self = super()._clone()  # type: ignore[misc]  # unknown to the stubs
        clone._limited_in = self._limited_in
        return clone

    def _chain(self) -> Self:
        return super()._chain().limited()  # type: ignore[misc, no-any-return]  # unknown to the stubs

    def get(self, *args: Any, **kwargs: Any) -> Any:
        """Raises PermissionDenied for a row that another role would reach."""
        try:
            return super().get(*args, **kwargs)
        except self.model.DoesNotExist:
            sight = _current.get()
            if sight and sight.reached != sight.seen and "pk" in kwargs:
                with all_that_is_seen():
                    if self.model._default_manager.filter(pk=kwargs["pk"]).exists():
                        raise PermissionDenied(sight.refusal) from None
            raise


class VisibleManager(Manager.from_queryset(VisibleRows)):  # type: ignore[misc]  # made by Django
    """For every model whose rows belong to a team."""

    def get_queryset(self) -> VisibleRows:
        found: VisibleRows = super().get_queryset()
        return found.limited()


@lru_cache(maxsize=1024)  # a page builds dozens of these conditions
def rows(model: type[Model], places: frozenset[Place]) -> Q:
    """By columns of the table itself, never by a join: conditional updates must stay a single statement."""
    if own_rule := getattr(model, "rows_in", None):  # for rows that outlive the row that they follow
        condition: Q = own_rule(places)
        return condition
    way = way_to_team(model)
    if not way:  # the teams themselves
        return Q(pk__in=[place.team for place in places])
    if way != "team":
        followed: Any = model._meta.get_field(way).related_model
        return Q(**{f"{way}__in": followed._base_manager.filter(rows(followed, places))})
    in_environments = any(each.name == "environment" for each in model._meta.concrete_fields)
    found = []
    for place in places:
        inside = Q(environment__in=place.environments) if in_environments else Q(pk__in=[])
        if place.only:
            found.append(Q(team=place.team) & inside)
        else:
            found.append(Q(team=place.team) & ~inside if place.environments else Q(team=place.team))
    return reduce(or_, found, Q(pk__in=[]))


@cache
def way_to_team(model: type[Model]) -> str:
    """`team`, or the field of the row that a row of `model` follows, by the shortest way; "" where there is none."""
    waiting: deque[tuple[str, Any]] = deque([("", model)])
    while waiting:
        first, here = waiting.popleft()
        fields = [each for each in here._meta.concrete_fields if each.is_relation]
        if any(each.name == "team" for each in fields):
            return first or "team"
        waiting += [(first or each.name, each.related_model) for each in fields if not each.null]
    return ""
