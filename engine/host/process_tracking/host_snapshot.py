"""One reading of the host for many questions, such as those of a plan. Never take one around an injection."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")

_answers: ContextVar[dict[object, Any] | None] = ContextVar("snapshot", default=None)


@contextmanager
def taken() -> Iterator[None]:
    """Caches readings of the host in this block and thread: functions with `@once` run once per arguments."""
    token = _answers.set(_answers.get() if is_taken() else {})
    try:
        yield
    finally:
        _answers.reset(token)


def is_taken() -> bool:
    return _answers.get() is not None


def once(read: Callable[P, T]) -> Callable[P, T]:
    """Caches a reading function while a snapshot is taken. Its arguments must differ in their repr, and callers must not
    change its result.
    """

    @wraps(read)
    def answer(*args: P.args, **kwargs: P.kwargs) -> T:
        if (answers := _answers.get()) is None:
            return read(*args, **kwargs)
        key = read, repr(kwargs), *(_cached_repr(argument, answers) for argument in args)
        if key not in answers:
            answers[key] = read(*args, **kwargs), args  # a repr may have their address, so they must live on
        known: T = answers[key][0]
        return known

    return answer


def _cached_repr(argument: object, answers: dict[object, Any]) -> str:
    """Returns the argument's repr. That of a frozen dataclass, such as a node, is slow, so it is cached by id and the
    object is kept alive.
    """
    if not getattr(getattr(argument, "__dataclass_params__", None), "frozen", False):
        return repr(argument)
    if id(argument) not in answers:
        answers[id(argument)] = repr(argument), argument
    text: str = answers[id(argument)][0]
    return text
