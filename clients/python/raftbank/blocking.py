"""Turns the methods of `AsyncBank` into those of `Bank`, with their signatures and docstrings."""
from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterator
from types import GenericAlias
from typing import TYPE_CHECKING, Any, TypeVar, get_args

from .answers import Event
from .blocking_transport import finish
from .events import AsyncEvents

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")
T = TypeVar("T")


class Events(Generator[Event, None, None]):
    """The iterator that `Bank.events` returns. As a context manager, it closes itself."""

    def __init__(self, events: AsyncEvents) -> None:
        self._events = events

    @property
    def cursor(self) -> str | None:
        """The position to pass as `after`: behind the last event returned, or where the stream has caught up.

        Store it after a loop with `follow=False`, so that the next poll skips the blocks that had no event for you.
        """
        return self._events.cursor

    def close(self) -> None:
        """Ends the iteration, also from another thread or a signal handler."""
        self._events.close()

    def send(self, value: None) -> Event:
        try:
            return finish(self._events.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None

    def throw(self, *error: Any) -> Event:
        self.close()
        return (event for event in self).throw(*error)

    def __enter__(self) -> Events:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def blocking(method: Callable[Concatenate[Any, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    return _adapt(method, lambda call: finish(call), method.__annotations__["return"])


def iterating(method: Callable[Concatenate[Any, P], AsyncIterator[T]]) -> Callable[Concatenate[Any, P], Iterator[T]]:
    return _adapt(method, _iterate, GenericAlias(Iterator, get_args(method.__annotations__["return"])))


def streaming(method: Callable[Concatenate[Any, P], AsyncEvents]) -> Callable[Concatenate[Any, P], Events]:
    return _adapt(method, Events, Events)


def _adapt(method: Callable[..., Any], convert: Callable[[Any], Any], returns: object) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(self: Any, *args: Any, **keywords: Any) -> Any:
        return convert(method(self._core, *args, **keywords))

    call.__module__, call.__qualname__ = f"{__package__}.bank", f"Bank.{method.__name__}"
    call.__annotations__ = {**method.__annotations__, "return": returns}
    vars(call)["__signature__"] = inspect.signature(method).replace(return_annotation=returns)
    del call.__wrapped__  # mock and FastAPI would follow it, and take the method for a coroutine
    return call


def _iterate(items: AsyncIterator[T]) -> Iterator[T]:
    # An event loop in this thread would adopt the generator at its first step, and end it silently when the loop ends.
    hooks = sys.get_asyncgen_hooks()
    try:
        sys.set_asyncgen_hooks(None, None)
        step = items.__anext__()
    finally:
        sys.set_asyncgen_hooks(*hooks)
    while True:
        try:
            yield finish(step)
        except StopAsyncIteration:
            return
        step = items.__anext__()
